"""Finishes stuck payments with unstuck and with a plain script, at a provider that is asked about each one."""

import json
import threading
import time
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlencode, urlsplit
from urllib.request import ProxyHandler, build_opener

from service import AMOUNT, APPLY, Bench, Figures, Service, insert_payments, recovery_point_schema, require, table

PROVIDER = """
[providers.acquirer]
adapter = "generic"
base_url = "{url}"
lookup_by_key = "strong"
key_retention = "24h"
"""

# Payments that were paid normally. unstuck calibrates its lookups with them.
PAID = 5
FIRST_STUCK = 101
AGE_MINUTES = 30


class Provider(ThreadingHTTPServer):
    """A provider in the shape of the `generic` adapter, which counts its requests."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), ProviderHandler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.charges: dict[str, dict[str, object]] = {}
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def add_charge(self, number: int) -> None:
        created_at = datetime.now(timezone.utc) - timedelta(minutes=AGE_MINUTES)
        self.charges[f"ch_{number}"] = {
            "id": f"ch_{number}",
            "status": "succeeded",
            "amount": AMOUNT,
            "currency": "EUR",
            "idempotency_key": f"pay:shop:k-{number}",
            "reference": str(number),
            "order_id": f"order-{number}",
            "created_at": created_at.isoformat(),
        }


class ProviderHandler(BaseHTTPRequestHandler):
    server: Provider

    def do_GET(self) -> None:
        self.server.requests.append(self.path)
        url = urlsplit(self.path)
        if url.path == "/payments":
            filters = {name: value for name, value in parse_qsl(url.query) if name != "limit"}
            charges = [c for c in self.server.charges.values() if filters.items() <= c.items()]
            self.respond(200, {"data": charges, "next_cursor": None})
        elif charge := self.server.charges.get(url.path.removeprefix("/payments/")):
            self.respond(200, charge)
        else:
            self.respond(404, {"error": {"code": "not_found"}})

    def respond(self, status: int, document: object) -> None:
        body = json.dumps(document).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *arguments: object) -> None:
        pass


class PlainScript:
    """Looks each stuck record up by its key, and marks it as paid if the charge succeeded."""

    def __init__(self, service: Service, provider: Provider) -> None:
        self.service = service
        self.provider = provider
        self.updates: list[str] = []

    def plan(self) -> None:
        stuck = "SELECT key FROM idempotency_keys WHERE status = 'processing' AND locked_until < now()"
        client = build_opener(ProxyHandler({}))
        for key in self.service.sql(stuck).split():
            query = urlencode({"idempotency_key": f"pay:shop:{key}"})
            with client.open(f"{self.provider.url}/payments?{query}") as response:
                charges = json.load(response)["data"]
            if charges and charges[0]["status"] == "succeeded":
                self.updates.append(f"""
                    UPDATE payments SET status = 'succeeded', provider_ref = '{charges[0]["id"]}'
                    WHERE idempotency_key = '{key}' AND status = 'pending';
                    UPDATE idempotency_keys SET status = 'done', response_code = 201,
                      response_body = '{json.dumps({"id": charges[0]["id"]})}'
                    WHERE key = '{key}' AND status = 'processing';
                """)

    def apply(self) -> None:
        self.service.sql(f"BEGIN; {''.join(self.updates)} COMMIT;")


class Unstuck:
    """Runs `unstuck resume --all`, and then applies its plan."""

    def __init__(self, service: Service, _provider: Provider) -> None:
        self.service = service
        self.plan_id: str | None = None

    def plan(self) -> None:
        result, _ = self.service.run("resume", "--all", "--json")
        require(result.returncode in (0, 1), f"unstuck could not plan: {result.stdout}{result.stderr}")
        self.plan_id = json.loads(result.stdout)["plan"]

    def apply(self) -> None:
        if self.plan_id is None:
            return
        result, _ = self.service.run("resume", "--apply", self.plan_id, *APPLY)
        require(result.returncode in (0, 1), f"unstuck could not apply: {result.stdout}{result.stderr}")


Tool = type[Unstuck] | type[PlainScript]
Change = Callable[[Service, Provider], None]


def no_change(_service: Service, _provider: Provider) -> None:
    pass


def change_charge(**fields: object) -> Change:
    return lambda _service, provider: provider.charges[f"ch_{FIRST_STUCK}"].update(fields)


def share_order_with_paid_payment(service: Service, provider: Provider) -> None:
    service.sql(f"UPDATE payments SET order_id = 'order-1' WHERE id = {FIRST_STUCK}")
    change_charge(order_id="order-1")(service, provider)


def take_lease(service: Service, _provider: Provider) -> None:
    service.sql(
        "UPDATE idempotency_keys SET locked_until = now() + interval '5 minutes' "
        f"WHERE key = 'k-{FIRST_STUCK}'"
    )


refund = change_charge(status="refunded", refunded_amount=AMOUNT)

# The description, what is changed before the lookup, and what is changed between lookup and write.
SITUATIONS: list[tuple[str, Change, Change]] = [
    ("The charge succeeded.", no_change, no_change),
    ("The charge is still pending.", change_charge(status="pending"), no_change),
    ("The charge has another amount.", change_charge(amount=99), no_change),
    ("The charge names another order.", change_charge(order_id="order-2"), no_change),
    ("Another payment has already paid the order.", share_order_with_paid_payment, no_change),
    ("The charge is refunded after the lookup.", no_change, refund),
    ("A worker takes the record after the lookup.", no_change, take_lease),
]


def finish(
    bench: Bench, tool: Tool, count: int, before: Change = no_change, between: Change = no_change
) -> tuple[int, float, int]:
    """Lets a tool finish `count` stuck payments in a new database.

    Returns how many it marked as paid, its seconds and its requests to the provider.
    """
    with Provider() as provider:
        configuration = PROVIDER.format(url=provider.url)
        with Service(bench, recovery_point_schema(), configuration) as service:
            created_at = f"now() - interval '{AGE_MINUTES} minutes'"
            stuck = range(FIRST_STUCK, FIRST_STUCK + count)
            service.sql(insert_payments(1, PAID, created_at))
            service.sql(insert_payments(stuck[0], stuck[-1], created_at, stuck="true"))
            for number in [*range(1, PAID + 1), *stuck]:
                provider.add_charge(number)
            if tool is Unstuck:
                service.install()
            before(service, provider)
            run = tool(service, provider)
            started = time.monotonic()
            run.plan()
            between(service, provider)
            run.apply()
            seconds = time.monotonic() - started
            paid = f"SELECT count(*) FROM payments WHERE status = 'succeeded' AND id >= {FIRST_STUCK}"
            marked = int(service.sql(paid))
        provider.shutdown()
        return marked, seconds, len(provider.requests)


def measure(bench: Bench) -> Figures:
    tools: tuple[Tool, Tool] = (Unstuck, PlainScript)
    situations = []
    for description, before, between in SITUATIONS:
        outcomes = [finish(bench, tool, 1, before, between)[0] for tool in tools]
        situations.append([description, *("marks it as paid" if paid else "leaves it" for paid in outcomes)])

    count = 3 if bench.small else 20
    speed = [f"{count} charges succeeded."]
    for tool in tools:
        marked, seconds, requests = finish(bench, tool, count)
        require(marked == count, f"{tool.__name__} marked {marked} of {count} payments as paid")
        speed.append(f"{seconds:.1f} s, {requests} requests")
    return {"compared": table(["situation", "`unstuck resume`", "the script"], [*situations, speed])}
