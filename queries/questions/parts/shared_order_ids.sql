-- After an entry `purchase_rows` of payments, with `order_id`, `order_tenant` and `buyer`: `shared_order_ids` has the ids that different customers use, as
-- when numbers are unique only within a tenant. An id that has exactly one row among the orders names one order, whoever pays it.
several_buyers AS MATERIALIZED (
  SELECT b.order_id, b.order_tenant FROM purchase_rows b WHERE b.order_id IS NOT NULL
  GROUP BY b.order_id, b.order_tenant HAVING min(b.buyer) <> max(b.buyer)
),
-- if orders
single_orders AS MATERIALIZED (
  SELECT o.id FROM several_buyers s JOIN orders o ON o.id_raw = {s.order_id as orders.id} AND {orders o in s.order_tenant}
  WHERE {orders o in own shard}
  GROUP BY o.id, o.tenant, s.order_id HAVING count(*) = 1
),
-- end
shared_order_ids AS MATERIALIZED (
  SELECT DISTINCT s.order_id FROM several_buyers s
-- if orders
  WHERE s.order_id NOT IN (SELECT o.id FROM single_orders o WHERE o.id IS NOT NULL)
-- end
)
