-- Whether the payments `p` and `c` have the same customer.
    p.customer_id = c.customer_id OR lower(p.email) = nullif(lower(c.email), '')
-- if orders.email
    OR (SELECT lower(o.email) FROM near_orders_by_correction o WHERE o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant} LIMIT 1)
      = (SELECT nullif(lower(o.email), '') FROM near_orders_by_correction o
        WHERE o.id_raw = {c.order_id as orders.id} AND {orders o in c.tenant} LIMIT 1)
-- end
