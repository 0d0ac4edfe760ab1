-- The newest payments of a period, for the Overview.
-- $1, $2 timestamptz: the period, without its end; $3 bigint: the row limit.
-- roles: payments.created_at
WITH latest AS MATERIALIZED (
  SELECT p.scope, p.key, p.id, p.tenant, p.order_id, p.amount, p.currency, p.created_at, p.status_word, p.is_succeeded
  FROM {payments: created} p
  WHERE p.created_at_raw >= {$1 as payments.created_at} AND p.created_at_raw < {$2 as payments.created_at}
  ORDER BY p.created_at_raw DESC
  LIMIT $3::bigint
),
codes AS MATERIALIZED (
  SELECT l.id, l.tenant, min(o.code) AS code FROM latest l JOIN orders o ON o.id_raw = {l.order_id as orders.id} AND {orders o in l.tenant}
  GROUP BY l.id, l.tenant
)
SELECT l.scope, l.key, coalesce(c.code, l.order_id) AS order_number, l.amount, l.currency, l.created_at,
  left(l.status_word, 100) AS status, l.is_succeeded IS TRUE AS is_paid
FROM latest l
LEFT JOIN codes c ON c.id = l.id AND (c.tenant = l.tenant) IS NOT FALSE
ORDER BY l.created_at DESC, l.key
LIMIT $3::bigint
