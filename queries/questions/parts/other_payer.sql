-- The `id` of another payment that paid the order of the unstuck.target $1.
-- if payments
SELECT o.id
FROM payments o
WHERE o.order_id_raw = {($1).order_id as payments.order_id} AND {payments o ordered in ($1).tenant}
  AND o.id IS DISTINCT FROM ($1).payment_id AND o.is_succeeded
ORDER BY o.id_raw
-- else
SELECT 'of key ' || k.key
FROM idempotency_keys k
WHERE k.order_id_raw = {($1).order_id as idempotency_keys.order_id} AND (k.scope, k.key) <> (($1).scope, ($1).key)
  AND k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299
ORDER BY k.key
-- end
LIMIT 1
