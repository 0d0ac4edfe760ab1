-- Payments whose record was deleted. Either the payment has no record, or two payments share a key
-- within its retention period and the first one's record is missing or was created again.
-- $1 timestamptz: the start time; $2 bigint: the row limit; $3 bigint: how long keys are promised to be kept, in seconds.
-- The service's config event ("keys are kept for 5 seconds") takes precedence over $3.
-- There is no amount if no retry has arrived yet. The next retry would charge again.
-- These customers may have paid twice. Only the provider knows what is still charged.
-- roles: payments.record_key
WITH
{same_key_pairs}
SELECT f.scope, f.key, f.order_id, f.ref, f.at, f.amount, f.currency, f.what
FROM (
  SELECT b.scope, b.key, b.order_id, b.provider_ref AS ref, b.created_at AS at, b.amount, b.currency, b.id,
    'payment ' || b.earlier_id || ', and ' || round(extract(epoch FROM b.created_at - b.earlier_at))::text || ' s later ' || b.id ||
      ' with the same key: the first record was deleted' AS what
  FROM repeated b
  WHERE b.created_at - b.earlier_at < b.kept
  UNION ALL
  SELECT p.scope, p.key, p.order_id, p.provider_ref, p.created_at, NULL, NULL, p.id, 'payment ' || p.id || ' is ' || p.status ||
    ' and its record is missing; no retry has arrived yet'
  FROM payments p
  CROSS JOIN LATERAL (
    SELECT interval '1 second' * coalesce((
      SELECT substring(e.what, '^keys are kept for ([0-9]{1,9}) seconds')::bigint
      FROM service_events e
      WHERE e.kind = 'config' AND e.what LIKE 'keys are kept for %' AND e.at <= p.created_at
      ORDER BY e.at DESC, e.id_raw DESC
      LIMIT 1
    ), $3::bigint) AS time
  ) kept
  WHERE p.created_at_raw >= {$1 as payments.created_at} AND p.created_at > now() - kept.time AND p.status <> 'failed' AND p.needs_record
    AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE {idempotency_keys k of p.scope, p.key})
    AND NOT EXISTS (SELECT 1 FROM payments n WHERE {payments n of p.scope, p.key} AND n.id <> p.id)
) f
ORDER BY f.at DESC, f.id
LIMIT $2::bigint
