#!/usr/bin/env python3
"""Measures `unstuck reconcile` on reports of growing size, matched by id and by order. Needs psql and Linux."""

import argparse
import json
import os
import subprocess
import sys
import time
from datetime import datetime, timedelta
from pathlib import Path

sys.dont_write_bytecode = True

from service import AMOUNT, Service, add_arguments, insert_payments, print_table, psql

START = datetime(2026, 1, 1)
HEADER = "balance_transaction_id,created_utc,currency,gross,reporting_category,charge_id,description\n"
ROLES = ("definer", "books", "reader", "operator", "approver", "recoverer")


def write_report(path, lines, way):
    """Writes a Stripe report of the first payments. Without a charge id, only the order identifies a line."""
    with path.open("w") as report:
        report.write(HEADER)
        for n in range(1, lines + 1):
            at = START + timedelta(seconds=n)
            charge = f"ch_{n}" if way == "id" else ""
            report.write(f"txn_{n},{at},eur,{AMOUNT / 100:.2f},charge,{charge},Order order-{n}\n")


def install(service):
    """Installs schema unstuck, and returns the ending of its roles' names."""
    result, _ = service.run("install", "--apply", "--kind", "staging", "--environment", "staging")
    if result.returncode != 0:
        sys.exit(result.stderr)
    suffix = result.stdout.split("GRANT unstuck_operator")[1].split(" ")[0]
    service.sql(f"GRANT unstuck_operator{suffix} TO {service.name}")
    return suffix


def load(service, report, lines):
    """Returns the seconds that the load took, and the client's peak memory in MiB."""
    command = [service.binary, "reconcile", "--provider", "stripe", "--json", str(report)]
    started = time.monotonic()
    with subprocess.Popen(command, cwd=service.folder.name, env=service.variables, stdout=subprocess.PIPE) as process:
        output = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
    seconds = time.monotonic() - started
    if status != 0 or json.loads(output)["matched"] != lines:
        sys.exit(f"not every line was matched: {output.decode()}")
    return seconds, usage.ru_maxrss / 1024


def measure(arguments, way, lines):
    with Service(arguments.binary, arguments.server) as service:
        created_at = f"'{START}Z'::timestamptz + n * interval '1 second'"
        service.sql(insert_payments(1, max(arguments.lines), created_at))
        for column in ("provider_ref", "order_id", "created_at"):
            service.sql(f"CREATE INDEX ON payments ({column})")
        service.sql("CREATE INDEX ON idempotency_keys (provider_ref); ANALYZE")
        suffix = install(service)
        report = Path(service.folder.name, "report.csv")
        write_report(report, lines, way)
        seconds, memory = load(service, report, lines)
        machine = service.describe_machine()
    psql(arguments.server, "DROP ROLE " + ", ".join(f"unstuck_{role}{suffix}" for role in ROLES))
    return machine, [way, f"{lines:,}", f"{seconds:.1f} s", f"{seconds / lines * 1e3:.2f} ms", f"{memory:.0f} MiB"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add_arguments(parser)
    parser.add_argument("--lines", type=int, nargs="+", default=[20_000, 200_000], help="the sizes of the reports")
    arguments = parser.parse_args()
    results = [measure(arguments, way, lines) for way in ("id", "order") for lines in arguments.lines]
    print(results[-1][0])
    print_table(["matched by", "lines", "time", "per line", "client memory"], [row for _, row in results])


if __name__ == "__main__":
    main()
