#!/usr/bin/env python3
"""Measures the figures of docs/about/measured.md, and prints them as Markdown.

Needs Linux, Python 3.10, tmux, psql and a PostgreSQL installation, from which it starts a temporary server. The
providers are mocks on the loopback interface. hookrecon is installed from PyPI into the folder `target`.
"""

import argparse
import os
import platform
import re
import subprocess
import sys
import time
import traceback
from collections.abc import Callable
from pathlib import Path

sys.dont_write_bytecode = True

import compared
import cost
import distant
import monitor
import reconcile
import scale
import unindexed
import unrecorded
from server import temporary_server
from service import ROOT, Bench, Figures, psql

# `cost` is last because the server goes on writing its large tables to disk.
BENCHMARKS: dict[str, Callable[[Bench], Figures]] = {
    "compared": compared.measure,
    "distant": distant.measure,
    "unrecorded": unrecorded.measure,
    "scale": scale.measure,
    "reconcile": reconcile.measure,
    "monitor": monitor.measure,
    "unindexed": unindexed.measure,
    "cost": cost.measure,
}
PAGES = [ROOT / "docs/about/measured.md", ROOT / "README.md"]


def describe_machine(bench: Bench) -> Figures:
    version = subprocess.check_output([bench.binary, "--version"], text=True).strip()
    postgres = psql(bench.server, "SHOW server_version").split()[0]
    processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    memory_gib = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return {
        "machine": f"Measured with {version} and PostgreSQL {postgres} on {os.cpu_count()} cores of "
        f"{processor[1] if processor else platform.machine()} with {memory_gib:.0f} GiB, "
        f"at a load average of {os.getloadavg()[0]:.1f}."
    }


def write_to_pages(name: str, text: str) -> None:
    """Replaces the text between the markers of this name."""
    start, end = f"<!-- {name}:start -->", f"<!-- {name}:end -->"
    pages = [page for page in PAGES if start in page.read_text()]
    if not pages:
        raise LookupError(f"no page has the marker {start}")
    for page in pages:
        before, rest = page.read_text().split(start)
        _, after = rest.split(end)
        page.write_text(f"{before}{start}\n\n{text}\n\n{end}{after}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the unstuck binary to measure")
    parser.add_argument("--only", nargs="+", choices=BENCHMARKS, help="run only these benchmarks")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--write", action="store_true", help="also put the figures into the manual and the README")
    mode.add_argument("--small", action="store_true", help="use small sizes, to try the benchmarks themselves")
    arguments = parser.parse_args()
    if not os.access(arguments.binary, os.X_OK):
        parser.error(f"{arguments.binary} is not a program")

    steps = {"machine": describe_machine} | {name: BENCHMARKS[name] for name in arguments.only or BENCHMARKS}
    failed = []
    with temporary_server() as server:
        bench = Bench(str(arguments.binary.resolve()), server, arguments.small)
        for name, measure in steps.items():
            started = time.monotonic()
            try:
                for marker, text in measure(bench).items():
                    print(f"{text}\n", flush=True)
                    if arguments.write:
                        write_to_pages(marker, text)
            except Exception:  # The other benchmarks are still worth their time.
                traceback.print_exc()
                failed.append(name)
            print(f"== {name} took {time.monotonic() - started:.0f} s\n", file=sys.stderr)
    if failed:
        sys.exit(f"These benchmarks failed: {' '.join(failed)}. Repeat them with --only.")


if __name__ == "__main__":
    main()
