-- What decides whether an operation's customer is served: the state of its order, and whether its record would be replayed.
-- $1 unstuck.target.
-- tenant: ($1).tenant
WITH its AS MATERIALIZED (
  SELECT ($1).scope AS scope, ($1).key AS key, ($1).order_id AS order_id
),
-- if distributed
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE {idempotency_keys k of ($1).scope, ($1).key}
),
-- end
{order_standing}
SELECT jsonb_build_object(
  'order_standing', o.standing, 'order_status', o.status, 'order_version', o.version, 'order_must_be_paid', o.must_be_paid,
  'order_is_written', {has orders.written}, 'order_has_other_payment', o.has_other_payment, 'order_is_waiting', o.is_waiting,
  'order_ignores_case', {has payments.caseless_order or idempotency_keys.caseless_order},
  'expires_at', CASE WHEN k.is_done THEN k.expires_at END,
  'lacks_response', k.is_done AND (({has idempotency_keys.response_code} AND k.response_code IS NULL)
    OR (k.lacks_body AND k.response_code IS DISTINCT FROM 204)))
FROM its i
LEFT JOIN order_standing o ON true
LEFT JOIN near_idempotency_keys k ON {idempotency_keys k of i.scope, i.key}
LIMIT 1
