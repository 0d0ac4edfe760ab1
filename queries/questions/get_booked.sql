-- For live reconciliation: the payments that match the ids of some charges, and the other payments
-- of their orders.
-- $1 jsonb: the charges, [{"n": 0, "refs": ["ch_1"], "payment": "…", "order": "…"}]; $2 bigint: the row limit.
-- `tie` is the strongest id that links the row to the charge. The values of `placement` are those of
-- `UncapturedOrderState` in crates/payments/src/balance/purchase.rs.
-- roles: payments.succeeded
WITH asked AS (
  SELECT (c.charge ->> 'n')::bigint AS n, c.charge ->> 'payment' AS payment_id, c.charge ->> 'order' AS order_id, c.charge -> 'refs' AS refs
  FROM jsonb_array_elements($1::jsonb) AS c (charge)
),
refs AS (
  SELECT a.n, r.ref FROM asked a CROSS JOIN LATERAL jsonb_array_elements_text(a.refs) AS r (ref)
),
direct AS MATERIALIZED (
  SELECT r.n, p.id_raw, p.order_id_raw, 4 AS strength FROM refs r JOIN payments p ON p.provider_ref_raw = {r.ref as payments.provider_ref}
  UNION ALL
  SELECT a.n, p.id_raw, p.order_id_raw, CASE WHEN p.order_id = a.order_id THEN 3 ELSE 2 END
  FROM asked a JOIN payments p ON p.id_raw = {a.payment_id as payments.id}
  UNION ALL
  SELECT a.n, p.id_raw, p.order_id_raw, 1 FROM asked a JOIN payments p ON p.order_id_raw = {a.order_id as payments.order_id}
  WHERE p.order_id IS NOT NULL
),
hits AS MATERIALIZED (
  SELECT h.n, h.id_raw, max(h.strength) AS strength
  FROM (
    SELECT d.n, d.id_raw, d.strength FROM direct d
-- if payments.order_id, payments.once
    UNION ALL
    SELECT d.n, p.id_raw, 0 FROM direct d JOIN payments p ON p.order_id_raw = d.order_id_raw WHERE d.strength > 1 AND p.order_id IS NOT NULL
-- end
  ) h
  GROUP BY h.n, h.id_raw
),
booked_rows AS MATERIALIZED (
  SELECT p.id, p.order_id, p.status, p.amount, p.created_at, p.changed_at,
  {buyer}
  AS buyer
  FROM payments p WHERE p.id_raw IN (SELECT h.id_raw FROM hits h)
),
-- if orders.paid, payments.order_id
paid_rows AS MATERIALIZED (
  SELECT b.id, b.order_id, b.amount, b.created_at, b.changed_at FROM booked_rows b WHERE b.status = 'succeeded'
),
{order_states}
,
-- end
unserved_rows AS MATERIALIZED (
-- if orders.paid, payments.order_id
  SELECT s.id, min(s.order_state) AS order_state FROM order_states s WHERE s.order_state IN ('unpaid', 'cancelled', 'missing') GROUP BY s.id
-- else
  SELECT NULL::text AS id, NULL::text AS order_state WHERE false
-- end
),
{books}
SELECT h.n AS nth,
  CASE h.strength WHEN 4 THEN 'stored' WHEN 3 THEN 'payment_and_order' WHEN 2 THEN 'payment' WHEN 1 THEN 'order' ELSE 'sibling' END AS tie,
  p.changed_at, k.facts AS books, coalesce(u.order_state, 'served') AS order_state,
  CASE
    WHEN NOT p.is_unfinished THEN 'none'
-- if orders.status, payments.order_id, not distributed
    WHEN EXISTS (
      SELECT 1 FROM orders o
      WHERE o.id_raw = {p.order_id as orders.id} AND
      {is_not_placed}
    ) THEN 'none'
-- end
    WHEN
    {says_hold}
    THEN 'hold_recorded'
-- if orders.paid, payments.order_id, not distributed
    WHEN EXISTS (SELECT 1 FROM orders o WHERE o.id_raw = {p.order_id as orders.id} AND o.is_paid) THEN 'order_placed'
-- end
    ELSE 'none'
  END AS placement,
{compared_columns}
FROM hits h
JOIN payments p ON p.id_raw = h.id_raw
JOIN books k ON k.id = p.id
LEFT JOIN unserved_rows u ON u.id = p.id
ORDER BY h.n, p.created_at_raw, p.id_raw
LIMIT $2::bigint
