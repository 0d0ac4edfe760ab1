"""The payment service that the benchmarks run on: the two tables of examples/c_recovery_point."""

import os
import platform
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from urllib.parse import urlsplit

EXAMPLE = Path(__file__).parent.parent / "examples/c_recovery_point/unstuck.toml"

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


def insert_payments(first, last, created_at, stuck="false"):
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


def psql(address, sql):
    command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", address]
    result = subprocess.run(command, input=sql, text=True, capture_output=True)
    if result.returncode != 0:
        sys.exit(f"psql failed: {result.stderr}")
    return result.stdout.strip()


def add_arguments(parser):
    parser.add_argument("binary", type=Path, help="the unstuck binary to measure")
    parser.add_argument(
        "server",
        help="a superuser's postgres:// address on a temporary server with trust authentication",
    )


class Service:
    """A new database, a database user that may read it, and a configuration. All are removed on exit."""

    def __init__(self, binary, server, extra_configuration=""):
        self.binary = str(binary.resolve())
        self.server = server
        self.name = f"unstuck_bench_{os.getpid()}"
        parts = urlsplit(server)._replace(path=f"/{self.name}")
        host = parts.netloc.rpartition("@")[2]
        self.owner_address = parts.geturl()
        self.user_address = parts._replace(netloc=f"{self.name}@{host}").geturl()
        example = EXAMPLE.read_text()
        mapping = example[example.index("[schemas.") :]
        self.configuration = ENVIRONMENT + extra_configuration + mapping

    def __enter__(self):
        self.folder = tempfile.TemporaryDirectory()
        Path(self.folder.name, "unstuck.toml").write_text(self.configuration)
        psql(self.server, f"CREATE DATABASE {self.name}; CREATE ROLE {self.name} LOGIN;")
        self.sql(f"{TABLES} GRANT SELECT ON idempotency_keys, payments TO {self.name};")
        self.variables = {
            "HOME": self.folder.name,
            "LANG": "C.UTF-8",
            "TERM": "xterm-256color",
            "UNSTUCK_DATABASE_URL": self.user_address,
            "UNSTUCK_INSTALL_DATABASE_URL": self.owner_address,
            "UNSTUCK_OPERATOR": "benchmark",
            "UNSTUCK_PROVIDER_KEY": "benchmark",
        }
        return self

    def __exit__(self, *_):
        psql(self.server, f"DROP DATABASE {self.name} WITH (FORCE); DROP ROLE {self.name};")
        self.folder.cleanup()

    def sql(self, sql):
        return psql(self.owner_address, sql)

    def run(self, *arguments):
        """Runs unstuck, and returns the finished process and the seconds that it took."""
        started = time.monotonic()
        result = subprocess.run(
            [self.binary, *arguments],
            cwd=self.folder.name,
            env=self.variables,
            stdin=subprocess.DEVNULL,
            text=True,
            capture_output=True,
        )
        return result, time.monotonic() - started

    def describe_machine(self):
        version = self.run("--version")[0].stdout.strip()
        processor = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
        return (
            f"{version}, PostgreSQL {self.sql('SHOW server_version').split()[0]}, "
            f"{os.cpu_count()} cores of {processor[1] if processor else platform.machine()}, "
            f"load average {os.getloadavg()[0]:.1f}"
        )


def print_table(header, rows):
    print(f"\n| {' | '.join(header)} |\n|{'---|' * len(header)}")
    for row in rows:
        print(f"| {' | '.join(row)} |", flush=True)
