-- id: I6
-- sentence: No transition leaves a final state or skips an edge.
-- severity: critical
-- cadence: 10s
-- next: Open the payment's timeline: the actor named wrote a state it may not. A payment that left a final state must be checked at the provider.
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
-- Edges: (new) to created, created to pending, pending to succeeded, failed or unknown, unknown to succeeded or failed.
-- roles: reference
SELECT
  p.scope,
  p.key,
  p.order_id,
  t.payment_id,
  p.provider_ref AS ref,
  p.amount,
  p.currency,
  t.at,
  concat_ws(' ', coalesce(t.from_status, '(new)'), 'to', t.to_status, 'by', t.actor,
    CASE WHEN before.to_status IS DISTINCT FROM t.from_status AND before.to_status IS NOT NULL THEN 'though it was ' || before.to_status END) AS detail
FROM payment_transitions t
LEFT JOIN LATERAL (
  SELECT b.to_status
  FROM payment_transitions b
  WHERE b.payment_id = t.payment_id AND b.id < t.id
  ORDER BY b.id DESC
  LIMIT 1
) before ON true
LEFT JOIN payments p ON p.id = t.payment_id
WHERE t.at > $1::timestamptz AND t.at <= $2::timestamptz
  AND (
    (coalesce(t.from_status, ''), t.to_status) NOT IN (('', 'created'), ('created', 'pending'), ('pending', 'succeeded'), ('pending', 'failed'),
      ('pending', 'unknown'), ('unknown', 'succeeded'), ('unknown', 'failed'))
    OR (before.to_status IS NOT NULL AND before.to_status IS DISTINCT FROM t.from_status)
  )
ORDER BY t.at DESC, t.id DESC
LIMIT 200
