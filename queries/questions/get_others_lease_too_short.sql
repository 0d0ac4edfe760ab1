-- On whose charge two workers were at once: a second charge call began while the first one still waited.
-- $1 timestamptz: since; $2 bigint: how many at most. Since: 4.
-- A call that was declined took nothing.
-- What our books show: who may have paid twice. Whether a charge stands, only the provider knows.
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
