-- The rows that send these keys to the provider, as one row for each key. The other columns mean something only where `senders` is 1.
-- $1 text[]: provider keys; $2, $3 timestamptz: the period in which the rows were created.
-- roles: idempotency_keys.provider_key or payments.provider_key
WITH records AS MATERIALIZED (
  SELECT k.provider_key, k.scope, k.key, k.created_at, k.changed_at, k.lease_until
  FROM idempotency_keys k
  WHERE {has idempotency_keys.provider_key} AND k.provider_key = ANY ($1::text[])
    AND k.created_at_raw BETWEEN {$2 as idempotency_keys.created_at} AND {$3 as idempotency_keys.created_at}
),
-- if distributed
operations AS (SELECT DISTINCT r.scope, r.key FROM records r),
{near_rows}
,
-- end
sending AS (
  SELECT r.provider_key, r.scope, r.key, pay.id AS payment_id, pay.tenant, least(r.created_at, pay.created_at) AS began_at,
    greatest(r.created_at, r.changed_at, r.lease_until, pay.changed_at) AS active_until
  FROM records r
  LEFT JOIN LATERAL (SELECT p.id, p.tenant, p.created_at, p.changed_at FROM near_payments p WHERE {payments p of r.scope, r.key} OFFSET 0) pay ON true
  UNION ALL
  SELECT p.provider_key, p.scope, p.key, p.id, p.tenant, p.created_at, greatest(p.created_at, p.changed_at, p.lease_until)
  FROM payments p
  WHERE {has payments.provider_key} AND p.provider_key = ANY ($1::text[])
    AND p.created_at_raw BETWEEN {$2 as payments.created_at} AND {$3 as payments.created_at}
)
SELECT s.provider_key, count(DISTINCT ROW(s.scope, s.key, s.payment_id, s.tenant)) AS senders, min(s.payment_id) AS payment_id,
  min(s.began_at) AS began_at, coalesce(max(s.active_until) FILTER (WHERE isfinite(s.active_until)), min(s.began_at)) AS active_until
FROM sending s
GROUP BY s.provider_key
ORDER BY s.provider_key
LIMIT 1000
