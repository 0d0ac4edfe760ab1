-- Which payments carry an id of these charges, or are of their orders: our side of the sweep.
-- $1 jsonb: the charges, [{"n": 0, "refs": ["ch_1"], "payment": "…", "order": "…"}]; $2 bigint: how many at most. Since: 7.
WITH asked AS (
  SELECT (c.charge ->> 'n')::bigint AS n, c.charge ->> 'payment' AS payment_id, c.charge ->> 'order' AS order_id, c.charge -> 'refs' AS refs
  FROM jsonb_array_elements($1::jsonb) AS c (charge)
),
hits AS (
  SELECT a.n, p.id FROM asked a CROSS JOIN LATERAL jsonb_array_elements(a.refs) AS r (ref) JOIN payments p ON p.provider_ref = r.ref #>> '{}'
  UNION
  SELECT a.n, p.id FROM asked a JOIN payments p ON p.id = a.payment_id
  UNION
  SELECT a.n, p.id FROM asked a JOIN payments p ON p.order_id = a.order_id
),
twins AS (
  SELECT q.order_id FROM payments q
  WHERE q.order_id IN (SELECT p.order_id FROM hits h JOIN payments p ON p.id = h.id) AND q.status IN ('succeeded', 'refunded')
  GROUP BY q.order_id HAVING count(*) > 1
)
SELECT h.n AS nth, p.scope, p.key, p.id AS payment_id, p.order_id, p.provider_ref, p.status IN ('succeeded', 'refunded') AS is_paid,
  (p.order_id IN (SELECT t.order_id FROM twins t)) IS TRUE AS has_twin
FROM hits h
JOIN payments p ON p.id = h.id
ORDER BY h.n, p.created_at, p.id
LIMIT $2::bigint
