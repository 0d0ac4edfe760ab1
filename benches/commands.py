#!/usr/bin/env python3
"""Measures the CPU time that single commands cost PostgreSQL when the tables are small.

That time goes into connecting, inspecting and planning, so every run of a command pays it. Give this script several
binaries to compare them in one run.
"""

import argparse
import sys
from dataclasses import dataclass, replace
from pathlib import Path

sys.dont_write_bytecode = True

from server import ServerClock, temporary_server
from service import APPLY, Bench, Service, require, table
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
