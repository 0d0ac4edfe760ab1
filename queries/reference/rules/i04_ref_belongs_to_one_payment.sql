-- id: I4
-- sentence: A provider ref belongs to one payment.
-- severity: critical
-- cadence: 10s
-- next: Open both payments: one charge was counted twice. Do not adopt it again; escalate it.
-- proof: payments (provider, provider_ref) WHERE provider_ref IS NOT NULL
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
WITH shared AS (
  SELECT DISTINCT p.provider, p.provider_ref
  FROM payments p
  WHERE p.provider_ref IS NOT NULL AND p.updated_at > $1::timestamptz AND p.updated_at <= $2::timestamptz
    AND EXISTS (SELECT 1 FROM payments o WHERE o.provider_ref = p.provider_ref AND o.provider = p.provider AND o.id <> p.id)
),
claims AS (
  SELECT p.provider, p.provider_ref, count(*) AS n, string_agg(p.id, ', ' ORDER BY p.created_at, p.id) AS ids, max(p.id) AS any_id
  FROM shared s
  JOIN payments p ON p.provider_ref = s.provider_ref AND p.provider = s.provider
  GROUP BY p.provider, p.provider_ref
)
SELECT
  p.scope,
  p.key,
  p.order_id,
  p.id AS payment_id,
  c.provider_ref AS ref,
  p.amount,
  p.currency,
  p.updated_at AS at,
  c.n::text || ' payments carry it: ' || c.ids AS detail
FROM claims c
JOIN payments p ON p.id = c.any_id
ORDER BY p.updated_at DESC, c.provider, c.provider_ref
LIMIT 200
