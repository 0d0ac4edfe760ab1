-- The charges that loaded settlement reports give to these payments, because the order column of a line holds the payment's id.
-- $1 text[]: payment ids; $2 text: the provider.
-- roles: payments
SELECT DISTINCT a.id AS payment_id, r.ref AS provider_ref
FROM unnest($1::text[]) AS a (id)
JOIN unstuck.settlement_row r ON lower(btrim(r.order_id, '# ')) = lower(btrim(a.id, '# ')) AND r.kind IN ('charge', 'refund', 'chargeback')
JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL AND f.provider = $2::text
WHERE r.order_id = a.id AND r.kind = 'charge' AND r.ref IS NOT NULL
ORDER BY a.id, r.ref
LIMIT 5000
