-- Another payment that carries a charge.
-- $1 text: the charge; $2 text: this payment.
-- roles: payments.provider_ref
SELECT o.id::text AS id
FROM payments o
WHERE o.provider_ref = {$1 as payments.provider_ref} AND o.id <> {$2 as payments.id}
LIMIT 1
