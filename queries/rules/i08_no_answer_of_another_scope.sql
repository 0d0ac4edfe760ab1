-- id: I8
-- sentence: No request was answered with a record or payment of another scope.
-- severity: critical
-- cadence: 10s
-- next: One tenant saw another's answer: treat it as a data leak. The key is looked up without its scope; escalate it to the service's team.
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
-- roles: reference
SELECT
  r.scope,
  r.key,
  r.order_id,
  r.answered_payment AS payment_id,
  p.provider_ref AS ref,
  coalesce(p.amount, r.amount) AS amount,
  coalesce(p.currency, r.currency) AS currency,
  r.at,
  concat_ws(' ', r.method, r.route, 'answered', r.status::text, 'from scope', coalesce(nullif(r.answered_scope, r.scope), p.scope)) AS detail
FROM api_requests r
LEFT JOIN payments p ON p.id = r.answered_payment
WHERE r.at > $1::timestamptz AND r.at <= $2::timestamptz
  AND (r.answered_scope <> r.scope OR p.scope <> r.scope)
ORDER BY r.at DESC, r.id DESC
LIMIT 200
