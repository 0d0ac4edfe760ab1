-- id: I16
-- sentence: Every row can be judged: its status is a mapped word, its time is not in the future.
-- severity: unclear
-- cadence: 10s
-- next: Say in the configuration what the word means, or whose clock is wrong. Until then nobody counts these rows.
-- $1, $2 timestamptz: rows touched after the first and up to the second. Since: 2.
-- No stretch of time holds a row without a time, or from the future: open ones are asked about every time.
-- if payments
(SELECT 'payment' AS scope, p.id::text AS key, p.order_id::text AS order_id, p.id::text AS payment_id, p.provider_ref::text AS ref, p.amount, p.currency,
  p.changed_at AS at,
  CASE WHEN p.created_at IS NULL THEN 'the time of creation is NULL'
    WHEN p.created_at > now() + interval '2 minutes' THEN 'the time of creation is in the future'
    ELSE 'no state is mapped for status ' || coalesce(p.status, 'NULL') END AS detail
FROM (
  SELECT p.id, p.order_id, p.provider_ref, p.amount, p.currency, p.status, p.created_at, p.changed_at
  FROM payments p
  WHERE {$1 touched payments.changed_at} AND (p.is_unnamed OR p.created_at IS NULL OR p.created_at > now() + interval '2 minutes')
  UNION
  SELECT p.id, p.order_id, p.provider_ref, p.amount, p.currency, p.status, p.created_at, p.changed_at
  FROM payments p
  WHERE p.is_unfinished AND (p.created_at_raw IS NULL OR p.created_at_raw > {(-120) seconds before payments.created_at})
) p
ORDER BY p.changed_at DESC, p.id
LIMIT 200)
-- end
-- if payments, idempotency_keys.status, idempotency_keys.done
UNION ALL
-- end
-- if idempotency_keys.status, idempotency_keys.done
(SELECT k.scope, k.key::text AS key, k.order_id::text AS order_id, k.payment_id::text AS payment_id, NULL::text AS ref, NULL::bigint AS amount,
  NULL::text AS currency, k.changed_at AS at, 'no state is mapped for status ' || coalesce(k.status, 'NULL') AS detail
FROM idempotency_keys k
WHERE k.created_at_raw > {$1 as idempotency_keys.created_at} AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
  AND (k.is_in_progress OR k.is_done OR k.is_failed) IS NOT TRUE
ORDER BY k.changed_at DESC, k.key
LIMIT 200)
-- end
