-- Calls to each provider: their number, how many got no response, their latency, and the number of
-- payments with unknown outcome.
-- $1 timestamptz: calls sent since then.
-- `errors` counts 5xx responses and broken connections. `p95_ms` covers finished calls only.
-- `unknown` counts the payments that are in that state now, whenever they were sent.
-- The range has two bounds, so that a cached plan assumes a short range and uses the index.
-- roles: provider_calls
WITH calls AS (
  SELECT
    c.provider,
    count(*) AS calls,
    count(*) FILTER (WHERE c.is_timed_out) AS timeouts,
    count(*) FILTER (WHERE c.is_failed) AS errors,
    floor(percentile_cont(0.95) WITHIN GROUP (ORDER BY extract(epoch FROM c.finished_at - c.at)::double precision * 1000))::bigint AS p95_ms
  FROM provider_calls c
  WHERE c.at_raw >= {$1 as provider_calls.at} AND c.at_raw < {$1 as provider_calls.at} + interval '1 year'
  GROUP BY c.provider
),
open_payments AS (
  SELECT p.provider, count(*) AS unknown
  FROM {payments: open} p
  WHERE p.is_unknown
  GROUP BY p.provider
)
SELECT
  coalesce(c.provider, o.provider, '-') AS provider,
  coalesce(c.calls, 0) AS calls,
  coalesce(c.timeouts, 0) AS timeouts,
  coalesce(c.errors, 0) AS errors,
  c.p95_ms,
  coalesce(o.unknown, 0) AS unknown
FROM calls c
FULL JOIN open_payments o ON o.provider = c.provider
ORDER BY provider
LIMIT 100
