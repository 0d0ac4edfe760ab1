"""Measures inputs far beyond the usual: a huge incident, long subscriptions, and a large evidence bundle."""

import json
import tempfile
from datetime import datetime, timedelta, timezone
from fractions import Fraction
from pathlib import Path

from service import AMOUNT, Bench, Figures, Schema, Service, require, run_measured, table
from shop import MAPPING, PROVIDER, TABLE, open_shop, recent_sales
from stripe_mock import Json, Sales, StripeMock

RENEWALS = 52
WEEK = 7 * 86_400


def check_huge_incident(bench: Bench) -> list[str]:
    """Every sale of an hour is charged and not recorded. The second `check` starts from the first one's saved state."""
    count = 210 if bench.small else 21_000
    sales = recent_sales(2 * 3600, 1 if bench.small else 6)
    first = sales.count // 4
    with open_shop(bench, sales, 0, range(first, first + count)) as shop:
        shop.service.install()
        runs = [shop.service.measure("check", "--json") for _ in range(2)]
    for run in runs:
        line = json.loads(run.output)["line"]
        require(line.startswith("CRITICAL"), f"check missed the incident: {line}")
    peak = max(run.memory_mib for run in runs)
    return [f"`check` with {count:,} stuck payments", "CRITICAL", f"{runs[0].seconds:.1f} s", f"{peak:.0f} MiB"]


class Renewals(Sales):
    """Sales that name their subscription as the order. Each subscription is charged once a week."""

    def shared_fields(self, number: int) -> Json:
        subscription = number % (self.count // RENEWALS)
        metadata = {"payment_id": f"payment-{number}", "order_id": f"order-{subscription}"}
        return super().shared_fields(number) | {"metadata": metadata}


def check_subscriptions(bench: Bench) -> list[str]:
    """All subscriptions have renewed within the compared window, so each charge leads to an order with a year of rows."""
    count = 20 if bench.small else 500
    start = recent_sales(RENEWALS * WEEK + 3600, 1).start
    sales = Renewals(start, Fraction(count, WEEK), count * RENEWALS)
    mapping = MAPPING.replace('order_paid = "once"', 'order_paid = "several"') + '[policy]\ncompare_back = "8d"\n'
    with (
        StripeMock(sales) as stripe,
        Service(bench, Schema(TABLE, mapping), PROVIDER.format(url=stripe.url)) as service,
    ):
        service.sql(f"""
            INSERT INTO payments
            SELECT 'payment-' || n, 'order-' || n % {count}, {AMOUNT}, 'EUR', 'paid', 'pi_' || n, at, at
            FROM generate_series(0::bigint, {sales.count - 1}) n, to_timestamp({start} + n * {WEEK} / {count}) at;
            VACUUM ANALYZE
        """)
        run = service.measure("check", "--json")
    line = json.loads(run.output)["line"]
    require(line.startswith("OK") and "compared" in line, f"check is not OK: {line}")
    label = f"`check` with {count} subscriptions of {RENEWALS} renewals"
    return [label, "OK", f"{run.seconds:.1f} s", f"{run.memory_mib:.0f} MiB"]


def bundle_of(attempts: int) -> Json:
    """One order with this many payments, of which only the last has succeeded."""
    now = datetime(2026, 3, 3, 12, tzinfo=timezone.utc)
    tables: dict[str, list[Json]] = {"request": [], "record": [], "payment": [], "transition": [], "charge": []}
    for n in range(attempts):
        at = (now - timedelta(minutes=10 + attempts - n)).isoformat()
        status = "succeeded" if n == attempts - 1 else "failed"
        sale: Json = {"order": "B7", "amount": AMOUNT, "currency": "EUR"}
        key: Json = {"scope": "shop", "key": f"k-{n}"}
        stored = key | {"provider_ref": f"ch_{n}", "created_at": at}
        code = 201 if status == "succeeded" else 402
        tables["request"].append(sale | key | {"at": at, "status": code})
        tables["record"].append(stored | {"status": "done", "response_code": code})
        tables["payment"].append(sale | stored | {"id": f"p-{n}", "status": status})
        tables["transition"].append({"payment": f"p-{n}", "from": "pending", "to": status, "at": at})
        tables["charge"].append(sale | {"ref": f"ch_{n}", "reference": f"p-{n}", "class": status, "created_at": at})
    return {"asked": "order B7", "now": now.isoformat(), **tables}


def judge_bundle(bench: Bench, attempts: int) -> list[str]:
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "bundle.json").write_text(json.dumps(bundle_of(attempts)))
        run = run_measured([bench.binary, "triage", "--from", "bundle.json", "--json"], folder, {"HOME": folder})
    require('"charged_once"' in run.output, f"the bundle was misjudged: {run.output}")
    label = f"`triage --from` a bundle of {attempts:,} payments"
    return [label, "charged once", f"{run.seconds:.2f} s", f"{run.memory_mib:.0f} MiB"]


def measure(bench: Bench) -> Figures:
    attempts = 100 if bench.small else 1_000
    rows = [
        check_huge_incident(bench),
        check_subscriptions(bench),
        judge_bundle(bench, attempts),
        judge_bundle(bench, 10 * attempts),
    ]
    return {"scale": table(["work", "answer", "time", "peak memory"], rows)}
