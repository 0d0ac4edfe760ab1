-- The payment `pay` of a record `k`. Of several, it is the one that most needs attention.
LEFT JOIN LATERAL (
  SELECT p.* FROM near_payments p
  WHERE {payments p of k.scope, k.key}
  ORDER BY p.urgency, p.created_at DESC, p.id_raw
  LIMIT 1
) pay ON true
