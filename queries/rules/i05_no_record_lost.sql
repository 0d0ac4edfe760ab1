-- id: I5
-- sentence: No idempotency record is deleted while its key should still be retained.
-- severity: critical
-- cadence: 10s
-- next: Stop whatever is deleting keys. Until then, every retry by these clients may charge again. Look each payment up at the provider.
-- needs: retention_s
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2. $3 jsonb: policy.
-- Deleting a record does not change its payment, so the 200 newest unfinished payments are checked
-- every time. For other payments, the loss is found when their time range is checked again. A
-- record that was created again, with its own payment, does not replace the lost one.
-- Most payments have their record in the same time range, so only the others are looked up.
-- roles: payments.record_key
WITH alone AS MATERIALIZED (
  SELECT t.scope, t.key
  FROM (
    SELECT p.scope, p.key, p.created_at AS paid_at, NULL::timestamptz AS recorded_at
    FROM {payments: changed} p
    WHERE {$1 touched payments.changed_at}
      AND p.created_at > (SELECT now() - interval '1 second' * ($3::jsonb ->> 'retention_s')::bigint)
    UNION ALL
    SELECT k.scope, k.key, NULL, k.created_at
    FROM {idempotency_keys: changed 2} k
    WHERE k.created_at_raw {> ($1::timestamptz - interval '2 seconds') as idempotency_keys.created_at}
      AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
  ) t
  GROUP BY t.scope, t.key
  HAVING min(t.paid_at) < coalesce(min(t.recorded_at), 'infinity')
),
-- if distributed or payments.scanned_for_link
operations AS MATERIALIZED (
  SELECT a.scope, a.key FROM alone a
  UNION
  (SELECT o.scope, o.key FROM {payments: open} o WHERE o.is_unfinished ORDER BY o.created_at_raw DESC LIMIT 200)
),
{gathered_rows}
,
-- end
asked AS (
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.status, p.created_at, p.changed_at, p.needs_record
  FROM alone a
  JOIN near_payments p ON {payments p of a.scope, a.key}
  WHERE {$1 touched payments.changed_at}
  UNION ALL
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.status, p.created_at, p.changed_at, p.needs_record
  -- if distributed
  FROM (SELECT o.* FROM near_payments o WHERE o.is_unfinished ORDER BY o.created_at_raw DESC LIMIT 200) p
  -- else
  FROM (SELECT o.* FROM {payments: open} o WHERE o.is_unfinished ORDER BY o.created_at_raw DESC LIMIT 200) p
  -- end
  WHERE ({$1 touched payments.changed_at}) IS NOT TRUE
)
SELECT
  p.scope,
  p.key,
  p.order_id,
  p.id AS payment_id,
  p.provider_ref AS ref,
  p.amount,
  p.currency,
  p.changed_at AS at,
  'payment is ' || p.status || CASE WHEN again.at IS NULL THEN ', and its record is missing'
    ELSE ', its record was deleted, and a retry made another payment ' || round(extract(epoch FROM again.at - p.created_at))::text || ' s later' END AS detail
FROM asked p
LEFT JOIN near_idempotency_keys k ON {idempotency_keys k of p.scope, p.key}
LEFT JOIN LATERAL (
  SELECT min(n.created_at) AS at
  FROM near_payments n
  WHERE k.created_at > p.created_at AND {payments n of k.scope, k.key} AND n.id <> p.id AND n.created_at >= k.created_at
) again ON true
WHERE p.created_at > (SELECT now() - interval '1 second' * ($3::jsonb ->> 'retention_s')::bigint)
  AND p.created_at <= (SELECT now() - interval '1 second' * coalesce(($3::jsonb ->> 'grace_s')::bigint, 0))
  AND p.needs_record AND (k.key IS NULL OR again.at IS NOT NULL)
ORDER BY p.changed_at DESC, p.id
LIMIT 10000
