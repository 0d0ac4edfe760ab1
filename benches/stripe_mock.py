"""The parts of Stripe's API that the benchmarks read, on the loopback interface. Every sale has succeeded."""

import json
import math
import re
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

from service import AMOUNT

Json = dict[str, Any]

RESPONSE_SECONDS = 0.15
LARGEST_PAGE = 100


@dataclass(frozen=True)
class Sales:
    """Sales with the numbers 0 to `count` - 1, at a steady rate from the Unix time `start`."""

    start: int
    per_second: int | Fraction
    count: int

    def created(self, number: int) -> int:
        return self.start + number // self.per_second

    def first_at(self, moment: int) -> int:
        """Returns the number of the first sale at or after `moment`, or `count` if there is none."""
        return min(max(0, math.ceil((moment - self.start) * self.per_second)), self.count)

    def shared_fields(self, number: int) -> Json:
        return {
            "status": "succeeded",
            "amount": AMOUNT,
            "currency": "eur",
            "created": self.created(number),
            "livemode": True,
            "metadata": {"payment_id": f"payment-{number}", "order_id": f"order-{number}"},
        }

    def charge(self, number: int) -> Json:
        return self.shared_fields(number) | {
            "object": "charge",
            "id": f"ch_{number}",
            "payment_intent": f"pi_{number}",
            "captured": True,
            "disputed": False,
            "refunded": False,
            "amount_captured": AMOUNT,
            "amount_refunded": 0,
            "refunds": {"object": "list", "has_more": False, "data": []},
        }

    def intent(self, number: int) -> Json:
        return self.shared_fields(number) | {
            "object": "payment_intent",
            "id": f"pi_{number}",
            "amount_received": AMOUNT,
            "latest_charge": f"ch_{number}",
        }

    def expanded_intent(self, number: int) -> Json:
        return self.intent(number) | {"latest_charge": self.charge(number)}

    def event(self, number: int) -> Json:
        return {
            "object": "event",
            "id": f"evt_{number}",
            "type": "payment_intent.succeeded",
            "created": self.created(number),
            "livemode": True,
            "pending_webhooks": 0,
            "data": {"object": self.intent(number)},
        }


def number_of(identifier: str) -> int:
    return int(identifier.rpartition("_")[2])


class StripeMock(ThreadingHTTPServer):
    request_queue_size = 128
    response_seconds = RESPONSE_SECONDS

    def __init__(self, sales: Sales) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.sales = sales
        self.requests: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def respond_to(self, path: str, query: dict[str, str]) -> tuple[int, Json]:
        collection, _, item = path.removeprefix("/v1/").replace("checkout/", "checkout_").partition("/")
        expands = any(name.startswith("expand") for name in query)
        renderers: dict[str, Callable[[int], Json]] = {
            "payment_intents": self.sales.expanded_intent if expands else self.sales.intent,
            "charges": self.sales.charge,
            "events": self.sales.event,
        }
        render = renderers.get(collection)
        if collection == "events" and query.get("types[]", "payment_intent.succeeded") != "payment_intent.succeeded":
            render = None
        if not item:
            # There are no refunds, disputes, sessions, invoices or payouts.
            numbers, more = self.list_page(query) if render else (range(0), False)
            data = [render(number) for number in numbers] if render else []
            return 200, {"object": "list", "url": path, "has_more": more, "data": data}
        if render and item == "search":
            clauses = re.findall(r'metadata\["(payment|order)_id"\]:"\1-(\d+)"', query["query"])
            found = {int(number) for _, number in clauses if int(number) < self.sales.count}
            data = [render(number) for number in sorted(found)]
            return 200, {"object": "search_result", "has_more": False, "next_page": None, "data": data}
        if render and re.fullmatch(r"[a-z]+_\d+", item) and number_of(item) < self.sales.count:
            return 200, render(number_of(item))
        return 404, {"error": {"code": "resource_missing", "message": f"No such object: {item}"}}

    def list_page(self, query: dict[str, str]) -> tuple[range, bool]:
        """Returns the sales of one page, newest first, and whether more follow."""
        first = self.sales.first_at(int(query.get("created[gte]", 0)))
        end = self.sales.count
        if "created[lte]" in query:
            end = self.sales.first_at(int(query["created[lte]"]) + 1)
        if "starting_after" in query:
            end = min(end, number_of(query["starting_after"]))
        size = min(int(query.get("limit", 10)), LARGEST_PAGE)
        remaining = range(first, end)[::-1]
        return remaining[:size], len(remaining) > size


class Handler(BaseHTTPRequestHandler):
    server: StripeMock
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        due = time.monotonic() + self.server.response_seconds
        self.server.requests.append(self.path)
        url = urlsplit(self.path)
        status, document = self.server.respond_to(url.path, dict(parse_qsl(url.query)))
        body = json.dumps(document).encode()
        time.sleep(max(0, due - time.monotonic()))
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def handle(self) -> None:
        with suppress(ConnectionError):  # The client no longer needed this page.
            super().handle()

    def log_message(self, format: str, *arguments: object) -> None:
        pass
