-- id: I13
-- sentence: The checkout of a paid order finishes, and is never rolled back.
-- severity: caution
-- cadence: 10s
-- next: The order is paid, but the checkout did not finish. Do not roll it back. Find out what its next step is waiting for, and retry that step.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2. $3 jsonb: policy.
-- A stalled saga's rows do not change, so every open saga is checked each time. Without a limit,
-- only a rollback is reported, because a healthy step may wait for days.
-- roles: saga_steps
WITH past AS (
  SELECT s.saga_id_raw, min(s.position) AS pivot_at
  FROM saga_steps s
  WHERE s.is_pivot AND (s.is_done OR s.is_compensated)
    AND s.saga_id_raw IN (SELECT o.saga_id_raw FROM saga_steps o WHERE NOT o.is_done)
  GROUP BY s.saga_id_raw
),
state AS (
  SELECT
    s.saga_id,
    max(s.order_id) AS order_id,
    max(s.updated_at) AS at,
    string_agg(s.step, ', ' ORDER BY s.position) FILTER (WHERE s.is_compensated) AS undone,
    string_agg(s.step, ', ' ORDER BY s.position) FILTER (WHERE (s.is_done OR s.is_compensated) IS NOT TRUE AND s.position > past.pivot_at) AS waiting
  FROM past
  JOIN saga_steps s ON s.saga_id_raw = past.saga_id_raw
  GROUP BY s.saga_id
)
-- if distributed
, near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.order_id_raw IN (SELECT {t.order_id as payments.order_id} FROM state t)
)
-- end
SELECT
  pay.scope,
  pay.key,
  t.order_id,
  pay.id AS payment_id,
  t.saga_id AS ref,
  pay.amount,
  pay.currency,
  t.at,
  CASE
    WHEN t.undone IS NOT NULL THEN 'rolled back although the order is paid: ' || t.undone
    ELSE 'no progress for ' || round(extract(epoch FROM now() - t.at))::text || ' s, waiting at ' || t.waiting
  END AS detail
FROM state t
LEFT JOIN LATERAL (
  SELECT p.scope, p.key, p.id, p.amount, p.currency
  FROM near_payments p
  WHERE p.order_id_raw = {t.order_id as payments.order_id}
  ORDER BY CASE p.status WHEN 'succeeded' THEN 0 ELSE 1 END, p.created_at DESC, p.id_raw
  LIMIT 1
) pay ON true
WHERE (t.undone IS NOT NULL AND t.at > $1::timestamptz AND t.at <= $2::timestamptz)
  OR (t.undone IS NULL AND t.waiting IS NOT NULL AND t.at < now() - interval '1 second' * ($3::jsonb ->> 'saga_limit_s')::bigint)
ORDER BY t.at DESC, t.saga_id
LIMIT 10000
