#!/usr/bin/env python3
"""Measures what unstuck costs a database and the machine that it runs on. Prints the table of docs/cost.md.

Needs psql and Linux. The server must run on this machine, because its CPU time is read from /proc.
"""

import argparse
import fcntl
import os
import pty
import re
import select
import statistics
import struct
import subprocess
import sys
import termios
import time
from contextlib import contextmanager
from pathlib import Path

sys.dont_write_bytecode = True

from service import Service, add_arguments, insert_payments, print_table

STUCK = 500
PAYMENTS_PER_SECOND = 20
HISTORY_DAYS = 30
RUNS = 3


def fill(service, payments):
    """Spreads the payments over the last 30 days. The newest are stuck."""
    step = HISTORY_DAYS * 86_400 / payments
    created_at = f"now() - interval '10 minutes' - ({payments} - n) * interval '{step} seconds'"
    service.sql(insert_payments(1, payments, created_at, stuck=f"n > {payments - STUCK}"))
    service.sql("VACUUM ANALYZE")


def create_suggested_indexes(service):
    statements = re.findall(r"CREATE INDEX .*", service.run("doctor")[0].stdout)
    if not statements:
        sys.exit("unstuck doctor suggested no index. Use more payments.")
    # Nothing else writes meanwhile, and a plain build is faster.
    service.sql(";".join(statements).replace(" CONCURRENTLY", "") + "; ANALYZE")
    return len(statements)


@contextmanager
def traffic(service):
    last = "(SELECT max(id) FROM payments)"
    insert = insert_payments(f"{last} + 1", f"{last} + {PAYMENTS_PER_SECOND}", "now()")
    command = ["psql", "-Xq", service.owner_address]
    writer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
    writer.stdin.write(f"{insert} \\watch 1\n")
    writer.stdin.close()
    try:
        yield
        if writer.poll() is not None:
            sys.exit("The traffic stopped early.")
    finally:
        writer.terminate()
        writer.wait()


def cpu_seconds(pid):
    """The CPU time of a process and all its threads."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    user, system = int(fields[11]), int(fields[12])
    return (user + system) / os.sysconf("SC_CLK_TCK")


def peak_memory_mib(pid):
    return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) / 1024


def backend_cpu_seconds(service):
    """The CPU time of each server process that serves the console's user, by process id."""
    title = f"{service.name} {service.name} ".encode()
    seconds = {}
    for process in Path("/proc").glob("[0-9]*"):
        try:
            command = (process / "cmdline").read_bytes()
            if command.startswith(b"postgres: ") and title in command:
                seconds[process.name] = cpu_seconds(process.name)
        except OSError:
            continue  # The process has just ended.
    return seconds


def measure_console(service, seconds):
    """Leaves a new console open for `seconds`, without pressing a key."""
    terminal, device = pty.openpty()
    fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("4H", 32, 120, 0, 0))
    started = time.monotonic()
    console = subprocess.Popen(
        [service.binary],
        cwd=service.folder.name,
        env=service.variables,
        stdin=device,
        stdout=device,
        stderr=device,
        start_new_session=True,
        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),
    )
    output = b""
    first_count = None
    backends = {}
    connections = 0
    next_sample = started
    try:
        while (now := time.monotonic()) < started + seconds:
            if console.poll() is not None:
                sys.exit(f"The console ended early: {output[-500:]!r}")
            if now >= next_sample:
                sample = backend_cpu_seconds(service)
                backends.update(sample)
                connections = max(connections, len(sample))
                next_sample = now + 0.25
            if select.select([terminal], [], [], 0.25)[0]:
                output += os.read(terminal, 65_536)
                if first_count is None and shows_stuck_count(output):
                    first_count = time.monotonic() - started
        if not backends:
            sys.exit("No server process was found. The server must run on this machine.")
        return {
            f"database CPU time in the first {seconds} s": f"{sum(backends.values()):.1f} s",
            "connections, at most": str(connections),
            f"console CPU time in the first {seconds} s": f"{cpu_seconds(console.pid):.2f} s",
            "console memory, at most": f"{peak_memory_mib(console.pid):.0f} MiB",
            "from start to the count of stuck payments": (
                "not shown" if first_count is None else f"{first_count:.2f} s"
            ),
        }
    finally:
        console.terminate()
        console.wait()
        os.close(terminal)
        os.close(device)


def shows_stuck_count(output):
    text = re.sub(rb"\x1b\[[0-9;?]*[A-Za-z]", b" ", output)
    return re.search(rb"\b%d +PAYMENTS +STUCK" % STUCK, text) is not None


def time_command(service, arguments, expected):
    """The median time of a command. A run that does not print `expected` is reported instead."""
    times = []
    for _ in range(RUNS):
        result, seconds = service.run(*arguments)
        if expected not in result.stdout:
            print(f"{arguments}: {result.stdout[:300]}{result.stderr[:300]}", file=sys.stderr)
            return f"no result after {seconds:.1f} s"
        times.append(seconds)
    return f"{statistics.median(times):.2f} s"


def measure(service, seconds):
    with traffic(service):
        figures = measure_console(service, seconds)
        figures["`unstuck check`"] = time_command(service, ["check"], f"stuck={STUCK}")
        figures["`unstuck triage ORDER`"] = time_command(service, ["triage", "order-77"], "ch_77")
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    add_arguments(parser)
    parser.add_argument("--payments", type=int, default=1_000_000)
    parser.add_argument("--seconds", type=int, default=60, help="how long each console stays open")
    arguments = parser.parse_args()
    with Service(arguments.binary, arguments.server) as service:
        print(f"{service.describe_machine()}; {arguments.payments:,} payments", flush=True)
        fill(service, arguments.payments)
        without_indexes = measure(service, arguments.seconds)
        count = create_suggested_indexes(service)
        with_indexes = measure(service, arguments.seconds)
    print_table(
        ["measurement", f"with the {count} indexes that `doctor` suggests", "with primary keys only"],
        [[name, with_indexes[name], without_indexes[name]] for name in with_indexes],
    )


if __name__ == "__main__":
    main()
