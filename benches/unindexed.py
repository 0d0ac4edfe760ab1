"""Compares unstuck with the five statements that an engineer would type, on tables with only the service's indexes."""

import statistics
import time

import cost
from service import Bench, Figures, Service, insert_payments, recovery_point_schema, require, table

RUNS = 5

OWN_INDEXES = """
ALTER TABLE payments ADD UNIQUE (scope, idempotency_key);
CREATE INDEX ON payments (order_id);
"""

# Like unstuck, they leave the other cores to the service.
BY_HAND = """
SET max_parallel_workers_per_gather = 0; SET jit = off;
SELECT * FROM payments WHERE order_id = 'order-77';
SELECT status, count(*), sum(amount) FROM payments WHERE status NOT IN ('succeeded', 'failed') GROUP BY 1;
SELECT k.key, k.recovery_point, p.order_id, p.amount FROM idempotency_keys k
  JOIN payments p ON (p.scope, p.idempotency_key) = (k.scope, k.key)
  WHERE k.status = 'processing' AND k.locked_until < now() ORDER BY k.created_at;
SELECT date_trunc('minute', created_at), status, count(*) FROM payments
  WHERE created_at > now() - interval '1 hour' GROUP BY 1, 2;
SELECT order_id FROM payments WHERE status = 'succeeded' AND created_at > now() - interval '1 day'
  GROUP BY 1 HAVING count(*) > 1;
"""


def fill(service: Service, payments: int) -> None:
    """Spreads the payments over a year. The newest are stuck."""
    created_at = f"now() - interval '10 minutes' - ({payments} - n) * interval '{365 * 86_400 / payments} seconds'"
    service.sql(insert_payments(1, payments, created_at, stuck=f"n > {payments - cost.STUCK}"))
    service.sql(f"{OWN_INDEXES} VACUUM ANALYZE; CHECKPOINT")


def time_statements(service: Service) -> float:
    started = time.monotonic()
    service.sql(BY_HAND)
    return time.monotonic() - started


def time_check(service: Service) -> float:
    result, seconds = service.run("check")
    require(f"stuck={cost.STUCK}" in result.stdout and "NOT KNOWN" not in result.stdout, result.stdout)
    return seconds


def measure(bench: Bench) -> Figures:
    payments, seconds = (100_000, 4) if bench.small else (1_000_000, 120)
    with Service(bench, recovery_point_schema()) as service:
        fill(service, payments)
        with cost.traffic(service):
            time_check(service)
            turns = [(time_statements(service), time_check(service)) for _ in range(RUNS)]
            console = cost.watch_console(service, seconds)
    if console.first_count is None:
        raise RuntimeError("the console did not show the count")
    by_hand, check = (statistics.median(times) for times in zip(*turns))
    times = {"the five statements": by_hand, "the console's first counts": console.first_count, "`check`": check}
    rows = [[name, f"{took:.2f} s", f"{took / by_hand:.1f}"] for name, took in times.items()]
    return {
        "unindexed": f"{table([f'on {payments:,} payments', 'time', 'ratio'], rows)}\n\n"
        f"In its first {seconds} s, the console takes {console.database_cpu / seconds:.1%} of one database core, "
        f"and {console.memory_mib:.0f} MiB."
    }
