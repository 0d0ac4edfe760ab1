"""A shop with one payments table, whose database and Stripe account are both at a distance."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from fractions import Fraction
from typing import TypeVar
from urllib.parse import urlsplit

from delay import DelayProxy
from service import AMOUNT, ROOT, Bench, Schema, Service
from stripe_mock import Sales, StripeMock

Result = TypeVar("Result")

TABLE = """
CREATE TABLE payments (
  id text PRIMARY KEY, order_id text NOT NULL, amount bigint NOT NULL, currency text NOT NULL,
  status text NOT NULL, stripe_id text UNIQUE, created_at timestamptz NOT NULL, updated_at timestamptz NOT NULL
);
CREATE INDEX ON payments (order_id);
CREATE INDEX ON payments (created_at);
CREATE INDEX ON payments (updated_at);
CREATE INDEX ON payments (created_at) WHERE status = 'pending';
"""

MAPPING = """
[environments.staging]
kind = "staging"

[schemas.shop.tables.payments]
from = "public.payments"
id = "id"
order_id = "order_id"
order_paid = "once"
provider_ref = "stripe_id"
amount = "amount"
currency = "currency"
created_at = "created_at"
updated_at = "updated_at"
status = "status"
open = ["pending"]
succeeded = ["paid"]
failed = ["failed"]
"""

PROVIDER = """
[providers.stripe]
base_url = "{url}"
secret_env = "UNSTUCK_PROVIDER_KEY"
"""

COST_COLUMNS = ["time", "database round trips", "requests to Stripe"]


@dataclass
class Shop:
    service: Service
    stripe: StripeMock
    proxy: DelayProxy

    def measure(self, work: Callable[[], Result]) -> tuple[Result, list[str]]:
        """Returns the result of `work`, and its cells for `COST_COLUMNS`."""
        self.proxy.round_trips = 0
        self.stripe.requests.clear()
        started = time.monotonic()
        result = work()
        seconds = time.monotonic() - started
        return result, [f"{seconds:.1f} s", f"{self.proxy.round_trips:,}", f"{len(self.stripe.requests):,}"]


def recent_sales(seconds: int, per_second: int | Fraction) -> Sales:
    return Sales(int(time.time()) - seconds, per_second, int(seconds * per_second))


def choose_incident(sales: Sales, count: int) -> Sequence[int]:
    """Returns `count` sales, spread evenly over the half hour that ended 20 minutes before the last sale."""
    length = int(30 * 60 * sales.per_second)
    first = sales.count - int(20 * 60 * sales.per_second) - length
    return [first + index * length // count for index in range(count)]


@contextmanager
def open_shop(
    bench: Bench,
    sales: Sales,
    round_trip_ms: int,
    stuck: Sequence[int],
    missing: Sequence[int] = (),
    kind: str = "staging",
) -> Iterator[Shop]:
    """Stripe has charged every sale. The payments `stuck` are still pending, and `missing` have no row."""
    mapping = MAPPING.replace("staging", kind)
    schema = Schema(TABLE, mapping + (ROOT / "examples/payments-only/finish.toml").read_text())
    with (
        StripeMock(sales) as stripe,
        DelayProxy(urlsplit(bench.server).port or 5432, round_trip_ms) as proxy,
        Service(bench, schema, PROVIDER.format(url=stripe.url), port=proxy.port) as service,
    ):
        service.sql(f"""
            INSERT INTO payments
            SELECT 'payment-' || n, 'order-' || n, {AMOUNT}, 'EUR',
                   CASE WHEN stuck THEN 'pending' ELSE 'paid' END, CASE WHEN NOT stuck THEN 'pi_' || n END, at, at
            FROM generate_series(0, {sales.count - 1}) n,
                 to_timestamp({sales.start} + n * {sales.per_second.denominator} / {sales.per_second.numerator}) at,
                 LATERAL (SELECT n = ANY (ARRAY{list(stuck)}::int[]) AS stuck) flags
            WHERE n <> ALL (ARRAY{list(missing)}::int[]);
            VACUUM ANALYZE
        """)
        yield Shop(service, stripe, proxy)
