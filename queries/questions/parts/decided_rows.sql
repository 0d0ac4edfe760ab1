-- On Citus: the rows that rows_agree.sql reads for the decisions in `latest`. See near_rows.sql.
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM latest d JOIN idempotency_keys k ON d.is_asked AND {idempotency_keys k of d.scope, d.key}
),
near_payments AS MATERIALIZED (
  SELECT p.* FROM latest d JOIN payments p ON d.is_asked AND p.id_raw = {d.payment_id as payments.id}
  UNION ALL
  SELECT p.* FROM latest d JOIN payments p ON d.is_asked AND d.payment_id IS NULL AND {payments p of d.scope, d.key}
)
-- if orders.paid
, order_ids AS MATERIALIZED (
  SELECT p.order_id FROM near_payments p UNION SELECT d.order_id FROM latest d
),
near_orders AS MATERIALIZED (
  SELECT o.* FROM order_ids i JOIN orders o ON o.id_raw = {i.order_id as orders.id}
)
-- end
