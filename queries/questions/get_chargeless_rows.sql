-- The newest payments that were left open without a provider id, oldest first, each with its place among the finished ones.
-- Live reconciliation finds the failed calls among them. The columns are those of `ChargelessRow` in crates/reconcile/src/failed_calls.rs.
-- $1 bigint: the limit of these rows, and of the finished payments that are counted. $2 bigint, $3 jsonb: as in get_unknown.
-- Without a result of live reconciliation in $3, every open payment counts as unpaid.
-- roles: payments.unfinished
WITH open_rows AS MATERIALIZED (
  SELECT p.id, p.order_id, p.created_at, p.created_at_raw < {$2 seconds before payments.created_at} AS is_overdue,
    left(coalesce(
-- if idempotency_keys.last_error, payments.record
      (SELECT min(nullif(btrim(k.last_error), ''))
  -- if distributed
      FROM (SELECT u.* FROM idempotency_keys u WHERE u.last_error <> '' OFFSET 0) k
  -- else
      FROM idempotency_keys k
  -- end
      WHERE p.has_record AND {idempotency_keys k of p.scope, p.key}),
-- end
      p.failure_reason), 200) AS error,
    CASE WHEN (SELECT $3::jsonb -> 'methods') IS NULL THEN 'abandoned' ELSE
    {set_aside}
    END AS reason
  FROM {payments: open} p
  WHERE p.is_unfinished AND p.provider_ref IS NULL AND isfinite(p.created_at) AND (
    {says_hold}
  ) IS NOT TRUE
  ORDER BY p.created_at_raw DESC
  LIMIT $1::bigint
),
finished_rows AS MATERIALIZED (
  SELECT p.id, p.order_id, p.created_at,
    (p.status = 'failed' AND p.provider_ref IS NULL AND p.changed_at > p.created_at + interval '1 second' * $2::bigint) IS TRUE AS was_left_open
  FROM payments p
  -- The first condition is decided before the scan, so a shop without such rows pays nothing for it.
  WHERE (SELECT count(*) FROM open_rows o WHERE o.is_overdue AND o.reason IN ('abandoned', 'failed_call', 'unproven', 'unusually_unproven')) > 0
    AND (p.is_succeeded OR p.is_refunded OR p.is_failed) AND p.is_unfinished IS NOT TRUE AND isfinite(p.created_at)
  ORDER BY p.created_at_raw DESC
  LIMIT $1::bigint
),
-- Both kinds of rows were read completely since this time.
complete AS MATERIALIZED (
  SELECT greatest('-infinity'::timestamptz,
    (SELECT min(o.created_at) FROM open_rows o HAVING count(*) = $1::bigint),
    (SELECT min(f.created_at) FROM finished_rows f HAVING count(*) = $1::bigint)) AS since
),
placed AS (
  SELECT r.id, r.order_id, r.created_at, r.standing, r.error,
    count(*) FILTER (WHERE r.standing IS NULL) OVER (ORDER BY r.created_at) AS finished_before,
    count(*) FILTER (WHERE r.standing IS NULL) OVER () AS finished
  FROM (
    SELECT o.id, o.order_id, o.created_at, o.error,
      CASE WHEN o.reason IS NULL THEN 'at_risk' WHEN o.reason = 'not_compared' THEN 'past' WHEN o.is_overdue THEN 'unpaid' ELSE 'young' END AS standing
    FROM open_rows o
    WHERE o.reason IS NULL OR o.reason NOT IN ('processing', 'offline', 'acknowledged')
    UNION ALL
    SELECT f.id, f.order_id, f.created_at, NULL, CASE WHEN f.was_left_open THEN 'past' END
    FROM finished_rows f
    WHERE f.created_at >= (SELECT c.since FROM complete c)
  ) r
)
SELECT r.id AS payment_id, r.order_id, r.created_at, r.standing, r.error,
  CASE WHEN r.created_at >= (SELECT c.since FROM complete c) THEN r.finished_before END AS finished_before, r.finished
FROM placed r
WHERE r.standing IS NOT NULL
ORDER BY r.created_at, r.id
LIMIT 2 * $1::bigint
