"""What the benchmarks share: a database with a configuration, and the tables of examples/recovery-point."""

import json
import re
import subprocess
import tempfile
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

# Markdown, by the name of the markers between which it stands in the manual or the README.
Figures = dict[str, str]

ROOT = Path(__file__).resolve().parent.parent
EXAMPLE = ROOT / "examples/recovery-point/unstuck.toml"
# Only the mocks see this key. With a test key, unstuck would keep to the lower rate limit of Stripe's test mode.
KEY = "rk_live_benchmark"
APPLY = ("--act", "--reason", "The provider confirms the charges", "--ticket", "BENCH-1")

TABLES = """
CREATE TABLE idempotency_keys (
  scope text NOT NULL, key text NOT NULL, fingerprint text NOT NULL, status text NOT NULL,
  recovery_point text NOT NULL, locked_until timestamptz NOT NULL, provider_ref text,
  response_code integer, response_body jsonb, created_at timestamptz NOT NULL,
  PRIMARY KEY (scope, key)
);
CREATE TABLE payments (
  id bigint PRIMARY KEY, scope text NOT NULL, idempotency_key text NOT NULL, order_id text NOT NULL,
  amount bigint NOT NULL, currency text NOT NULL, status text NOT NULL, provider_ref text,
  created_at timestamptz NOT NULL
);
"""

ENVIRONMENT = """
[environments.staging]
kind = "staging"
schema = "service"

[policy.rules]
retention = "24h"
retry_window = "15m"
"""

AMOUNT = 1250


@dataclass(frozen=True)
class Bench:
    binary: str
    server: str  # The superuser's address on a temporary server.
    small: bool


@dataclass(frozen=True)
class Schema:
    tables: str
    configuration: str


def recovery_point_schema() -> Schema:
    example = EXAMPLE.read_text()
    return Schema(TABLES, ENVIRONMENT + example[example.index("[schemas.") :])


def insert_payments(first: int | str, last: int | str, created_at: str, stuck: str = "false") -> str:
    """Returns SQL that inserts the payments numbered `first` to `last`, with their records.

    All arguments are SQL expressions. `created_at` and `stuck` may use the payment's number `n`.
    """
    return f"""
    WITH new AS (
      SELECT n, {created_at} AS at, {stuck} AS stuck FROM generate_series({first}, {last}) n
    ), records AS (
      INSERT INTO idempotency_keys
      SELECT 'shop', 'k-' || n, md5(n::text),
             CASE WHEN stuck THEN 'processing' ELSE 'done' END,
             CASE WHEN stuck THEN 'provider_called' ELSE 'done' END,
             at + interval '30 seconds',
             CASE WHEN NOT stuck THEN 'ch_' || n END,
             CASE WHEN NOT stuck THEN 201 END,
             CASE WHEN NOT stuck THEN jsonb_build_object('id', 'ch_' || n) END,
             at
      FROM new
    )
    INSERT INTO payments
    SELECT n, 'shop', 'k-' || n, 'order-' || n, {AMOUNT}, 'EUR',
           CASE WHEN stuck THEN 'pending' ELSE 'succeeded' END,
           CASE WHEN NOT stuck THEN 'ch_' || n END,
           at
    FROM new
    """


def require(condition: bool, problem: str) -> None:
    """Ends a benchmark whose work went wrong, because its time would mean nothing."""
    if not condition:
        raise RuntimeError(problem[:2000])


def psql(address: str, sql: str) -> str:
    command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", address]
    result = subprocess.run(command, input=sql, text=True, capture_output=True)
    require(result.returncode == 0, f"psql failed: {result.stderr}")
    return result.stdout.strip()


def peak_memory_mib(pid: int) -> float:
    return int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) / 1024


@dataclass(frozen=True)
class MeasuredRun:
    code: int
    output: str
    seconds: float
    memory_mib: float


def run_measured(command: Sequence[str], folder: str, variables: dict[str, str]) -> MeasuredRun:
    memory = 0.0
    started = time.monotonic()
    with tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(command, cwd=folder, env=variables, stdout=output)
        # The peak that wait4 reports would include the memory of this Python process from before the exec.
        while process.poll() is None:
            with suppress(IndexError):  # The process has just ended.
                memory = peak_memory_mib(process.pid)
            time.sleep(0.005)
        seconds = time.monotonic() - started
        output.seek(0)
        return MeasuredRun(process.returncode, output.read(), seconds, memory)


