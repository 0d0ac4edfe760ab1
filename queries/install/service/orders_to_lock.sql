-- The ids and tenants of the orders that an action locks: that of the operation $1, $2, and the order $3 that a plan names.
WITH
{own_rows}
order_ids AS (
  SELECT k.order_id FROM own_key k UNION SELECT p.order_id FROM own_payments p UNION SELECT $3::text
)
SELECT {o.order_id as orders.id} AS id, x.tenant FROM order_ids o, own_tenant x
ORDER BY 1
