-- Whose client made a new key for the same purchase: two payments of one order and amount under different keys.
-- $1 timestamptz: since; $2 bigint: how many at most. Since: 4.
-- One that was marked failed before the next is another cause; a tenant's order of the same name is another customer.
-- What our books show: who may have paid twice. Whether a charge stands, only the provider knows.
-- roles: reference
SELECT DISTINCT ON (b.created_at, b.id) b.scope, b.key, b.order_id, b.provider_ref AS ref, b.created_at AS at, b.amount, b.currency,
  'sent as ' || earlier.id || ' with key ' || earlier.key || ', and ' || round(extract(epoch FROM b.created_at - earlier.created_at))::text ||
    ' s later as ' || b.id || ' with a new key' AS what
FROM payments b
JOIN payments earlier ON earlier.scope = b.scope AND earlier.order_id = b.order_id AND earlier.amount = b.amount AND earlier.currency = b.currency
  AND earlier.key <> b.key AND earlier.status NOT IN ('failed', 'created') AND (earlier.created_at, earlier.id) < (b.created_at, b.id)
WHERE b.created_at >= $1::timestamptz AND b.status NOT IN ('failed', 'created')
ORDER BY b.created_at DESC, b.id, earlier.created_at DESC, earlier.id DESC
LIMIT $2::bigint
