-- For the unstuck.target $1: `order_parts` compares its payment and the other paid payments of its order with the order's total.
-- It has no row without a total. `completes` says that they add up to it exactly, and `refs` has the charges of the others.
its AS MATERIALIZED (
  SELECT ($1).currency AS currency, ($1).amount AS amount
),
price AS MATERIALIZED (
  SELECT {total of o in i.currency} AS total
  FROM its i JOIN orders o ON o.id_raw = {($1).order_id as orders.id} AND {orders o in ($1).tenant}
  LIMIT 1
),
others AS MATERIALIZED (
  SELECT p.provider_ref, CASE WHEN upper(p.currency) = ($1).currency THEN p.amount END AS amount
  FROM payments p
  WHERE p.order_id_raw = {($1).order_id as payments.order_id} AND {payments p ordered in ($1).tenant}
    AND p.id IS DISTINCT FROM ($1).payment_id AND p.status = 'succeeded'
),
order_parts AS MATERIALIZED (
  SELECT c.total, i.amount + s.amount AS paid, s.refs, s.are_known AND i.amount > 0 AND i.amount + s.amount = c.total AS completes
  FROM its i, price c, (
    SELECT coalesce(sum(x.amount), 0) AS amount, bool_and(x.amount IS NOT NULL) AS are_known, jsonb_agg(x.provider_ref) AS refs FROM others x
  ) s
  WHERE c.total IS NOT NULL
)
