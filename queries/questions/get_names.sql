-- What people call each of these payments: the number of its order, its customer, and its status in the team's own word.
-- $1 jsonb: the payments, [{"n": 0, "payment": "…", "order": "…"}].
-- An id that several tenants use gets no name.
WITH asked AS MATERIALIZED (
  SELECT (c.one ->> 'n')::bigint AS n, c.one ->> 'payment' AS payment, c.one ->> 'order' AS order_id
  FROM jsonb_array_elements($1::jsonb) AS c (one)
),
own AS MATERIALIZED (
  SELECT a.n, min(nullif(p.email, '')) AS email, min(p.customer_id) AS customer_id, min(p.status_word) AS status
  FROM asked a JOIN payments p ON p.id_raw = {a.payment as payments.id}
  GROUP BY a.n HAVING (min(p.tenant) <> max(p.tenant)) IS NOT TRUE
),
of_order AS MATERIALIZED (
  SELECT a.n, min(o.code) AS code, min(nullif(o.email, '')) AS email
  FROM asked a JOIN orders o ON o.id_raw = {a.order_id as orders.id}
  GROUP BY a.n HAVING (min(o.tenant) <> max(o.tenant)) IS NOT TRUE
)
SELECT a.n AS nth, o.code AS order_code, coalesce(w.email, o.email) AS email, w.customer_id, w.status
FROM asked a
LEFT JOIN own w ON w.n = a.n
LEFT JOIN of_order o ON o.n = a.n
ORDER BY a.n
