-- Whose charge was sent more than once and without a key by which the provider could know it again.
-- $1 timestamptz: since; $2 bigint: how many at most. Since: 4.
-- A call that was declined took nothing.
-- What our books show: who may have paid twice. Whether a charge stands, only the provider knows.
-- roles: provider_calls.record, provider_calls.provider_key
WITH pairs AS (
  SELECT DISTINCT ON (n.scope, n.key) n.scope, n.key, n.at,
    'charge sent again ' || round(extract(epoch FROM n.at - f.at))::text || ' s later, without a provider key' AS what
  {repeated_calls}
    AND (f.provider_key IS NULL OR n.provider_key IS NULL)
  ORDER BY n.scope, n.key, n.at DESC, n.id_raw DESC, f.at DESC, f.id_raw DESC
)
SELECT c.scope, c.key, pay.order_id, pay.provider_ref AS ref, c.at, pay.amount, pay.currency, c.what
FROM pairs c
{latest_payment}
ORDER BY c.at DESC, c.scope, c.key
LIMIT $2::bigint
