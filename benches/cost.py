"""Measures what unstuck costs a database and the machine that it runs on. CPU times are read from /proc."""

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
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from service import Bench, Figures, Service, insert_payments, peak_memory_mib, recovery_point_schema, require, table

STUCK = 500
PAYMENTS_PER_SECOND = 20
HISTORY_DAYS = 30
RUNS = 3

DATABASE_CPU = "database CPU time"
CONNECTIONS = "connections, at most"
MEMORY = "console memory, at most"


def fill(service: Service, payments: int) -> None:
    """Spreads the payments over the last 30 days. The newest are stuck."""
    step = HISTORY_DAYS * 86_400 / payments
    created_at = f"now() - interval '10 minutes' - ({payments} - n) * interval '{step} seconds'"
    service.sql(insert_payments(1, payments, created_at, stuck=f"n > {payments - STUCK}"))
    service.sql("VACUUM ANALYZE")


def create_suggested_indexes(service: Service) -> int:
    statements = re.findall(r"CREATE INDEX .*", service.run("doctor")[0].stdout)
    require(bool(statements), "unstuck doctor suggested no index")
    # Nothing else writes meanwhile, and a plain build is faster.
    service.sql(";".join(statements).replace(" CONCURRENTLY", "") + "; ANALYZE")
    return len(statements)


@contextmanager
def traffic(service: Service) -> Iterator[None]:
    last = "(SELECT max(id) FROM payments)"
    insert = insert_payments(f"{last} + 1", f"{last} + {PAYMENTS_PER_SECOND}", "now()")
    command = ["psql", "-Xq", service.owner_address]
    writer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
    assert writer.stdin is not None
    writer.stdin.write(f"{insert} \\watch 1\n")
    writer.stdin.close()
    try:
        yield
        require(writer.poll() is None, "the traffic stopped early")
    finally:
        writer.terminate()
        writer.wait()


def cpu_seconds(pid: int | str) -> float:
    """The CPU time of a process and all its threads."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    user, system = int(fields[11]), int(fields[12])
    return (user + system) / os.sysconf("SC_CLK_TCK")


def backend_cpu_seconds(service: Service) -> dict[str, float]:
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


@dataclass(frozen=True)
class ConsoleCost:
    database_cpu: float
    connections: int
    own_cpu: float
    memory_mib: float
    first_count: float | None

    def cells(self) -> dict[str, str]:
        return {
            DATABASE_CPU: f"{self.database_cpu:.1f} s",
            CONNECTIONS: str(self.connections),
            "console CPU time": f"{self.own_cpu:.2f} s",
            MEMORY: f"{self.memory_mib:.0f} MiB",
            "from start to the count of stuck payments": (
                "not shown" if self.first_count is None else f"{self.first_count:.2f} s"
            ),
        }


def watch_console(service: Service, seconds: int) -> ConsoleCost:
    """Leaves a new console open for `seconds`, without pressing a key."""
    terminal, device = pty.openpty()
    fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("4H", 32, 120, 0, 0))
    started = time.monotonic()
    console = subprocess.Popen(
        # Nothing on this terminal would answer the question about its background.
        [service.bench.binary, "--theme", "dark"],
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
    backends: dict[str, float] = {}
    connections = 0
    next_sample = started
    try:
        while (now := time.monotonic()) < started + seconds:
            require(console.poll() is None, f"the console ended early: {output[-500:]!r}")
            if now >= next_sample:
                sample = backend_cpu_seconds(service)
                backends.update(sample)
                connections = max(connections, len(sample))
                next_sample = now + 0.25
            if select.select([terminal], [], [], 0.25)[0]:
                output += os.read(terminal, 65_536)
                if first_count is None and shows_stuck_count(output):
                    first_count = time.monotonic() - started
        require(bool(backends), "no server process of the console was found")
        return ConsoleCost(
            sum(backends.values()), connections, cpu_seconds(console.pid), peak_memory_mib(console.pid), first_count
        )
    finally:
        console.terminate()
        console.wait()
        os.close(terminal)
        os.close(device)


def shows_stuck_count(output: bytes) -> bool:
    text = re.sub(rb"\x1b\[[0-9;?]*[A-Za-z]", b" ", output)
    return re.search(rb"\b%d +payments +stuck" % STUCK, text, re.IGNORECASE) is not None


def time_command(service: Service, arguments: list[str], expected: str) -> str:
    """The median time of a command. A run that does not print `expected` is reported instead."""
    times = []
    for _ in range(RUNS):
        result, seconds = service.run(*arguments)
        if expected not in result.stdout:
            print(f"{arguments}: {result.stdout[:300]}{result.stderr[:300]}", file=sys.stderr)
            return f"no result after {seconds:.1f} s"
        times.append(seconds)
    return f"{statistics.median(times):.2f} s"


def measure_under_traffic(service: Service, seconds: int) -> dict[str, str]:
    with traffic(service):
        figures = watch_console(service, seconds).cells()
        figures["`unstuck check`"] = time_command(service, ["check"], f"stuck={STUCK}")
        figures["`unstuck triage ORDER`"] = time_command(service, ["triage", "order-77"], "ch_77")
    return figures


def measure(bench: Bench) -> Figures:
    payments, seconds = (100_000, 4) if bench.small else (1_000_000, 30)
    with Service(bench, recovery_point_schema()) as service:
        fill(service, payments)
        plain = measure_under_traffic(service, seconds)
        count = create_suggested_indexes(service)
        indexed = measure_under_traffic(service, seconds)
    setting = (
        f"Of {payments:,} payments with idempotency records, {STUCK} are stuck, and {PAYMENTS_PER_SECOND} more "
        f"arrive each second. A console without a provider is open for {seconds} s."
    )
    header = ["measurement", f"with the {count} indexes that `doctor` suggests", "with primary keys only"]
    rows = [[name, indexed[name], plain[name]] for name in indexed]
    return {
        "cost": f"{setting}\n\n{table(header, rows)}",
        "cost-headline": f"On {payments:,} payments with the suggested indexes, a console uses "
        f"{indexed[CONNECTIONS]} connections, {indexed[MEMORY]} of memory, and {indexed[DATABASE_CPU]} of "
        f"database CPU time\nin its first {seconds} seconds.",
    }
