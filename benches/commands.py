#!/usr/bin/env python3
"""Measures the CPU time that single commands cost PostgreSQL when the tables are small.

That time goes into connecting, inspecting and planning, so every run of a command pays it. Give this script several
binaries to compare them in one run.
"""

import argparse
import os
import sys
import time
from dataclasses import dataclass, replace
from pathlib import Path

sys.dont_write_bytecode = True

from server import temporary_server
from service import APPLY, Bench, Service, psql, require, table
from shop import open_shop, recent_sales

SALES = 20
STUCK = (5, 6, 7)
RUNS = 5


@dataclass(frozen=True)
class Command:
    label: str
    arguments: tuple[str, ...]
    expected: str  # A run that does not print this has not done its work.


READING = (
    Command("`check`", ("check",), f"unknown={len(STUCK)}"),
    Command("`list unknown`", ("list", "unknown"), "payment-5"),
    Command("`show ORDER`", ("show", "order-5"), "payment-5"),
    Command("`triage ORDER --lookup`", ("triage", "order-5", "--lookup"), "pi_5"),
    Command("`findings`", ("findings",), "pi_5"),
    Command("`resume --all`", ("resume", "--all"), "--apply"),
)


class ServerClock:
    """The CPU time of a server's ended sessions, which the kernel adds to the account of their parent process."""

    def __init__(self, address: str) -> None:
        folder = psql(address, "SHOW data_directory")
        self.pid = Path(folder, "postmaster.pid").read_text().split()[0]

    def has_sessions(self) -> bool:
        for child in Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split():
            try:
                title = Path(f"/proc/{child}/cmdline").read_bytes()
            except OSError:
                return True
            # A process that has ended has no title until its parent has collected it.
            if not title or b"127.0.0.1" in title:
                return True
        return False

    def seconds(self) -> float:
        while self.has_sessions():
            time.sleep(0.01)
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        user, system = int(fields[13]), int(fields[14])
        return (user + system) / os.sysconf("SC_CLK_TCK")


def database_seconds(clock: ServerClock, service: Service, command: Command) -> float:
    before = clock.seconds()
    result, _ = service.run(*command.arguments)
    require(command.expected in result.stdout, f"{command.label} failed: {result.stdout}{result.stderr}")
    return clock.seconds() - before


def measure_binary(bench: Bench) -> dict[str, float]:
    """Returns the mean seconds of each command, by its label."""
    clock = ServerClock(bench.server)
    runs = 1 if bench.small else RUNS
    sales = replace(recent_sales(3600, 1), count=SALES)
    means: dict[str, float] = {}
    for _ in range(runs):
        with open_shop(bench, sales, 0, STUCK) as shop:
            service = shop.service
            service.install()
            plan = str(service.run_json("resume", "--all")["plan"])
            apply = Command("`resume --apply`", ("resume", "--apply", plan, *APPLY), "")
            for command in (*READING, apply):
                seconds = database_seconds(clock, service, command)
                means[command.label] = means.get(command.label, 0) + seconds / runs
            left = service.sql("SELECT count(*) FROM payments WHERE status <> 'paid'")
            require(left == "0", f"{left} payments were not finished")
    return means


def describe(columns: dict[str, dict[str, float]]) -> str:
    labels = next(iter(columns.values()))
    rows = [[label, *(f"{means[label] * 1000:.0f} ms" for means in columns.values())] for label in labels]
    return f"Of {SALES} payments, {len(STUCK)} are stuck.\n\n{table(['command', *columns], rows)}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", nargs="+", type=Path, help="the unstuck binaries to compare")
    binaries = parser.parse_args().binaries
    with temporary_server() as server:
        benches = {str(binary): Bench(str(binary.resolve()), server, small=False) for binary in binaries}
        print(describe({name: measure_binary(bench) for name, bench in benches.items()}))


if __name__ == "__main__":
    main()
