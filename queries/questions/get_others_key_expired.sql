-- Who else came back after a key's time was over: two payments of one key, further apart than keys are kept, and the record of the
-- first is gone or was made again.
-- $1 timestamptz: since; $2 bigint: how many at most; $3 bigint: how long keys are promised to be kept, in seconds. Since: 4.
-- What the service did at the time goes before what it promises: its config event says it ("keys are kept for 5 seconds").
-- What our books show: who may have paid twice. Whether a charge stands, only the provider knows.
-- roles: reference
WITH pairs AS (
  -- Each payment with the last one before it under the same key.
  SELECT DISTINCT ON (b.created_at, b.id) b.id, b.scope, b.key, b.order_id, b.provider_ref, b.created_at, b.amount, b.currency,
    earlier.id AS earlier_id, earlier.created_at AS earlier_at
  FROM payments b
  JOIN payments earlier ON earlier.scope = b.scope AND earlier.key = b.key AND earlier.status NOT IN ('failed', 'created')
    AND (earlier.created_at, earlier.id) < (b.created_at, b.id)
  WHERE b.created_at >= $1::timestamptz AND b.status NOT IN ('failed', 'created')
  ORDER BY b.created_at DESC, b.id, earlier.created_at DESC, earlier.id DESC
)
SELECT b.scope, b.key, b.order_id, b.provider_ref AS ref, b.created_at AS at, b.amount, b.currency,
  'payment ' || b.earlier_id || ', and ' || round(extract(epoch FROM b.created_at - b.earlier_at))::text || ' s later ' || b.id ||
    ' with the same key, which was kept for ' || round(extract(epoch FROM kept.time))::text || ' s' AS what
FROM pairs b
CROSS JOIN LATERAL (
  SELECT interval '1 second' * coalesce((
    SELECT substring(e.what, '^keys are kept for ([0-9]{1,9}) seconds')::bigint
    FROM service_events e
    WHERE e.kind = 'config' AND e.what LIKE 'keys are kept for %' AND e.at <= b.created_at
    ORDER BY e.at DESC, e.id DESC
    LIMIT 1
  ), $3::bigint) AS time
) kept
WHERE b.created_at - b.earlier_at >= kept.time
  AND NOT EXISTS (
    SELECT 1 FROM idempotency_keys k WHERE k.scope = b.scope AND k.key = b.key AND k.created_at <= b.earlier_at
  )
ORDER BY b.created_at DESC, b.id
LIMIT $2::bigint
