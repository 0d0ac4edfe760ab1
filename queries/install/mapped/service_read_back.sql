-- What stands in the table now, for the column "read back".
-- $1 text: scope; $2 text: key; $3 text: a payment's id, or NULL.
-- roles: payments
SELECT jsonb_build_object('payment_id', p.id::text, 'payment_status', p.status, 'provider_ref', p.provider_ref::text, 'amount', p.amount, 'currency', p.currency)
FROM payments p
WHERE p.id = {$2 as payments.id} AND $1::text = 'payment' AND ($3::text IS NULL OR $3::text = p.id::text)
LIMIT 1
