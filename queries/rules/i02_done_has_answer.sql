-- id: I2
-- sentence: A done record has a response code and a body.
-- severity: critical
-- cadence: 10s
-- next: Do not replay the record, because the client would get an empty response. Look the payment up at the provider, and escalate it to the service's team.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- The partial index contains only violations, so checking all rows costs as little as checking the
-- last few seconds.
-- roles: idempotency_keys.done, idempotency_keys.response_code, idempotency_keys.response_body
SELECT
  k.scope,
  k.key,
  k.order_id,
  NULL::text AS payment_id,
  k.provider_ref AS ref,
  NULL::bigint AS amount,
  NULL::text AS currency,
  k.changed_at AS at,
  CASE
    WHEN k.response_code IS NULL AND k.response_body IS NULL THEN 'no response code and no body'
    WHEN k.response_code IS NULL THEN 'no response code'
    ELSE 'response code ' || k.response_code::text || ' without a body'
  END AS detail
FROM {idempotency_keys: changed} k
WHERE k.is_done AND (k.response_code IS NULL OR k.lacks_body) AND k.response_code IS DISTINCT FROM 204
  AND k.changed_at_raw {> $1 as idempotency_keys.changed_at} AND k.changed_at_raw <= {$2 as idempotency_keys.changed_at}
ORDER BY k.changed_at DESC, k.scope, k.key
LIMIT 10000
