-- Which payments carry an id of these charges, or are of their orders: our side of the sweep.
-- $1 jsonb: the charges, [{"n": 0, "refs": ["ch_1"], "payment": "…", "order": "…"}]; $2 bigint: how many at most. Since: 7.
-- roles: payments.succeeded
WITH asked AS (
  SELECT (c.charge ->> 'n')::bigint AS n, c.charge ->> 'payment' AS payment_id, c.charge ->> 'order' AS order_id, c.charge -> 'refs' AS refs
  FROM jsonb_array_elements($1::jsonb) AS c (charge)
),
refs AS (
  SELECT a.n, r.ref FROM asked a CROSS JOIN LATERAL jsonb_array_elements_text(a.refs) AS r (ref)
),
hits AS (
  SELECT r.n, p.id_raw FROM refs r JOIN payments p ON p.provider_ref_raw = {r.ref as payments.provider_ref}
  UNION
  SELECT a.n, p.id_raw FROM asked a JOIN payments p ON p.id_raw = {a.payment_id as payments.id}
  UNION
  SELECT a.n, p.id_raw FROM asked a JOIN payments p ON p.order_id_raw = {a.order_id as payments.order_id}
),
hit_orders AS MATERIALIZED (
  SELECT DISTINCT p.order_id_raw FROM hits h JOIN payments p ON p.id_raw = h.id_raw WHERE p.order_id IS NOT NULL
),
twins AS (
  SELECT q.order_id FROM payments q
  WHERE q.order_id_raw IN (SELECT o.order_id_raw FROM hit_orders o) AND q.status IN ('succeeded', 'refunded')
  GROUP BY q.order_id HAVING count(*) > 1
)
SELECT h.n AS nth, p.scope, p.key, p.id AS payment_id, p.order_id, p.provider_ref,
  p.status IN ('succeeded', 'refunded') AS is_paid,
  (p.order_id IN (SELECT t.order_id FROM twins t)) IS TRUE AS has_twin
FROM hits h
JOIN payments p ON p.id_raw = h.id_raw
ORDER BY h.n, p.created_at_raw, p.id_raw
LIMIT $2::bigint
