-- id: I7
-- sentence: No lease is shorter than the provider timeout, which would let two workers send one charge.
-- severity: critical
-- cadence: 10s
-- next: Make the lease longer than the provider timeout. Then look up every listed payment, because its charge may have been sent twice.
-- needs: provider_timeout_s unless provider_calls.timeout_ms
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2. $3 jsonb: policy.
-- The timeout is that of the calls made under the lease, or the policy's if there were none. Only
-- leases shorter than the longest timeout in the time range are checked. Operators' leases are left
-- out, because an operator never sends a charge.
-- roles: attempts.record, attempts.lease_until
-- if distributed
WITH operations AS MATERIALIZED (
  SELECT DISTINCT a.scope, a.key FROM attempts a WHERE a.started_at_raw {> $1 as attempts.started_at} AND a.started_at_raw <= {$2 as attempts.started_at}
),
{near_rows}
-- end
SELECT
  a.scope,
  a.key,
  coalesce(k.order_id, pay.order_id) AS order_id,
  pay.id AS payment_id,
  k.provider_ref AS ref,
  pay.amount,
  pay.currency,
  a.started_at AS at,
  concat_ws(' ', 'attempt', a.attempt::text, 'by ' || a.worker || ':', 'lease of',
    round(extract(epoch FROM a.lease_until - a.started_at) * 1000)::bigint::text, 'ms, provider timeout of',
    coalesce(used.timeout_ms, ($3::jsonb ->> 'provider_timeout_s')::bigint * 1000)::text, 'ms') AS detail
FROM near_attempts a
LEFT JOIN LATERAL (
  SELECT max(c.timeout_ms)::bigint AS timeout_ms
  FROM near_provider_calls c
  WHERE {provider_calls c of a.scope, a.key} AND c.at >= a.started_at
    AND c.at < coalesce((SELECT min(n.started_at) FROM near_attempts n WHERE {attempts n of a.scope, a.key} AND n.attempt = a.attempt + 1),
      'infinity'::timestamptz)
) used ON true
LEFT JOIN near_idempotency_keys k ON {idempotency_keys k of a.scope, a.key}
LEFT JOIN LATERAL (
  SELECT p.id, p.order_id, p.amount, p.currency
  FROM near_payments p
  WHERE {payments p of a.scope, a.key}
  ORDER BY p.created_at DESC, p.id_raw
  LIMIT 1
) pay ON true
WHERE a.started_at_raw {> $1 as attempts.started_at} AND a.started_at_raw <= {$2 as attempts.started_at}
  AND starts_with(a.worker, 'operator:') IS NOT TRUE
  AND a.lease_until - a.started_at < (SELECT interval '1 millisecond' * greatest(($3::jsonb ->> 'provider_timeout_s')::bigint * 1000, max(c.timeout_ms))
    FROM provider_calls c WHERE c.at_raw {> $1 as provider_calls.at} AND c.at_raw <= {($2::timestamptz + interval '10 minutes') as provider_calls.at})
  AND a.lease_until - a.started_at < interval '1 millisecond' * coalesce(used.timeout_ms, ($3::jsonb ->> 'provider_timeout_s')::bigint * 1000)
ORDER BY a.started_at DESC, a.id_raw DESC
LIMIT 10000
