-- After own_rows.sql: the record `k` and the payment `pay` with the id $3. Without an id it is the payment that most needs attention.
FROM own_key k
FULL JOIN (
  SELECT p.* FROM own_payments p WHERE $3::text IS NULL OR p.id = $3::text ORDER BY p.urgency, p.created_at DESC, p.id_raw LIMIT 1
) pay ON true
