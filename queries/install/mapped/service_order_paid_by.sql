-- Another payment that paid the same order.
-- $1 text: the order; $2 text: this payment.
-- roles: payments.order_id, payments.succeeded, payments.once
SELECT o.id::text AS id
FROM payments o
WHERE o.order_id = {$1 as payments.order_id} AND o.id <> {$2 as payments.id} AND o.is_succeeded
LIMIT 1
