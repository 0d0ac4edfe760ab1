-- How an operation's payment and the other paid payments of its order compare with the order's total. It is NULL without a total.
-- `completes` says that they add up to it exactly, and `refs` has the charges of the others.
-- $1 unstuck.target.
-- roles: orders.total, payments.once, not distributed
WITH its AS MATERIALIZED (
  SELECT ($1).currency AS currency, ($1).amount AS amount
),
price AS MATERIALIZED (
  SELECT {total of o in i.currency} AS total FROM its i JOIN orders o ON o.id_raw = {($1).order_id as orders.id} LIMIT 1
),
others AS MATERIALIZED (
  SELECT p.provider_ref, CASE WHEN upper(p.currency) = ($1).currency THEN p.amount END AS amount
  FROM payments p
  WHERE p.order_id_raw = {($1).order_id as payments.order_id} AND p.id IS DISTINCT FROM ($1).payment_id AND p.status = 'succeeded'
)
SELECT jsonb_build_object('total', c.total, 'paid', i.amount + s.amount, 'refs', s.refs,
  'completes', s.are_known AND i.amount > 0 AND i.amount + s.amount = c.total)
FROM its i, price c, (
  SELECT coalesce(sum(x.amount), 0) AS amount, bool_and(x.amount IS NOT NULL) AS are_known, jsonb_agg(x.provider_ref) AS refs FROM others x
) s
WHERE c.total IS NOT NULL
