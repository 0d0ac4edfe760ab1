#!/usr/bin/env python3
"""Handles small and large incidents over a slow connection, with unstuck and with a hand-written script.

`all.py` measures all of it. Run this file itself to measure only a part.
"""

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from fractions import Fraction
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlencode

sys.dont_write_bytecode = True

from at_console import end_incident
from server import ServerClock, temporary_server
from service import APPLY, Bench, Figures, psql, require, table
from shop import COST_COLUMNS, Result, Shop, choose_incident, open_shop, recent_sales
from stripe_mock import RESPONSE_SECONDS

ROUND_TRIP_MS = 60
MOST_CHECKS = 3
# The shop's payments a second, by the number of stuck ones.
SALES_PER_SECOND: dict[int, int | Fraction] = {
    1: Fraction(1, 30),
    20: Fraction(1, 30),
    60: 5,
    200: Fraction(1, 6),
    400: 10,
    900: 2,
    1_500: 30,
    4_000: 100,
}
# The sizes whose jobs are listed one by one. In the largest, `check` would compare only the newest part.
DETAILS = {20: ("check", "console"), 400: ("check", "console"), 4_000: ("console",)}
SUMMARY_COLUMNS = [
    "stuck payments",
    "sales a second",
    "the script",
    "with an approver",
    "without an approver",
    "database CPU time for each payment",
]
MOST_STATEMENTS = 500


def run_script(shop: Shop, stuck: Sequence[int]) -> int:
    """Lists the time of the incident at Stripe, runs one UPDATE, and returns how many rows that changed.

    The script is told when the incident began and ended. It rolls back.
    """
    sales = shop.stripe.sales
    query: dict[str, object] = {
        "created[gte]": sales.created(stuck[0]),
        "created[lte]": sales.created(stuck[-1]),
        "limit": 100,
    }
    paid: list[str] = []
    with closing(HTTPConnection("127.0.0.1", shop.stripe.server_port)) as connection:
        while True:
            connection.request("GET", f"/v1/payment_intents?{urlencode(query)}")
            page = json.load(connection.getresponse())
            paid += [
                f"('{intent['metadata']['payment_id']}', '{intent['id']}')"
                for intent in page["data"]
                if intent["status"] == "succeeded"
            ]
            if not page["has_more"]:
                break
            query["starting_after"] = page["data"][-1]["id"]
    # `\;` makes psql send the three statements in one round trip.
    update = rf"""
        BEGIN \; UPDATE payments SET status = 'paid', stripe_id = paid.intent, updated_at = now()
        FROM (VALUES {", ".join(paid)}) paid (payment, intent)
        WHERE id = paid.payment AND status = 'pending' RETURNING id \; ROLLBACK;
    """
    return len(psql(shop.service.address("postgres", shop.proxy.port), update).split())


def check_until_complete(shop: Shop, stuck: int) -> int:
    """Returns how many runs `check` needed. A run that is out of time leaves the rest to the next one."""
    for runs in range(1, MOST_CHECKS + 1):
        result = shop.service.run_json("check")
        (comparison,) = result["live_reconciliation"]
        if comparison["status"] == "compared":
            require(comparison["open"] == stuck, f"check did not find all payments: {result['line']}")
            return runs
    raise RuntimeError(f"check did not compare every charge: {result['line']}")


@dataclass
class Incident:
    """A shop with its stuck payments, and a row of costs for each piece of work that was done there."""

    shop: Shop
    stuck: Sequence[int]
    rows: list[list[str]] = field(default_factory=list)
    seconds: float = 0  # The time of the last piece of work.

    def record(self, label: str, work: Callable[[], Result]) -> Result:
        started = time.monotonic()
        result, cost = self.shop.measure(work)
        self.seconds = time.monotonic() - started
        self.rows.append([label, *cost])
        print(label, *cost, sep=" | ", file=sys.stderr)
        return result

    def resume(self, kind: str) -> float:
        """Plans and applies, in production with an approver, and returns the seconds of all steps."""
        service, count = self.shop.service, len(self.stuck)
        plan = self.record("the plan: `resume --all`", lambda: service.run_json("resume", "--all"))
        seconds = self.seconds
        planned = sum(step["planned"] and step["step"] == "adopt" for step in plan["steps"])
        require(planned == count, f"{planned} of {count} payments were planned: {plan}")
        apply = ("resume", "--apply", plan["plan"], *APPLY)
        if kind == "production":
            self.record("the request for approval: `resume --apply`", lambda: service.run_json(*apply))
            seconds += self.seconds
            require(service.sql("SELECT count(*) FROM unstuck.decision") == "0", "a payment was written unapproved")
            approve = ("resume", "--approve", plan["plan"], "--act")
            with service.as_approver():
                self.record("the approval: `resume --approve`", lambda: service.run_json(*approve))
            seconds += self.seconds
        self.record("the run: `resume --apply`", lambda: service.run_json(*apply))
        return seconds + self.seconds

    def resume_at_console(self) -> None:
        end_incident(self.shop.service, f"order-{self.stuck[-1]}", self.record)
        self.require_all_finished()

    def require_all_finished(self) -> None:
        finished = "status = 'paid' AND stripe_id = replace(id, 'payment-', 'pi_')"
        left = self.shop.service.sql(f"SELECT count(*) FROM payments WHERE ({finished}) IS NOT TRUE")
        require(left == "0", f"{left} payments were not finished")

    def script(self) -> float:
        """Makes the payments stuck again, runs the script, and returns its seconds."""
        ids = ", ".join(f"'payment-{number}'" for number in self.stuck)
        self.shop.service.sql(f"UPDATE payments SET status = 'pending', stripe_id = NULL WHERE id IN ({ids})")
        updated = self.record("the script", lambda: run_script(self.shop, self.stuck))
        require(updated == len(self.stuck), f"the script updated {updated} of {len(self.stuck)} payments")
        return self.seconds

    def check(self, label: str) -> None:
        runs = self.record(label, lambda: check_until_complete(self.shop, len(self.stuck)))
        if runs > 1:
            self.rows[-1][0] += f", complete after {runs} runs"

    def triage(self) -> None:
        words = ("triage", f"order-{self.stuck[-1]}", "--lookup")
        answer = self.record("`triage ORDER --lookup`", lambda: self.shop.service.run_json(*words))
        require(answer["verdict"] == "paid_not_recorded", f"triage gave the verdict {answer['verdict']}")

    def statements(self) -> None:
        service, stated = self.shop.service, self.stuck[:MOST_STATEMENTS]
        lines = "".join(f"payment-{number},pi_{number}\n" for number in stated)
        Path(service.folder.name, "stated.csv").write_text("payment,charge\n" + lines)
        words = ("resume", "--stated", "stated.csv")
        plan = self.record(f"a plan of {len(stated)} statements: `resume --stated`", lambda: service.run_json(*words))
        planned = sum(step["planned"] for step in plan["steps"])
        require(planned == len(stated), f"{planned} of {len(stated)} statements were planned")

    def report(self) -> None:
        report = self.record("`report`", lambda: self.shop.service.run_json("report"))
        require(report["closed"], "the report is not closed")


