-- After an entry `booked_rows` of payments, with `order_id` and `buyer`: `shared_order_ids` has the ids that different customers use, as
-- when numbers are unique only within a tenant. An id that has exactly one row among the orders names one order, whoever pays it.
several_buyers AS MATERIALIZED (
  SELECT b.order_id FROM booked_rows b WHERE b.order_id IS NOT NULL GROUP BY b.order_id HAVING min(b.buyer) <> max(b.buyer)
),
-- if orders
single_orders AS MATERIALIZED (
  SELECT o.id FROM orders o WHERE o.id_raw IN (SELECT {s.order_id as orders.id} FROM several_buyers s) GROUP BY o.id HAVING count(*) = 1
),
-- end
shared_order_ids AS MATERIALIZED (
  SELECT s.order_id FROM several_buyers s
-- if orders
  WHERE s.order_id NOT IN (SELECT o.id FROM single_orders o WHERE o.id IS NOT NULL)
-- end
)
