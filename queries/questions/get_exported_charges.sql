-- Those of these charges that the loaded reports show with one amount, and without any refund or chargeback.
-- $1 text[]: the charges' ids; $2 text: the provider.
-- roles: payments
SELECT r.ref AS provider_ref, min(r.amount) AS amount, min(r.currency) AS currency, min(coalesce(r.at, f.at)) AS at
FROM unstuck.settlement_row r
JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL AND f.provider = $2::text
WHERE r.ref = ANY ($1::text[]) AND r.kind IN ('charge', 'refund', 'chargeback')
GROUP BY r.ref
HAVING bool_and(r.kind = 'charge' AND r.part IS NULL) AND min(r.amount) = max(r.amount) AND min(r.currency) = max(r.currency)
ORDER BY r.ref
LIMIT 5000
