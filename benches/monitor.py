"""Measures `unstuck check` as a monitor: in a shop with a million payments a day, and over 90 days of a small one."""

import json
import math
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from fractions import Fraction
from pathlib import Path

from service import AMOUNT, Bench, Figures, Schema, Service, require, table
from shop import MAPPING, PROVIDER, TABLE
from stripe_mock import LARGEST_PAGE, Json, Sales, StripeMock, number_of

DAY = 86_400
# One sale in 20 is declined, and one in 50 is refunded an hour later. The remainders keep the two apart.
DECLINED_EVERY, DECLINED_REMAINDER = 20, 7
REFUNDED_EVERY, REFUND_DELAY = 50, 3_600
POLICY = '[policy]\ncompare_every = "1m"\n'


@dataclass(frozen=True)
class MixedSales(Sales):
    def is_declined(self, number: int) -> bool:
        return number % DECLINED_EVERY == DECLINED_REMAINDER

    def charge(self, number: int) -> Json:
        charge = super().charge(number)
        if self.is_declined(number):
            return charge | {"status": "failed", "captured": False, "amount_captured": 0}
        if number % REFUNDED_EVERY == 0 and self.created(number) + REFUND_DELAY <= time.time():
            refunds = {"object": "list", "has_more": False, "data": [self.refund(number)]}
            return charge | {"refunded": True, "amount_refunded": AMOUNT, "refunds": refunds}
        return charge

    def intent(self, number: int) -> Json:
        declined = {"status": "requires_payment_method", "amount_received": 0}
        return super().intent(number) | (declined if self.is_declined(number) else {})

    def event(self, number: int) -> Json:
        return super().event(number) | {"type": "payment_intent.payment_failed"}

    def refund(self, number: int) -> Json:
        return {
            "object": "refund",
            "id": f"re_{number}",
            "status": "succeeded",
            "amount": AMOUNT,
            "currency": "eur",
            "created": self.created(number) + REFUND_DELAY,
            "charge": f"ch_{number}",
            "payment_intent": f"pi_{number}",
        }


class RefundingStripe(StripeMock):
    response_seconds = 0.01
    sales: MixedSales

    def respond_to(self, path: str, query: dict[str, str]) -> tuple[int, Json]:
        if path == "/v1/refunds" and "created[gte]" in query:
            return 200, self.page_of_every(REFUNDED_EVERY, 0, REFUND_DELAY, self.sales.refund, query)
        if path == "/v1/events":  # `check` asks only for the events of failed payments.
            return 200, self.page_of_every(DECLINED_EVERY, DECLINED_REMAINDER, 0, self.sales.event, query)
        return super().respond_to(path, query)

    def page_of_every(
        self, step: int, remainder: int, delay: int, render: Callable[[int], Json], query: dict[str, str]
    ) -> Json:
        """Returns a page of the objects that one sale in `step` gets, `delay` seconds after it."""
        first = self.sales.first_at(int(query["created[gte]"]) - delay)
        end = self.sales.first_at(min(int(query["created[lte]"]), int(time.time())) - delay + 1)
        if "starting_after" in query:
            end = min(end, number_of(query["starting_after"]))
        numbers = range(first + (remainder - first) % step, end, step)[::-1]
        data = [render(number) for number in numbers[:LARGEST_PAGE]]
        return {"object": "list", "has_more": len(numbers) > LARGEST_PAGE, "data": data}


@dataclass(frozen=True)
class Run:
    code: int
    line: str
    seconds: float
    requests: int
    memory_mib: float


