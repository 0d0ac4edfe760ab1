-- The number of payments that were created in each minute of a period, and how many of them were paid or have failed, for the Overview's chart.
-- $1, $2 timestamptz: the period, without its end; $3 bigint: the most payments to count.
-- roles: payments.created_at
SELECT to_timestamp(floor(extract(epoch FROM made.created_at)::float8 / 60) * 60) AS minute, count(*) AS payments,
  count(*) FILTER (WHERE made.status IN ('succeeded', 'refunded')) AS paid, count(*) FILTER (WHERE made.status = 'failed') AS failed
FROM (
  SELECT p.created_at, p.status FROM {payments: created} p
  WHERE p.created_at_raw >= {$1 as payments.created_at} AND p.created_at_raw < {$2 as payments.created_at}
  LIMIT $3::bigint
) made
GROUP BY 1
ORDER BY minute
LIMIT 200
