-- Requests whose response contained another tenant's record or payment, because a key was looked up
-- without its scope.
-- $1 timestamptz: the start time; $2 bigint: the row limit.
-- There is no amount, because this leaks data but charges nobody. All requests with one key share a
-- row.
-- roles: api_requests.scope, api_requests.answered_scope
WITH told AS (
  SELECT DISTINCT ON (r.scope, r.key, r.answered_scope, r.answered_payment) r.scope, r.key, r.order_id, r.at, r.id, r.answered_scope, r.answered_payment
  FROM api_requests r
  WHERE r.at_raw >= {$1 as api_requests.at} AND r.answered_scope <> r.scope
  ORDER BY r.scope, r.key, r.answered_scope, r.answered_payment, r.at DESC, r.id DESC
)
SELECT t.scope, t.key, t.order_id, NULL::text AS ref, t.at, NULL::bigint AS amount, NULL::text AS currency,
  concat_ws(' ', 'the response contained', coalesce('payment ' || t.answered_payment, 'a record'), 'of scope', t.answered_scope) AS what
FROM told t
ORDER BY t.at DESC, t.id DESC
LIMIT $2::bigint
