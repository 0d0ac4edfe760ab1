"""A TCP proxy on the loopback interface that makes a local server look distant."""

import queue
import socket
import socketserver
import threading
import time
from collections.abc import Callable
from contextlib import suppress


class DelayProxy(socketserver.ThreadingTCPServer):
    """Holds all data back for half of `round_trip_ms` in each direction. It does not limit the bandwidth.

    `round_trips` counts, over all connections, how often a client began to send after it had received data.
    """

    daemon_threads = True

    def __init__(self, server_port: int, round_trip_ms: int) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        self.port = self.server_address[1]
        self.server_port = server_port
        self.one_way_seconds = round_trip_ms / 2000
        self.round_trips = 0
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Connection(socketserver.BaseRequestHandler):
    server: DelayProxy

    def handle(self) -> None:
        self.client_is_waiting = False
        with socket.create_connection(("127.0.0.1", self.server.server_port)) as database:
            for end in (self.request, database):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threads = [
                *self.forward(self.request, database, self.count_request),
                *self.forward(database, self.request, self.note_response),
            ]
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()

    def count_request(self) -> None:
        with self.server.lock:
            self.server.round_trips += not self.client_is_waiting
            self.client_is_waiting = True

    def note_response(self) -> None:
        with self.server.lock:
            self.client_is_waiting = False

    def forward(
        self, source: socket.socket, target: socket.socket, before_delivery: Callable[[], None]
    ) -> list[threading.Thread]:
        """Returns the threads of one direction. They are separate so that the delays of packets overlap."""
        in_flight: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def receive() -> None:
            with suppress(OSError):
                while data := source.recv(1 << 16):
                    in_flight.put((time.monotonic() + self.server.one_way_seconds, data))
            in_flight.put((0, b""))

        def deliver() -> None:
            with suppress(OSError):
                while (packet := in_flight.get())[1]:
                    due, data = packet
                    time.sleep(max(0, due - time.monotonic()))
                    before_delivery()
                    target.sendall(data)
                target.shutdown(socket.SHUT_WR)

        return [threading.Thread(target=work, daemon=True) for work in (receive, deliver)]
