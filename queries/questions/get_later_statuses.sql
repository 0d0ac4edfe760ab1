-- The order statuses that follow payment and that `paid` does not list, among the 1,000 newest paid payments.
-- if orders.paid, orders.status
WITH paid_rows AS MATERIALIZED (
  SELECT p.id, p.tenant, p.order_id, p.amount, p.currency, p.created_at, p.changed_at FROM payments p WHERE p.is_succeeded ORDER BY p.created_at_raw DESC LIMIT 1000
),
{order_states}
SELECT DISTINCT s.order_status FROM order_states s WHERE s.order_state = 'later_status' ORDER BY s.order_status
-- else
SELECT NULL::text AS order_status WHERE false
-- end
LIMIT 20