class SellingShop:
    def __init__(self, service: Service, stripe: RefundingStripe) -> None:
        self.service, self.stripe = service, stripe

    def sell_until_now(self) -> None:
        sales = self.stripe.sales
        count = math.ceil((int(time.time()) - sales.start) * sales.per_second)
        rate = Fraction(sales.per_second)
        self.stripe.sales = replace(sales, count=count)
        self.service.sql(f"""
            INSERT INTO payments
            SELECT 'payment-' || n, 'order-' || n, {AMOUNT}, 'EUR',
                   CASE WHEN n % {DECLINED_EVERY} = {DECLINED_REMAINDER} THEN 'pending' ELSE 'paid' END, 'pi_' || n, at, at
            FROM generate_series({sales.count}::bigint, {count - 1}) n,
                 to_timestamp({sales.start} + n * {rate.denominator} / {rate.numerator}) at
        """)

    @contextmanager
    def selling(self) -> Iterator[None]:
        """Goes on selling in the background."""
        closed = threading.Event()

        def sell() -> None:
            while not closed.wait(2):
                self.sell_until_now()

        self.sell_until_now()
        seller = threading.Thread(target=sell)
        seller.start()
        try:
            yield
        finally:
            closed.set()
            seller.join()

    def state_files(self) -> list[Path]:
        return list(Path(self.service.variables["HOME"], ".local/state/unstuck/live").rglob("*.json"))

    def state_size(self) -> str:
        return f"{sum(file.stat().st_size for file in self.state_files()) / 1024:,.0f} KiB"

    def pass_a_day(self) -> None:
        """Moves the sales, the rows and every time in the saved state a day into the past, and sells until now."""

        def a_day_before(found: "re.Match[str]") -> str:
            return (datetime.fromisoformat(found[0]) - timedelta(days=1)).isoformat()

        self.stripe.sales = replace(self.stripe.sales, start=self.stripe.sales.start - DAY)
        self.service.sql("UPDATE payments SET created_at = created_at - '24h'::interval, updated_at = updated_at - '24h'::interval")
        for file in self.state_files():
            file.write_text(re.sub(r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d", a_day_before, file.read_text()))
        self.sell_until_now()
        self.service.sql("VACUUM ANALYZE payments")

    def check(self) -> Run:
        self.stripe.requests.clear()
        run = self.service.measure("check", "--json")
        return Run(run.code, json.loads(run.output)["line"], run.seconds, len(self.stripe.requests), run.memory_mib)

    def catch_up(self, most_runs: int) -> list[Run]:
        """Runs `check` until it is OK."""
        runs = [self.check()]
        while runs[-1].code != 0:
            print(runs[-1], file=sys.stderr)
            require(len(runs) < most_runs, f"check did not become OK: {runs[-1].line}")
            runs.append(self.check())
        return runs


@contextmanager
def open_shop(bench: Bench, per_day: int) -> Iterator[SellingShop]:
    """The shop has sold for the 72 hours that `check` compares."""
    sales = MixedSales(int(time.time()) - 3 * DAY, Fraction(per_day, DAY), 0)
    with RefundingStripe(sales) as stripe:
        provider = PROVIDER.format(url=stripe.url) + "requests_per_second = 200\n"
        with Service(bench, Schema(TABLE, POLICY + MAPPING), provider) as service:
            shop = SellingShop(service, stripe)
            shop.sell_until_now()
            service.sql("VACUUM ANALYZE")
            yield shop


def busy_shop(bench: Bench) -> str:
    with open_shop(bench, 20_000 if bench.small else 1_000_000) as shop, shop.selling():

        def row(name: str, new: int, runs: list[Run]) -> list[str]:
            seconds, requests = sum(run.seconds for run in runs), sum(run.requests for run in runs)
            memory = max(run.memory_mib for run in runs)
            return [name, f"{new:,}", str(len(runs)), f"{seconds:.1f} s", f"{requests:,}", f"{memory:.0f} MiB", shop.state_size()]

        runs = shop.catch_up(100)
        rows = [row("the first comparison", shop.stripe.sales.count, runs)]
        for name, pause in [("a minute later", 60), ("two minutes later", 120)]:
            before = shop.stripe.sales.count
            time.sleep(pause)
            rows.append(row(name, shop.stripe.sales.count - before, shop.catch_up(1)))
    return table(["until OK", "new payments", "runs", "time", "requests", "peak memory", "saved state"], rows)


def small_shop(bench: Bench) -> str:
    days = [2, 4] if bench.small else [10, 30, 60, 90]
    rows = []
    with open_shop(bench, 480) as shop:
        shop.catch_up(3)
        for day in range(1, days[-1] + 1):
            shop.pass_a_day()
            requests = sum(run.requests for run in shop.catch_up(3))
            if day in days:
                pending = shop.service.sql("SELECT count(*) FROM payments WHERE status = 'pending'")
                rows.append([str(day), f"{int(pending):,}", str(requests), shop.state_size()])
    return table(["day", "declined payments left pending", "requests on that day", "saved state"], rows)


def measure(bench: Bench) -> Figures:
    return {"monitor-days": small_shop(bench), "monitor-busy": busy_shop(bench)}
