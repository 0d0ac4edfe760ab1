-- id: I1
-- sentence: At most one succeeded payment per order.
-- severity: critical
-- cadence: 10s
-- next: Open triage for the order: find out which charge is the double, then refund that one at the provider.
-- proof: payments (order_id) WHERE status = 'succeeded'
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
-- The payment named is the latest of them: the one most likely not to be wanted.
WITH twice AS (
  SELECT DISTINCT p.order_id
  FROM payments p
  WHERE p.status = 'succeeded' AND p.updated_at > $1::timestamptz AND p.updated_at <= $2::timestamptz
    AND EXISTS (SELECT 1 FROM payments o WHERE o.order_id = p.order_id AND o.status = 'succeeded' AND o.id <> p.id)
)
SELECT
  last.scope,
  last.key,
  last.order_id,
  last.id AS payment_id,
  last.provider_ref AS ref,
  last.amount,
  last.currency,
  last.updated_at AS at,
  all_of.n::text || ' succeeded payments: ' || all_of.ids AS detail
FROM twice t
JOIN LATERAL (
  SELECT count(*) AS n, string_agg(p.id, ', ' ORDER BY p.created_at, p.id) AS ids
  FROM payments p
  WHERE p.order_id = t.order_id AND p.status = 'succeeded'
) all_of ON true
JOIN LATERAL (
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.updated_at
  FROM payments p
  WHERE p.order_id = t.order_id AND p.status = 'succeeded'
  ORDER BY p.created_at DESC, p.id DESC
  LIMIT 1
) last ON true
ORDER BY last.updated_at DESC, last.order_id
LIMIT 200
