-- id: I18
-- sentence: The order of a succeeded payment has a status whose meaning is known.
-- severity: unclear
-- cadence: 30s
-- next: If the status means that the order is paid, add it to `paid` in the mapping. Otherwise complete the order in your application, or refund the charge.
-- roles: orders.paid, orders.status, payments.order_id, payments.succeeded, payments.once
WITH
{paid_rows_due}
{order_states}
SELECT s.scope, s.key, s.order_id, s.id AS payment_id, s.provider_ref AS ref, s.amount, s.currency, s.changed_at AS at,
  'orders.status is ' || s.order_status AS detail
FROM order_states s
WHERE s.order_state = 'unknown_status'
ORDER BY s.changed_at DESC, s.id
LIMIT 10000
