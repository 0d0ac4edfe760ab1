-- The succeeded payments `paid_rows` whose five minutes of grace ended after $1 and up to $2. $3 jsonb: policy.
-- Cancelling an order does not change its payment, so a check of the present also reads the 1,000
-- newest payments of the last three days.
paid_rows AS MATERIALIZED (
  SELECT p.scope, p.key, p.id, p.tenant, p.order_id, p.provider_ref, p.amount, p.currency, p.created_at, p.changed_at
  FROM {payments: changed 300} p
  WHERE p.is_succeeded AND p.is_refunded IS NOT TRUE AND (
    (p.changed_at_raw {> ($1::timestamptz - interval '5 minutes') as payments.changed_at}
      AND p.changed_at_raw <= {($2::timestamptz - interval '5 minutes') as payments.changed_at})
    OR (p.changed_at_raw IS NULL AND p.created_at_raw {> ($1::timestamptz - interval '5 minutes') as payments.created_at}
      AND p.created_at_raw <= {($2::timestamptz - interval '5 minutes') as payments.created_at}))
  UNION
  (SELECT p.scope, p.key, p.id, p.tenant, p.order_id, p.provider_ref, p.amount, p.currency, p.created_at, p.changed_at
  FROM {payments: newest 0 to 1000} p
  WHERE $2::timestamptz > now() - interval '1 second' * (180 + coalesce(($3::jsonb ->> 'grace_s')::bigint, 0))
    AND p.is_succeeded AND p.is_refunded IS NOT TRUE AND p.changed_at <= $2::timestamptz - interval '5 minutes'
    AND p.created_at_raw > {(now() - interval '3 days') as payments.created_at}
  ORDER BY p.created_at_raw DESC
  LIMIT 1000)
),
