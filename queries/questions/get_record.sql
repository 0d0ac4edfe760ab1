-- One record whole, with the payment it is about and the other payments of its order.
-- $1 text: scope; $2 text: key. Since: 1.
-- last_attempt_at is the last time a charge may have been sent: the latest charge call or take by anybody but an operator.
WITH own_key AS (
  SELECT k.* FROM idempotency_keys k WHERE k.scope = $1::text AND k.key = {$2 as idempotency_keys.key} LIMIT 1
),
line AS MATERIALIZED (
  SELECT coalesce(k.created_at, pay.created_at) AS created_at, k.fingerprint, k.response_code::int AS response_code, pay.id AS own_payment,
-- if reference
    k.provider_key, greatest(k.created_at, called.last_at, taken.last_at) AS last_attempt_at,
    coalesce(k.order_id, pay.order_id) AS own_order, coalesce(k.provider, pay.provider) AS own_provider,
    coalesce(k.provider_ref, pay.provider_ref) AS own_ref,
-- else
    pay.provider_key, k.locked_at AS last_attempt_at, pay.order_id AS own_order, NULL::text AS own_provider, pay.provider_ref AS own_ref,
-- end
  {record_columns}
  FROM own_key k
-- if reference
  {its_payment}
  {its_history}
-- else
  FULL JOIN (SELECT p.* FROM payments p WHERE p.scope = $1::text AND p.key = {$2 as payments.key} LIMIT 1) pay ON false
-- end
  ORDER BY pay.id
  LIMIT 1
),
-- These two name no row of the question around them: so each shard can answer them.
siblings AS MATERIALIZED (
  SELECT p.* FROM payments p
  WHERE p.order_id = (SELECT l.own_order FROM line l) AND p.id IS DISTINCT FROM (SELECT l.own_payment FROM line l)
  ORDER BY p.created_at, p.id
  LIMIT 20
),
carriers AS MATERIALIZED (
  SELECT p.id, p.created_at FROM payments p
  WHERE p.provider_ref = (SELECT l.own_ref FROM line l) AND (p.provider = (SELECT l.own_provider FROM line l)) IS NOT FALSE
    AND p.id IS DISTINCT FROM (SELECT l.own_payment FROM line l)
)
SELECT l.*,
  (
    SELECT coalesce(jsonb_agg(jsonb_build_object('payment_id', o.id::text, 'status', o.status, 'amount', o.amount, 'currency', o.currency,
      'provider_ref', o.provider_ref::text, 'scope', o.scope, 'key', o.key::text) ORDER BY o.created_at, o.id), '[]'::jsonb)
    FROM siblings o
  ) AS siblings,
  (SELECT c.id::text FROM carriers c ORDER BY c.created_at, c.id LIMIT 1) AS ref_owner
FROM line l
LIMIT 1
