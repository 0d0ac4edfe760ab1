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
  SELECT r.n, p.id FROM refs r JOIN payments p ON p.provider_ref = {r.ref as payments.provider_ref}
  UNION
  SELECT a.n, p.id FROM asked a JOIN payments p ON p.id = {a.payment_id as payments.id}
  UNION
  SELECT a.n, p.id FROM asked a JOIN payments p ON p.order_id = {a.order_id as payments.order_id}
),
twins AS (
  SELECT q.order_id FROM payments q
  WHERE q.order_id IN (SELECT p.order_id FROM hits h JOIN payments p ON p.id = h.id) AND q.status IN ('succeeded', 'refunded')
  GROUP BY q.order_id HAVING count(*) > 1
)
SELECT h.n AS nth, p.scope, p.key::text AS key, p.id::text AS payment_id, p.order_id::text AS order_id, p.provider_ref::text AS provider_ref,
  p.status IN ('succeeded', 'refunded') AS is_paid,
  (p.order_id IN (SELECT t.order_id FROM twins t)) IS TRUE AS has_twin
FROM hits h
JOIN payments p ON p.id = h.id
ORDER BY h.n, p.created_at_raw, p.id
LIMIT $2::bigint
