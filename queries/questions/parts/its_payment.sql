-- The payment `pay` that a record `k` is about: the one that needs somebody most.
LEFT JOIN LATERAL (
  SELECT p.* FROM linked_payments p
  WHERE p.scope = k.scope AND p.key = k.key::text
  ORDER BY CASE p.status WHEN 'unknown' THEN 0 WHEN 'pending' THEN 1 WHEN 'created' THEN 2 WHEN 'succeeded' THEN 3 ELSE 4 END,
    p.created_at DESC, p.id
  LIMIT 1
) pay ON true
