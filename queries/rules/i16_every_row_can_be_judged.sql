-- id: I16
-- sentence: Every open row has a known status and no timestamp in the future.
-- severity: unclear
-- cadence: 10s
-- next: Ask the service's team what the status means and add it to the mapping, or find out which clock is wrong. Until then these rows are not counted.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- Signals compare timestamps with the current time, so a payment dated tomorrow never counts as
-- pending too long, and a lease of a year never expires. The 1,000 newest leases are checked every
-- time.
-- roles: payments or idempotency_keys.status, payments or idempotency_keys.done
WITH odd AS (
  SELECT p.scope, p.key, p.order_id, p.id AS payment_id, p.amount, p.currency, p.changed_at AS at,
    CASE WHEN p.is_unnamed THEN 'payments.status is ' || coalesce(p.status_word, 'NULL') ELSE 'payments.created_at is NULL or in the future' END AS detail
  FROM {payments: changed} p
  WHERE {$1 touched payments.changed_at} AND (p.is_unnamed OR (NOT p.is_unfinished AND (p.created_at <= now() + interval '2 minutes') IS NOT TRUE))
  UNION ALL
  SELECT p.scope, p.key, p.order_id, p.id, p.amount, p.currency, p.created_at,
    'payments.created_at is ' || CASE WHEN p.created_at IS NULL THEN 'NULL' ELSE 'in the future' END
  FROM {payments: open} p
  WHERE p.is_unfinished AND (p.created_at_raw IS NULL OR p.created_at_raw > {(-120) seconds before payments.created_at})
-- if idempotency_keys.status, idempotency_keys.done
  UNION ALL
  SELECT k.scope, k.key, k.order_id, NULL, NULL, NULL, k.created_at, 'idempotency_keys.status is ' || coalesce(k.status, 'NULL')
  FROM {idempotency_keys: changed} k
  WHERE (k.is_in_progress OR k.is_done OR k.is_failed OR k.is_unknown) IS NOT TRUE
    AND k.created_at_raw {> $1 as idempotency_keys.created_at} AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
-- end
-- if idempotency_keys.unfinished
  UNION ALL
  SELECT k.scope, k.key, k.order_id, NULL, NULL, NULL, k.created_at,
    CASE WHEN k.created_at > now() + interval '2 minutes' THEN 'idempotency_keys.created_at is in the future'
      ELSE 'the record''s lease expires more than a day from now' END
  FROM (
    SELECT k.scope, k.key, k.order_id, k.created_at, k.lease_until
    FROM {idempotency_keys: open} k
    WHERE k.is_in_progress AND k.created_at_raw {> $1 as idempotency_keys.created_at} AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
    UNION
    (SELECT k.scope, k.key, k.order_id, k.created_at, k.lease_until
    FROM {idempotency_keys: open} k
    WHERE k.is_in_progress
    ORDER BY k.created_at_raw DESC
    LIMIT 1000)
  ) k
  WHERE k.created_at > now() + interval '2 minutes' OR k.lease_until > now() + interval '1 day'
-- end
)
SELECT o.scope, o.key, o.order_id, o.payment_id, NULL::text AS ref, o.amount, o.currency, o.at, o.detail
FROM odd o
ORDER BY o.at DESC, o.scope, o.key, o.payment_id
LIMIT 10000
