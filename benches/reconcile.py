"""Measures `unstuck reconcile` on reports of two sizes, matched by id and by order."""

import json
from datetime import datetime, timedelta
from pathlib import Path

from service import AMOUNT, Bench, Figures, Service, insert_payments, recovery_point_schema, require, table

START = datetime(2026, 1, 1)
HEADER = "balance_transaction_id,created_utc,currency,gross,reporting_category,charge_id,description\n"


def write_report(path: Path, lines: int, way: str) -> None:
    """Writes a Stripe report of the first payments. Without a charge id, only the order identifies a line."""
    with path.open("w") as report:
        report.write(HEADER)
        for n in range(1, lines + 1):
            at = START + timedelta(seconds=n)
            charge = f"ch_{n}" if way == "id" else ""
            report.write(f"txn_{n},{at},eur,{AMOUNT / 100:.2f},charge,{charge},Order order-{n}\n")


def load(service: Service, report: Path, lines: int) -> str:
    """Returns the time that the load took, and the client's peak memory."""
    run = service.measure("reconcile", "--provider", "stripe", "--json", str(report))
    is_matched = run.code == 0 and json.loads(run.output.splitlines()[-1])["matched"] == lines
    require(is_matched, f"not every line was matched: {run.output}")
    return f"{run.seconds:.1f} s, {run.memory_mib:.0f} MiB"


def load_into_new_database(bench: Bench, way: str, lines: int) -> str:
    with Service(bench, recovery_point_schema()) as service:
        service.sql(insert_payments(1, lines, f"'{START}Z'::timestamptz + n * interval '1 second'"))
        for column in ("provider_ref", "order_id", "created_at"):
            service.sql(f"CREATE INDEX ON payments ({column})")
        service.sql("CREATE INDEX ON idempotency_keys (provider_ref); ANALYZE")
        service.install()
        report = Path(service.folder.name, "report.csv")
        write_report(report, lines, way)
        return load(service, report, lines)


def measure(bench: Bench) -> Figures:
    sizes = [500] if bench.small else [10_000, 100_000]
    ways = ("id", "order")
    rows = [[f"{lines:,}", *(load_into_new_database(bench, way, lines) for way in ways)] for lines in sizes]
    return {"reconcile": table(["lines", *(f"matched by {way}" for way in ways)], rows)}
