-- id: I4
-- sentence: A provider ref belongs to one payment.
-- severity: critical
-- cadence: 10s
-- next: Open both payments: one charge was counted twice. Do not adopt it again; escalate it.
-- proof: payments (provider, provider_ref) WHERE provider_ref IS NOT NULL
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
-- roles: payments.provider_ref
WITH touched AS (
  SELECT DISTINCT p.provider_ref FROM payments p WHERE {$1 touched payments.changed_at}
),
shared AS (
  SELECT p.provider_ref FROM touched t JOIN payments p ON p.provider_ref = t.provider_ref GROUP BY p.provider_ref HAVING count(*) > 1
),
claims AS (
  SELECT count(*) AS n, string_agg(p.id::text, ', ' ORDER BY p.created_at, p.id) AS ids, (array_agg(p.id ORDER BY p.id DESC))[1] AS any_id
  -- A payment that names no provider may be of the other's.
  FROM (
    SELECT p.id, p.created_at, p.provider_ref, coalesce(p.provider, min(p.provider) OVER (PARTITION BY p.provider_ref)) AS provider
    FROM shared s JOIN payments p ON p.provider_ref = s.provider_ref
  ) p
  GROUP BY p.provider, p.provider_ref
  HAVING count(*) > 1
)
SELECT p.scope, p.key::text AS key, p.order_id::text AS order_id, p.id::text AS payment_id, p.provider_ref::text AS ref, p.amount, p.currency,
  p.changed_at AS at, c.n::text || ' payments carry it: ' || c.ids AS detail
FROM claims c
JOIN payments p ON p.id = c.any_id
ORDER BY p.changed_at DESC, p.provider, p.provider_ref
LIMIT 200
