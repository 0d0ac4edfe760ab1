-- What a plan is bound to: the row as text. The same expression as in record_columns.sql.
-- $1 text: scope; $2 text: key.
-- if payments
(SELECT encode(sha256(convert_to(p.row_text, 'UTF8')), 'hex') AS version
FROM payments p
WHERE p.id = {$2 as payments.id} AND $1::text = 'payment'
LIMIT 1)
-- end
-- if payments, idempotency_keys
UNION ALL
-- end
-- if idempotency_keys
(SELECT encode(sha256(convert_to(k.row_text, 'UTF8')), 'hex') AS version
FROM idempotency_keys k
WHERE k.key = {$2 as idempotency_keys.key} AND k.scope = $1::text
LIMIT 1)
-- end
