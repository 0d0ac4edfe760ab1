-- id: I17
-- sentence: The order of a succeeded payment is paid within five minutes.
-- severity: critical
-- cadence: 30s
-- next: Open triage for the order. Complete the order in your application, or refund the charge and record the refund. If its status means paid, add it to `paid` in the mapping.
-- roles: orders.paid, payments.order_id, payments.succeeded
WITH
{paid_rows_due}
{order_states}
SELECT s.scope, s.key, s.order_id, s.id AS payment_id, s.provider_ref AS ref, s.amount, s.currency, s.changed_at AS at,
  'the payment succeeded, but its order is ' || s.order_state || coalesce(' (status ' || nullif(s.order_status, '') || ')', '') AS detail
FROM order_states s
WHERE s.order_state IN ('unpaid', 'cancelled', 'missing')
-- if installed
  AND NOT EXISTS (
    SELECT 1 FROM unstuck.action_log l
    WHERE l.scope = 'finding' AND l.key = 'I17:' || s.id AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done')
-- end
UNION ALL
SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.changed_at, 'the payment succeeded, but it has no order'
FROM paid_rows p
-- Outside a CASE, the sample would be read even if every payment has its order.
WHERE CASE WHEN p.order_id IS NULL AND (p.amount > 0) IS NOT FALSE THEN
  {paid_have_orders}
  END
-- if installed
  AND NOT EXISTS (
    SELECT 1 FROM unstuck.action_log l
    WHERE l.scope = 'finding' AND l.key = 'I17:' || p.id AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done')
-- end
ORDER BY at DESC, payment_id
LIMIT 10000
