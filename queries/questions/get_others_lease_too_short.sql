-- Payments that two workers charged at the same time: a second charge call began while the first
-- was still waiting.
-- $1 timestamptz: the start time; $2 bigint: the row limit.
-- Declined calls charged nothing and are left out.
-- These customers may have paid twice. Only the provider knows what is still charged.
-- roles: provider_calls.record, provider_calls.finished_at
WITH pairs AS (
  SELECT DISTINCT ON (n.scope, n.key) n.scope, n.key, n.at,
    concat_ws(' ', 'two charge calls at once, by', coalesce(f.pod, 'an unknown pod'), 'and', coalesce(n.pod, 'an unknown pod')) AS what
  {repeated_calls}
    AND n.at < coalesce(f.finished_at, f.at + interval '1 millisecond' * f.timeout_ms)
  ORDER BY n.scope, n.key, n.at DESC, n.id_raw DESC, f.at DESC, f.id_raw DESC
)
SELECT c.scope, c.key, pay.order_id, pay.provider_ref AS ref, c.at, pay.amount, pay.currency, c.what
FROM pairs c
{latest_payment}
ORDER BY c.at DESC, c.scope, c.key
LIMIT $2::bigint
