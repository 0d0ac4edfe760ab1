"""Handles a large incident over a slow connection, with unstuck and with a hand-written script."""

import json
from collections.abc import Sequence
from contextlib import closing
from http.client import HTTPConnection
from urllib.parse import urlencode

from service import APPLY, Bench, Figures, psql, require, table
from shop import COST_COLUMNS, Shop, choose_incident, open_shop, recent_sales
from stripe_mock import RESPONSE_SECONDS

ROUND_TRIP_MS = 60
MOST_CHECKS = 3


def run_script(shop: Shop, stuck: Sequence[int]) -> int:
    """Lists the time of the incident at Stripe, runs one UPDATE, and returns how many rows that changed.

    The script is told when the incident began and ended. It rolls back, so that unstuck finds the same rows.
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


def measure(bench: Bench) -> Figures:
    per_second, count = (1, 20) if bench.small else (10, 400)
    sales = recent_sales(2 * 3600, per_second)
    stuck = choose_incident(sales, count)
    rows: list[list[str]] = []
    with open_shop(bench, sales, ROUND_TRIP_MS, stuck) as shop:
        service = shop.service
        service.install()

        def check(label: str) -> None:
            runs, cost = shop.measure(lambda: check_until_complete(shop, count))
            rows.append([label if runs == 1 else f"{label}, complete after {runs} runs", *cost])

        def plan(label: str) -> str:
            result, cost = shop.measure(lambda: service.run_json("resume", "--all"))
            planned = sum(step["planned"] and step["step"] == "adopt" for step in result["steps"])
            require(planned == count, f"{planned} of {count} payments were planned: {result}")
            rows.append([label, *cost])
            return str(result["plan"])

        updated, cost = shop.measure(lambda: run_script(shop, stuck))
        require(updated == count, f"the script updated {updated} of {count} payments")
        rows.append(["the script", *cost])

        plan("`resume --all`, without an earlier `check`")
        service.forget_state()
        check("the first `check`")
        check("a repeated `check`")

        answer, cost = shop.measure(lambda: service.run_json("triage", f"order-{stuck[-1]}", "--lookup"))
        require(answer["verdict"] == "paid_not_recorded", f"triage gave the verdict {answer['verdict']}")
        rows.append(["`triage ORDER --lookup`", *cost])

        plan_id = plan("`resume --all`, after `check`")
        _, cost = shop.measure(lambda: service.run_json("resume", "--apply", plan_id, *APPLY))
        finished = "status = 'paid' AND stripe_id = replace(id, 'payment-', 'pi_')"
        left = service.sql(f"SELECT count(*) FROM payments WHERE ({finished}) IS NOT TRUE")
        require(left == "0", f"{left} payments were not finished")
        rows.append(["`resume --apply`", *cost])

    setting = (
        f"Of {sales.count:,} payments in two hours, {count} are stuck within half an hour. The database is "
        f"{ROUND_TRIP_MS} ms away, and a mock of Stripe responds\nafter {RESPONSE_SECONDS * 1000:.0f} ms."
    )
    return {"distant": f"{setting}\n\n{table(['work', *COST_COLUMNS], rows)}"}
