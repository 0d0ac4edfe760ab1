-- id: I15
-- sentence: No retry with the same key, order, amount and currency is refused as a different request.
-- severity: caution
-- cadence: 10s
-- next: Check whether the request fingerprint includes a time, a header or the order of fields. Until it is fixed, clients create new keys and may pay twice.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- roles: api_requests.record, api_requests.order_id, api_requests.amount, api_requests.currency, payments.record
SELECT
  r.scope,
  r.key,
  p.order_id,
  p.id AS payment_id,
  p.provider_ref AS ref,
  p.amount,
  p.currency,
  max(r.at) AS at,
  count(*)::text || ' refused with 422, most recently by ' || coalesce(max(r.pod), 'an unknown pod') AS detail
FROM api_requests r
JOIN payments p ON {payments p of r.scope, r.key} AND p.order_id = r.order_id AND p.amount = r.amount AND upper(p.currency) = upper(r.currency)
WHERE r.status = 422 AND r.is_replayed IS NOT TRUE
    AND r.at_raw {> $1 as api_requests.at} AND r.at_raw <= {$2 as api_requests.at}
GROUP BY r.scope, r.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency
ORDER BY max(r.at) DESC, r.scope, r.key, p.id
LIMIT 10000