@contextmanager
def stage_incident(bench: Bench, count: int, kind: str) -> Iterator[Incident]:
    sales = recent_sales(2 * 3600, SALES_PER_SECOND[count])
    stuck = choose_incident(sales, count)
    with open_shop(bench, sales, ROUND_TRIP_MS, stuck, kind=kind) as shop:
        shop.service.install(kind)
        yield Incident(shop, stuck)


def measure_resume(bench: Bench, count: int) -> tuple[list[str], list[list[str]]]:
    """Returns this size's cells for `SUMMARY_COLUMNS`, and the costs of each step in production."""
    clock = ServerClock(bench.server)
    with stage_incident(bench, count, "production") as incident:
        # unstuck goes first. It lists the newest charges before each batch, and the mock has stopped selling.
        before = clock.seconds()
        approved = incident.resume("production")
        database_ms = (clock.seconds() - before) * 1000 / count
        incident.require_all_finished()
        script = incident.script()
        rows = incident.rows
    with stage_incident(bench, count, "staging") as incident:
        alone = incident.resume("staging")
        incident.require_all_finished()
    times = [f"{seconds:.1f} s ({seconds / script:.2f})" for seconds in (approved, alone)]
    return [f"{count:,}", str(SALES_PER_SECOND[count]), f"{script:.1f} s", *times, f"{database_ms:.0f} ms"], rows


def measure_other_commands(bench: Bench, count: int) -> list[list[str]]:
    with stage_incident(bench, count, "production") as incident:
        incident.check("the first `check`")
        incident.check("a repeated `check`")
        incident.triage()
        incident.statements()
        before = len(incident.rows)
        incident.resume("production")
        del incident.rows[before:]  # The resume is listed apart. Here it only ends the incident for the report.
        incident.report()
        return incident.rows


def measure_console(bench: Bench, count: int) -> str:
    with stage_incident(bench, count, "production") as incident:
        incident.resume_at_console()
        # An open console also polls and compares, so its round trips and requests are not those of one job.
        return table(["in the console", "time"], [row[:2] for row in incident.rows])


def measure_sizes(bench: Bench, details: Mapping[int, Sequence[str]]) -> str:
    """Measures a resume at each size, and the further parts that are named for it."""
    summary, tables = [], []
    for count, parts in details.items():
        cells, rows = measure_resume(bench, count)
        summary.append(cells)
        if "check" in parts:
            rows += measure_other_commands(bench, count)
        if parts:
            tables.append(table([f"with {count:,} stuck payments", *COST_COLUMNS], rows))
        if "console" in parts:
            tables.append(measure_console(bench, count))
    setting = (
        f"The database is {ROUND_TRIP_MS} ms away, and a mock of Stripe responds after {RESPONSE_SECONDS * 1000:.0f} ms. "
        "The shop has sold for two hours, and the payments got stuck within half an hour. "
        "The times of `unstuck` cover all steps from the plan to the run. "
        "Their ratio to the script's time is in brackets."
    )
    return "\n\n".join([setting, table(SUMMARY_COLUMNS, summary), *tables])


def measure(bench: Bench) -> Figures:
    if bench.small:
        return {"distant": measure_sizes(bench, {20: ("check", "console")})}
    return {"distant": measure_sizes(bench, {count: DETAILS.get(count, ()) for count in SALES_PER_SECOND})}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the unstuck binary to measure")
    parser.add_argument(
        "--stuck", nargs="+", type=int, choices=SALES_PER_SECOND, default=[400], help="measure only these sizes"
    )
    parser.add_argument("--also", nargs="+", choices=["check", "console"], default=[], help="measure these parts too")
    arguments = parser.parse_args()
    with temporary_server() as server:
        bench = Bench(str(arguments.binary.resolve()), server, small=False)
        print(measure_sizes(bench, dict.fromkeys(arguments.stuck, arguments.also)))


if __name__ == "__main__":
    main()
