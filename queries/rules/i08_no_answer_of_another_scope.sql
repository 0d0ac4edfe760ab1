-- id: I8
-- sentence: No response contains a record or payment of another scope.
-- severity: critical
-- cadence: 10s
-- next: Escalate this data leak to the service's team. One tenant saw another's response, because the service looks keys up without their scope.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- roles: api_requests.scope, api_requests.answered_scope or api_requests.answered_payment
-- if distributed
WITH near_api_requests AS MATERIALIZED (
  SELECT r.* FROM api_requests r WHERE r.at_raw {> $1 as api_requests.at} AND r.at_raw <= {$2 as api_requests.at}
),
near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.id_raw IN (SELECT {r.answered_payment as payments.id} FROM near_api_requests r)
)
-- end
SELECT
  r.scope,
  r.key,
  r.order_id,
  r.answered_payment AS payment_id,
  p.provider_ref AS ref,
  coalesce(p.amount, r.amount) AS amount,
  coalesce(p.currency, r.currency) AS currency,
  r.at,
  concat_ws(' ', r.method, r.route, 'returned', r.status::text, 'from scope', coalesce(nullif(r.answered_scope, r.scope), p.scope)) AS detail
FROM near_api_requests r
LEFT JOIN near_payments p ON p.id_raw = {r.answered_payment as payments.id}
WHERE r.at_raw {> $1 as api_requests.at} AND r.at_raw <= {$2 as api_requests.at}
  AND (r.answered_scope <> r.scope OR (p.has_record AND p.scope <> r.scope))
ORDER BY r.at DESC, r.id DESC
LIMIT 10000
