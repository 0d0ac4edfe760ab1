-- Payments that were marked as failed because the provider timed out, and whether the order was
-- paid again.
-- $1 timestamptz: the start time; $2 bigint: the row limit.
-- These customers may have paid twice. Only the provider knows what is still charged.
-- roles: payments.failed, provider_calls.payment_id
SELECT p.scope, p.key, p.order_id, p.provider_ref AS ref, p.changed_at AS at, p.amount, p.currency,
  concat('payment ', p.id, ' was marked as failed after a timeout', ' of ' || silent.timeout_ms::text || ' ms', '; ',
    coalesce('paid again as ' || again.id, 'not paid again')) AS what
FROM payments p
{timed_out_call}
LEFT JOIN LATERAL (
  SELECT n.id
  FROM payments n
  WHERE n.order_id_raw = {p.order_id as payments.order_id} AND n.scope = p.scope AND n.id <> p.id AND n.status NOT IN ('failed', 'created')
    AND n.created_at >= silent.at
  ORDER BY n.created_at, n.id_raw
  LIMIT 1
) again ON true
WHERE p.is_failed AND p.provider_ref IS NULL AND p.changed_at_raw >= {$1 as payments.changed_at}
ORDER BY p.changed_at DESC, p.id
LIMIT $2::bigint
