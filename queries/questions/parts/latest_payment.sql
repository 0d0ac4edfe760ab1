-- The latest payment `pay` of the operation that a row `c` names.
LEFT JOIN LATERAL (
  SELECT p.id, p.order_id, p.provider_ref, p.amount, p.currency
  FROM near_payments p
  WHERE {payments p of c.scope, c.key}
  ORDER BY p.created_at DESC, p.id_raw
  LIMIT 1
) pay ON true
