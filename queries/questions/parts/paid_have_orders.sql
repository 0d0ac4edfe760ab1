-- Whether paid payments have orders, as a condition. Some shops also take money without one, such as top-ups.
(SELECT count(*) >= 3 AND 5 * count(h.order_id) >= 4 * count(*)
FROM (SELECT p.order_id, p.is_succeeded, p.amount FROM payments p ORDER BY p.created_at_raw DESC LIMIT 500) h
WHERE h.is_succeeded AND (h.amount > 0) IS NOT FALSE)
