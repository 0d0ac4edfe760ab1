-- One record whole, with the payment it is about and the other payments of its order.
-- $1 text: scope; $2 text: key. Since: 1.
-- last_attempt_at is the last time a charge may have been sent: the latest charge call or take by anybody but an operator.
WITH own_key AS (
  SELECT k.* FROM idempotency_keys k WHERE k.scope = $1::text AND k.key = {$2 as idempotency_keys.key} LIMIT 1
)
SELECT coalesce(k.created_at, pay.created_at) AS created_at, k.fingerprint, k.response_code::int AS response_code,
-- if reference
  k.provider_key, greatest(k.created_at, called.last_at, taken.last_at) AS last_attempt_at,
-- else
  pay.provider_key, k.locked_at AS last_attempt_at,
-- end
  (
    SELECT coalesce(jsonb_agg(jsonb_build_object('payment_id', o.id::text, 'status', o.status, 'amount', o.amount, 'currency', o.currency,
      'provider_ref', o.provider_ref::text, 'scope', o.scope, 'key', o.key::text) ORDER BY o.created_at, o.id), '[]'::jsonb)
    FROM (SELECT p.* FROM payments p WHERE p.order_id = its.order_id AND p.id IS DISTINCT FROM pay.id ORDER BY p.created_at, p.id LIMIT 20) o
  ) AS siblings,
  (
    SELECT (array_agg(p.id::text ORDER BY p.created_at, p.id))[1] FROM payments p
    WHERE p.provider_ref = its.provider_ref AND (p.provider = its.provider) IS NOT FALSE AND p.id IS DISTINCT FROM pay.id
  ) AS ref_owner,
{record_columns}
FROM own_key k
-- if reference
{its_payment}
{its_history}
CROSS JOIN LATERAL (SELECT coalesce(k.order_id, pay.order_id), coalesce(k.provider, pay.provider), coalesce(k.provider_ref, pay.provider_ref))
-- else
FULL JOIN (SELECT p.* FROM payments p WHERE p.scope = $1::text AND p.key = {$2 as payments.key} LIMIT 1) pay ON false
CROSS JOIN LATERAL (SELECT pay.order_id, NULL::text, pay.provider_ref)
-- end
  AS its (order_id, provider, provider_ref)
ORDER BY pay.id
LIMIT 1
