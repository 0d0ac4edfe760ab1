-- The other payment or order that an id on a charge belongs to.
-- $1 text: the payment that the charge names; $2 text: its order; $3 text: this payment; $4 text: this order.
-- roles: payments
SELECT x.whose
FROM (
  (SELECT 'payment ' || o.id::text AS whose, 1 AS nth FROM payments o WHERE o.id = {$1 as payments.id} AND o.id::text <> $3::text LIMIT 1)
-- if payments.order_id
  UNION ALL
  (SELECT 'order ' || o.order_id::text, 2 FROM payments o WHERE o.order_id = {$2 as payments.order_id} AND o.order_id::text <> $4::text LIMIT 1)
-- end
) x
ORDER BY x.nth
LIMIT 1
