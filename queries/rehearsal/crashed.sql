-- What the mapping still finds of finished operations when their rows are as a crash would have left them.
-- $1 jsonb: those rows, which stand in for the tables. $2 text[]: the payments.
-- roles: payments
SELECT coalesce(jsonb_object_agg(p.id, jsonb_build_object(
  'provider_ref', p.provider_ref,
  'has_order', p.order_id IS NOT NULL,
-- if idempotency_keys
  'has_record', p.has_record AND EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.scope = p.scope AND k.key = p.key)
-- else
  'has_record', false
-- end
)), '{}') AS document
FROM payments p
WHERE p.id = ANY ($2::text[])
