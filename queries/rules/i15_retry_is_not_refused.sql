-- id: I15
-- sentence: No retry with the order, amount and currency of its key's first use is refused as another request.
-- severity: caution
-- cadence: 10s
-- next: Compare what the fingerprint covers: time, header or order of fields. Until then clients make new keys and may pay twice.
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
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
  count(*)::text || ' refused with 422, last by ' || coalesce(max(r.pod), 'an unknown pod') AS detail
FROM api_requests r
JOIN payments p ON {payments p of r.scope, r.key} AND p.order_id = r.order_id AND p.amount = r.amount AND upper(p.currency) = upper(r.currency)
WHERE r.status = 422 AND r.is_replayed IS NOT TRUE
    AND r.at_raw > {$1 as api_requests.at} AND r.at_raw <= {$2 as api_requests.at}
GROUP BY r.scope, r.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency
ORDER BY max(r.at) DESC, r.scope, r.key, p.id
LIMIT 200
