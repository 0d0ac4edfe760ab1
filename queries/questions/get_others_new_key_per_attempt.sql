-- Purchases for which the client created a new key: two payments with the same order and amount but
-- different keys.
-- $1 timestamptz: the start time; $2 bigint: the row limit.
-- A payment that was marked as failed before the next one has a different cause. The same order id
-- in another tenant is another customer.
-- These customers may have paid twice. Only the provider knows what is still charged.
-- roles: payments.order_id, payments.once
SELECT DISTINCT ON (b.created_at, b.id) b.scope, b.key, b.order_id, b.provider_ref AS ref, b.created_at AS at, b.amount, b.currency,
  concat('sent as ', earlier.id, ' with key ' || earlier.idempotency_key, ', and ', round(extract(epoch FROM b.created_at - earlier.created_at)),
    ' s later as ', b.id, CASE WHEN b.idempotency_key IS NOT NULL THEN ' with a new key' END) AS what
FROM payments b
JOIN payments earlier ON earlier.order_id_raw = b.order_id_raw AND (earlier.scope = b.scope OR NOT (earlier.has_record AND b.has_record))
  AND (earlier.amount, earlier.currency) IS NOT DISTINCT FROM (b.amount, b.currency) AND (earlier.idempotency_key = b.idempotency_key) IS NOT TRUE
  AND earlier.status NOT IN ('failed', 'created') AND (earlier.created_at, earlier.id_raw) < (b.created_at, b.id_raw)
WHERE b.created_at_raw >= {$1 as payments.created_at} AND b.order_id IS NOT NULL AND b.status NOT IN ('failed', 'created')
ORDER BY b.created_at DESC, b.id, earlier.created_at DESC, earlier.id_raw DESC
LIMIT $2::bigint
