-- Records that were sent to the provider under two different keys, so that it could not recognise
-- the duplicate.
-- $1 timestamptz: the start time; $2 bigint: the row limit.
-- Declined calls charged nothing and are left out.
-- These customers may have paid twice. Only the provider knows what is still charged.
-- roles: provider_calls.record, provider_calls.provider_key
WITH pairs AS (
  SELECT DISTINCT ON (n.scope, n.key) n.scope, n.key, n.at,
    'sent as ' || f.provider_key || ' and as ' || n.provider_key AS what
  {repeated_calls}
    AND f.provider_key <> n.provider_key
  ORDER BY n.scope, n.key, n.at DESC, n.id_raw DESC, f.at DESC, f.id_raw DESC
)
SELECT c.scope, c.key, pay.order_id, pay.provider_ref AS ref, c.at, pay.amount, pay.currency, c.what
FROM pairs c
{latest_payment}
ORDER BY c.at DESC, c.scope, c.key
LIMIT $2::bigint
