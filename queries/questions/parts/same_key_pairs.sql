-- Each payment since $1 with the last one before it under the same key, where the record of the earlier one is gone or was created
-- again. `kept` is how long keys were kept at the time: what a config event of the service says ("keys are kept for 5 seconds"), else $3.
pairs AS (
  SELECT DISTINCT ON (b.created_at, b.id) b.id, b.scope, b.key, b.order_id, b.provider_ref, b.created_at, b.amount, b.currency,
    earlier.id AS earlier_id, earlier.created_at AS earlier_at
  FROM payments b
  JOIN payments earlier ON {payments earlier of b.scope, b.key} AND earlier.status NOT IN ('failed', 'created')
    AND (earlier.created_at, earlier.id_raw) < (b.created_at, b.id_raw)
  WHERE b.created_at_raw >= {$1 as payments.created_at} AND b.status NOT IN ('failed', 'created')
  ORDER BY b.created_at DESC, b.id, earlier.created_at DESC, earlier.id_raw DESC
),
repeated AS (
  SELECT b.*, interval '1 second' * coalesce((
      SELECT substring(e.what, '^keys are kept for ([0-9]{1,9}) seconds')::bigint
      FROM service_events e
      WHERE e.kind = 'config' AND e.what LIKE 'keys are kept for %' AND e.at <= b.created_at
      ORDER BY e.at DESC, e.id_raw DESC
      LIMIT 1
    ), $3::bigint) AS kept
  FROM pairs b
  WHERE NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE {idempotency_keys k of b.scope, b.key} AND k.created_at <= b.earlier_at)
)
