-- The charges of the pool that name these payments: a report has the id in its order column, or a charge that somebody has stated
-- carries it.
-- $1 text[]: payment ids; $2 text: the provider.
-- roles: payments
SELECT c.payment_id, c.ref AS provider_ref, bool_and(c.is_reported) AS is_only_reported
FROM (
  SELECT a.id AS payment_id, r.ref, true AS is_reported
  FROM unnest($1::text[]) AS a (id)
  JOIN unstuck.settlement_row r ON lower(btrim(r.order_id, '# ')) = lower(btrim(a.id, '# ')) AND r.kind IN ('charge', 'refund', 'chargeback')
  JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL AND f.provider = $2::text
  WHERE r.order_id = a.id AND r.kind = 'charge' AND r.ref IS NOT NULL
  UNION ALL
  SELECT s.reference, s.ref, false FROM unstuck.stated_charge s WHERE s.reference = ANY ($1::text[]) AND s.provider = $2::text
) c
GROUP BY c.payment_id, c.ref
ORDER BY c.payment_id, c.ref
LIMIT 5000
