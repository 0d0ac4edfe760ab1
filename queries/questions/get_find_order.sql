-- Finds orders in their own table, because `get_find` finds only those that have a payment or a record.
-- $1 text: the number that customers quote; $2 text, instead of $1: an e-mail address; $3 bigint: the row limit.
-- Where payments name no order, nothing shows that an order lacks one, so nothing is found.
WITH found AS (
  (SELECT o.id, o.code, o.status, o.created_at FROM orders o
-- if orders.code
  WHERE o.code_raw = {$1 as orders.code}
-- else
  WHERE o.id_raw = {$1 as orders.id}
-- end
  LIMIT $3::bigint)
  UNION ALL
  (SELECT o.id, o.code, o.status, o.created_at FROM orders o
  WHERE $2::text IS NOT NULL AND lower(o.email) = lower($2::text)
  ORDER BY o.created_at_raw DESC, o.id_raw DESC LIMIT $3::bigint)
)
SELECT f.id AS order_id, coalesce(f.code, f.id) AS order_number, left(f.status, 100) AS status
FROM found f
WHERE {has payments.order_id} AND f.id IS NOT NULL
ORDER BY f.created_at DESC, f.id DESC