class Service:
    """A new database, a database user that may read it, and a configuration. All are removed on exit.

    With `port`, unstuck connects through that port instead of the server's own.
    """

    name = "unstuck_bench"

    def __init__(self, bench: Bench, schema: Schema, providers: str = "", port: int | None = None) -> None:
        self.bench = bench
        self.schema = schema
        self.providers = providers
        self.owner_address = self.address("postgres")
        self.user_address = self.address(self.name, port)

    def address(self, user: str, port: int | None = None) -> str:
        port = port or urlsplit(self.bench.server).port
        return f"postgres://{user}@127.0.0.1:{port}/{self.name}?sslmode=disable"

    def __enter__(self) -> "Service":
        self.folder = tempfile.TemporaryDirectory()
        Path(self.folder.name, "unstuck.toml").write_text(self.schema.configuration + self.providers)
        psql(self.bench.server, f"CREATE DATABASE {self.name}; CREATE ROLE {self.name} LOGIN;")
        self.sql(f"{self.schema.tables} GRANT SELECT ON ALL TABLES IN SCHEMA public TO {self.name};")
        self.variables = {
            "HOME": self.folder.name,
            "LANG": "C.UTF-8",
            "TERM": "xterm-256color",
            "UNSTUCK_DATABASE_URL": self.user_address,
            "UNSTUCK_INSTALL_DATABASE_URL": self.owner_address,
            "UNSTUCK_OPERATOR": "benchmark",
            "UNSTUCK_PROVIDER_KEY": KEY,
        }
        return self

    def __exit__(self, *_: object) -> None:
        roles = f"{self.name}, {self.name}_approver"
        psql(self.bench.server, f"DROP DATABASE {self.name} WITH (FORCE); DROP ROLE IF EXISTS {roles};")
        self.folder.cleanup()

    def sql(self, sql: str) -> str:
        return psql(self.owner_address, sql)

    def run(self, *arguments: str) -> tuple["subprocess.CompletedProcess[str]", float]:
        """Runs unstuck, and returns the finished process and the seconds that it took."""
        started = time.monotonic()
        result = subprocess.run(
            [self.bench.binary, *arguments],
            cwd=self.folder.name,
            env=self.variables,
            stdin=subprocess.DEVNULL,
            text=True,
            capture_output=True,
        )
        return result, time.monotonic() - started

    def measure(self, *arguments: str) -> MeasuredRun:
        return run_measured([self.bench.binary, *arguments], self.folder.name, self.variables)

    def run_json(self, *arguments: str) -> Any:
        result, _ = self.run(*arguments, "--json")
        require(result.stdout.startswith("{"), f"unstuck {arguments[0]} failed: {result.stdout}{result.stderr}")
        return json.loads(result.stdout)

    def install(self, kind: str = "staging") -> None:
        """Installs schema unstuck, makes the database user an operator, and adds an approver."""
        result, _ = self.run("install", "--apply", "--kind", kind, "--environment", kind)
        roles = re.findall(r"GRANT unstuck_operator(\w*)", result.stdout)
        require(bool(roles), f"unstuck install failed: {result.stdout}{result.stderr}")
        self.sql(f"""
            GRANT unstuck_operator{roles[0]} TO {self.name};
            CREATE ROLE {self.name}_approver LOGIN IN ROLE unstuck_approver{roles[0]}
        """)

    @contextmanager
    def as_approver(self) -> Iterator[None]:
        """Runs commands as another person, with a database user and a state folder of her own."""
        operator = self.variables
        self.variables = operator | {
            "HOME": tempfile.mkdtemp(dir=self.folder.name),
            "UNSTUCK_DATABASE_URL": self.address(f"{self.name}_approver", urlsplit(self.user_address).port),
            "UNSTUCK_OPERATOR": "approver",
        }
        try:
            yield
        finally:
            self.variables = operator

    def forget_state(self) -> None:
        """Makes the next command start without the state that earlier ones saved."""
        self.variables["HOME"] = tempfile.mkdtemp(dir=self.folder.name)


def table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [f"| {' | '.join(cells)} |" for cells in (header, *rows)]
    lines.insert(1, "|" + "---|" * len(header))
    return "\n".join(lines)
