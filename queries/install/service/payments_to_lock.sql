-- The ids and tenants of the payments that an action locks: those of the operation $1, $2, of its order, and of the order $3 that a plan names.
WITH
{own_rows}
order_ids AS (
  SELECT k.order_id FROM own_key k UNION SELECT p.order_id FROM own_payments p UNION SELECT $3::text
)
SELECT p.id_raw AS id, p.tenant FROM own_payments p
UNION
SELECT p.id_raw, p.tenant FROM order_ids o JOIN payments p ON p.order_id_raw = {o.order_id as payments.order_id} AND {payments p ordered in own tenant}
ORDER BY 1, 2
