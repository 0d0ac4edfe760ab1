-- The record $1, $2: its order `me`, and the payments `of_order` that carry its key or that order.
me AS (
-- if reference
  SELECT coalesce(
    (SELECT k.order_id FROM idempotency_keys k WHERE k.scope = $1::text AND k.key = $2::text),
    (SELECT min(p.order_id) FROM payments p WHERE p.scope = $1::text AND p.key = $2::text)
  ) AS order_id
-- else
  SELECT p.order_id FROM payments p WHERE p.scope = $1::text AND p.key = {$2 as payments.key} LIMIT 1
-- end
),
of_order AS (
  SELECT p.id::text, p.order_id::text, p.scope, p.key::text, p.customer_id::text, p.status, p.status_word, p.amount, p.currency, p.provider,
    p.provider_ref::text, p.created_at, p.changed_at
  FROM payments p
  WHERE (p.scope = $1::text AND p.key = {$2 as payments.key}) OR p.order_id = (SELECT me.order_id FROM me)
),
