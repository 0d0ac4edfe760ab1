-- A sample of the operations that the service has finished: of each outcome, age and provider, and mostly recent paid ones.
-- $1 bigint: the row limit. $2 text[]: the keys and payments that unstuck has decided, which do not show what the service writes.
WITH
-- if idempotency_keys, not payments.unfinished
-- The payment row is written last or never, so the record stands for the operation. Other client errors than 402, such as
-- a validation error, are no declines.
recent AS MATERIALIZED (
  (SELECT k.scope, k.key, k.provider, k.created_at, k.is_done, k.is_failed, k.response_code, 0 AS age FROM idempotency_keys k
  ORDER BY k.created_at_raw DESC LIMIT 5000)
  UNION ALL
  (SELECT k.scope, k.key, k.provider, k.created_at, k.is_done, k.is_failed, k.response_code, 1 FROM idempotency_keys k
  WHERE k.created_at_raw < {604800 seconds before idempotency_keys.created_at} ORDER BY k.created_at_raw DESC LIMIT 200)
),
finished AS MATERIALIZED (
  SELECT r.scope, r.key, r.provider, r.created_at, max(r.age) AS age, NULL::text AS payment_id,
    CASE WHEN r.is_failed OR r.response_code = 402 THEN 'declined' ELSE 'paid' END AS outcome
  FROM recent r
  WHERE ((r.is_done AND (coalesce(r.response_code, 200) BETWEEN 200 AND 299 OR r.response_code = 402))
    OR (r.is_failed AND coalesce(r.response_code, 402) = 402))
    AND 'key ' || r.key NOT IN (SELECT unnest($2::text[]))
  GROUP BY r.scope, r.key, r.provider, r.created_at, 7
),
-- else
recent AS MATERIALIZED (
  (SELECT p.id, p.tenant, p.provider, p.created_at, p.status, p.amount, 0 AS age FROM payments p ORDER BY p.created_at_raw DESC LIMIT 5000)
  UNION ALL
  (SELECT p.id, p.tenant, p.provider, p.created_at, p.status, p.amount, 1 FROM payments p
  WHERE p.created_at_raw < {172800 seconds before payments.created_at} ORDER BY p.created_at_raw DESC LIMIT 200)
  UNION ALL
  (SELECT p.id, p.tenant, p.provider, p.created_at, p.status, p.amount, 2 FROM payments p
  WHERE p.created_at_raw < {1209600 seconds before payments.created_at} ORDER BY p.created_at_raw DESC LIMIT 200)
),
-- Nobody is charged for a free order.
finished AS MATERIALIZED (
  SELECT r.id AS payment_id, r.tenant, r.provider, r.created_at, max(r.age) AS age,
    CASE r.status WHEN 'succeeded' THEN 'paid' WHEN 'failed' THEN 'declined' ELSE 'refunded' END AS outcome
  FROM recent r
  WHERE r.status IN ('succeeded', 'failed', 'refunded') AND (r.amount > 0) IS NOT FALSE
    AND 'payment ' || r.id NOT IN (SELECT unnest($2::text[]))
  GROUP BY r.id, r.tenant, r.provider, r.created_at, r.status
),
-- end
-- A provider may not list the newest charges yet, so those of the last ten minutes come last. The four newest paid payments are
-- taken all the same, because only their rows are among the newest of a busy table.
chosen AS MATERIALIZED (
  SELECT f.* FROM finished f
  ORDER BY (f.outcome = 'paid' AND row_number() OVER (PARTITION BY f.outcome ORDER BY f.created_at DESC) <= 4) DESC,
    row_number() OVER (PARTITION BY f.outcome, f.age, f.provider
      ORDER BY f.created_at > now() - interval '10 minutes', f.created_at DESC)
    * CASE WHEN f.outcome = 'paid' THEN 1 ELSE 4 END * CASE WHEN f.age = 0 THEN 1 ELSE 4 END, f.created_at DESC
  LIMIT $1::bigint
),
listed_ids AS (
  SELECT c.payment_id AS id FROM chosen c
),
{shared_payment_ids}
-- if idempotency_keys, not payments.unfinished
SELECT jsonb_build_object('scope', c.scope, 'key', c.key, 'payment', c.payment_id, 'outcome', c.outcome) AS document
FROM chosen c
-- else
SELECT jsonb_build_object('scope', p.scope, 'payment', c.payment_id, 'outcome', c.outcome, 'key',
  {operation_key}
  ) AS document
FROM chosen c
JOIN payments p ON p.id_raw = {c.payment_id as payments.id} AND {payments p in c.tenant}
-- end
ORDER BY c.outcome <> 'paid', c.created_at DESC
