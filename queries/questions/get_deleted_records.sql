-- The open payments of the last three days whose record is gone, although most of the 20 payments that were finished and created just
-- before still have theirs. Expiry takes the oldest records first, so it cannot explain that. The columns are those of a rule.
-- $1 bigint: the age in seconds from which a payment has to have its record.
-- What holds at one time holds for all younger payments, so only a few times are tried, the oldest first.
-- A service without a state `in_progress` may write its records only at the end.
-- roles: payments.record_key, payments.unfinished, idempotency_keys.in_progress, not distributed
WITH lost AS MATERIALIZED (
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.status, p.created_at, p.changed_at
  FROM {payments: open} p
  WHERE p.is_unfinished AND p.needs_record
    AND p.created_at_raw < {$1 seconds before payments.created_at} AND p.created_at_raw > {259200 seconds before payments.created_at}
    AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE {idempotency_keys k of p.scope, p.key} OFFSET 0)
  ORDER BY p.created_at_raw DESC
  LIMIT 10000
),
tried AS MATERIALIZED (
  SELECT min(l.created_at) AS at FROM lost l
  GROUP BY width_bucket(now() - l.created_at, ARRAY[interval '1 hour', interval '6 hours', interval '1 day'])
  UNION
  (SELECT l.created_at FROM lost l ORDER BY l.created_at DESC LIMIT 1)
  ORDER BY at
),
retained AS MATERIALIZED (
  SELECT t.at
  FROM tried t
  WHERE (
    SELECT count(*) >= 3
      AND 2 * count(*) FILTER (WHERE EXISTS (SELECT 1 FROM idempotency_keys k WHERE {idempotency_keys k of f.scope, f.key} OFFSET 0)) > count(*)
    FROM (
      SELECT p.scope, p.key FROM payments p
      WHERE p.is_unfinished IS NOT TRUE AND p.has_record AND p.created_at_raw <= {t.at as payments.created_at}
      ORDER BY p.created_at_raw DESC
      LIMIT 20
    ) f
  )
  LIMIT 1
)
SELECT l.scope, l.key, l.order_id, l.id AS payment_id, l.provider_ref AS ref, l.amount, l.currency, l.changed_at AS at,
  'payment is ' || l.status || ', and its record was deleted: finished payments of its age still have theirs' AS detail
FROM lost l
JOIN retained r ON l.created_at >= r.at
ORDER BY l.changed_at DESC, l.id
