-- Who else came back after a key's time was over: two payments of one key, further apart than keys are kept, and the record of the
-- first is gone or was made again.
-- $1 timestamptz: since; $2 bigint: how many at most; $3 bigint: how long keys are promised to be kept, in seconds. Since: 4.
-- What the service did at the time goes before what it promises: its config event says it ("keys are kept for 5 seconds").
-- What our books show: who may have paid twice. Whether a charge stands, only the provider knows.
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
