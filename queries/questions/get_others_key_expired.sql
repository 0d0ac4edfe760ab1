-- Retries after a key expired: two payments with one key, further apart than keys are kept, where
-- the first one's record is missing or was created again.
-- $1 timestamptz: the start time; $2 bigint: the row limit; $3 bigint: how long keys are promised to be kept, in seconds.
-- The service's config event ("keys are kept for 5 seconds") takes precedence over $3.
-- These customers may have paid twice. Only the provider knows what is still charged.
-- roles: payments.record_key
WITH
{same_key_pairs}
SELECT b.scope, b.key, b.order_id, b.provider_ref AS ref, b.created_at AS at, b.amount, b.currency,
  'payment ' || b.earlier_id || ', and ' || round(extract(epoch FROM b.created_at - b.earlier_at))::text || ' s later ' || b.id ||
    ' with the same key, which was kept for ' || round(extract(epoch FROM b.kept))::text || ' s' AS what
FROM repeated b
WHERE b.created_at - b.earlier_at >= b.kept
ORDER BY b.created_at DESC, b.id
LIMIT $2::bigint
