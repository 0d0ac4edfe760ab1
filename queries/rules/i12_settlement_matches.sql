-- id: I12
-- sentence: Every provider charge in the settlement has one payment of ours, in its currency, of at least what was captured.
-- severity: critical
-- cadence: 40s
-- next: Find the order by the ref at the provider: an orphan was charged and nobody's order knows; a mismatch needs a correction. Escalate it.
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
-- A payment whose ref only its record knows yet (charged, not finished) counts as the one. Less may be captured than was authorised, and in
-- several lines; one line that two reports have is one. Money sent is no charge, and a failed payment whose money went back whole is no breach.
-- roles: reference
SELECT
  first_of.scope,
  first_of.key,
  first_of.order_id,
  first_of.id AS payment_id,
  s.provider_ref AS ref,
  charged.amount,
  s.currency,
  s.at,
  CASE
    WHEN ours.n = 0 THEN 'orphan: no payment of ours has this charge'
    WHEN ours.n > 1 THEN ours.n::text || ' payments claim this charge'
    WHEN first_of.status = 'failed' THEN 'our payment says failed, the provider was paid'
    ELSE 'our payment says ' || first_of.amount::text || ' ' || first_of.currency || ' (minor units)'
  END || ', report ' || s.report AS detail
FROM settlement_lines s
LEFT JOIN LATERAL (
  SELECT count(DISTINCT m.id) AS n, min(m.id) AS id
  FROM (
    SELECT p.id FROM payments p WHERE p.provider_ref = s.provider_ref AND p.provider = s.provider
    UNION ALL
    SELECT p.id
    FROM idempotency_keys k
    JOIN payments p ON p.scope = k.scope AND p.key = k.key
    WHERE k.provider_ref = s.provider_ref AND k.provider = s.provider AND p.provider_ref IS NULL
  ) m
) ours ON true
LEFT JOIN LATERAL (
  SELECT sum(l.amount) FILTER (WHERE l.type = 'charge')::bigint AS amount, coalesce(sum(abs(l.amount)) FILTER (WHERE l.type = 'refund'), 0) AS returned,
    max(l.last) FILTER (WHERE l.type = 'charge') AS last
  FROM (
    SELECT x.type, x.amount, x.at, max(x.id) AS last
    FROM settlement_lines x
    WHERE x.provider_ref = s.provider_ref AND x.provider = s.provider AND x.type IN ('charge', 'refund')
    GROUP BY x.type, x.amount, x.at
  ) l
) charged ON true
LEFT JOIN payments first_of ON first_of.id = ours.id
WHERE s.type = 'charge' AND s.imported_at > $1::timestamptz AND s.imported_at <= $2::timestamptz
  AND s.id = charged.last AND charged.amount > 0
  AND (ours.n <> 1 OR charged.amount > first_of.amount OR upper(first_of.currency) <> upper(s.currency)
    OR (first_of.status = 'failed' AND charged.returned < charged.amount))
ORDER BY s.at DESC, s.id DESC
LIMIT 200
