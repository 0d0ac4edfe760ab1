-- id: I12
-- sentence: Every settled charge has one payment in our database, in the same currency and for at least the captured amount.
-- severity: critical
-- cadence: 40s
-- next: Find the order at the provider by the provider id. Either no payment records the charge, or its payment has to be corrected. Escalate it.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- A payment also counts if only its record stores the provider id so far (charged, but not
-- finished). The captured amount may be less than the authorised one, and may be spread over
-- several lines. A line that is in two reports counts once. Outgoing money is not a charge, and a
-- failed payment that was refunded in full is not a violation.
-- roles: settlement_lines, payments.provider_ref, payments.amount, payments.currency
-- if distributed
WITH imported AS MATERIALIZED (
  SELECT DISTINCT s.provider_ref FROM settlement_lines s
  WHERE s.imported_at_raw {> $1 as settlement_lines.imported_at} AND s.imported_at_raw <= {$2 as settlement_lines.imported_at}
),
near_settlement_lines AS MATERIALIZED (
  SELECT s.* FROM settlement_lines s WHERE s.provider_ref_raw IN (SELECT {i.provider_ref as settlement_lines.provider_ref} FROM imported i)
),
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE k.provider_ref_raw IN (SELECT {i.provider_ref as idempotency_keys.provider_ref} FROM imported i)
),
near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.provider_ref_raw IN (SELECT {i.provider_ref as payments.provider_ref} FROM imported i)
  UNION ALL
  SELECT p.* FROM near_idempotency_keys k JOIN payments p ON {payments p of k.scope, k.key} AND p.provider_ref IS NULL
)
-- end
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
    WHEN ours.n = 0 THEN 'orphan: no payment in our database has this charge'
    WHEN ours.n > 1 THEN ours.n::text || ' payments have this charge'
    WHEN first_of.status = 'failed' THEN 'our payment is failed, but the provider charged it'
    ELSE 'our payment says ' || first_of.amount::text || ' ' || first_of.currency || ' (minor units)'
  END || coalesce(', report ' || s.report, '') AS detail
FROM near_settlement_lines s
LEFT JOIN LATERAL (
  SELECT count(DISTINCT m.id) AS n, min(m.id) AS id
  FROM (
    SELECT p.id FROM near_payments p WHERE p.provider_ref_raw = {s.provider_ref as payments.provider_ref} AND {p.provider may be s.provider}
    UNION ALL
    SELECT p.id
    FROM near_idempotency_keys k
    JOIN near_payments p ON {payments p of k.scope, k.key}
    WHERE k.provider_ref_raw = {s.provider_ref as idempotency_keys.provider_ref} AND {k.provider may be s.provider} AND p.provider_ref IS NULL
  ) m
) ours ON true
LEFT JOIN LATERAL (
  SELECT sum(l.amount) FILTER (WHERE l.type = 'charge')::bigint AS amount, coalesce(sum(abs(l.amount)) FILTER (WHERE l.type = 'refund'), 0) AS returned,
    max(l.last) FILTER (WHERE l.type = 'charge') AS last
  FROM (
    SELECT x.type, x.amount, x.at, max(x.place) AS last
    FROM near_settlement_lines x
    WHERE x.provider_ref_raw = s.provider_ref_raw AND {x.provider may be s.provider} AND x.type IN ('charge', 'refund')
    GROUP BY x.type, x.amount, x.at
  ) l
) charged ON true
LEFT JOIN near_payments first_of ON first_of.id_raw = {ours.id as payments.id}
WHERE s.type = 'charge' AND s.imported_at_raw {> $1 as settlement_lines.imported_at} AND s.imported_at_raw <= {$2 as settlement_lines.imported_at}
  AND s.place = charged.last AND charged.amount > 0
  AND (ours.n <> 1 OR charged.amount > first_of.amount OR upper(first_of.currency) <> upper(s.currency)
    OR (first_of.status = 'failed' AND charged.returned < charged.amount))
ORDER BY s.at DESC, s.place DESC
LIMIT 10000
