-- The newest unfinished records and payments, and the orders of those payments that nothing has paid.
-- $1 bigint: the row limit for each of them. A record with a huge key is left out, because its whole row would be read.
WITH open_payments AS MATERIALIZED (
  SELECT p.id, p.tenant, p.order_id, p.created_at, p.provider_ref,
-- if idempotency_keys
    p.has_record AND EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.scope = p.scope AND k.key = p.key) AS has_record
-- else
    false AS has_record
-- end
  FROM {payments: open} p WHERE p.is_unfinished ORDER BY p.created_at_raw DESC LIMIT $1::bigint
),
open_records AS MATERIALIZED (
  SELECT k.scope, k.key, k.order_id, k.created_at, k.provider_ref FROM {idempotency_keys: open} k WHERE k.is_open ORDER BY k.created_at_raw DESC LIMIT $1::bigint
),
paid_orders AS MATERIALIZED (
  SELECT o.order_id, p.order_tenant
  FROM open_payments o JOIN payments p ON p.order_id_raw = {o.order_id as payments.order_id} AND {payments p ordered in o.tenant}
  WHERE p.is_succeeded
)
SELECT jsonb_build_object('part', 'payment', 'payment_id', o.id, 'tenant', o.tenant, 'order_id', o.order_id, 'created_at', o.created_at, 'has_charge', o.provider_ref IS NOT NULL,
  'has_record', coalesce(o.has_record, false)) AS document
FROM open_payments o
UNION ALL
SELECT jsonb_build_object('part', 'record', 'scope', r.scope, 'key', r.key, 'order_id', r.order_id, 'created_at', r.created_at, 'has_charge', r.provider_ref IS NOT NULL)
FROM open_records r
WHERE octet_length(r.key) < 4000
UNION ALL
SELECT jsonb_build_object('part', 'order', 'order_id', o.order_id, 'tenant', o.tenant, 'created_at', min(o.created_at), 'has_charge', false)
FROM open_payments o
WHERE o.order_id IS NOT NULL AND NOT EXISTS (SELECT 1 FROM paid_orders d WHERE d.order_id = o.order_id AND (d.order_tenant = o.tenant) IS NOT FALSE)
GROUP BY o.order_id, o.tenant
