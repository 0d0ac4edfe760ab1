-- id: I9
-- sentence: No order gets several keys within the retry window, as when a client makes a key per attempt.
-- severity: caution
-- cadence: 10s
-- next: Look up every payment of the order at the provider. Tell the client's team to create one key per purchase and reuse it on every retry.
-- needs: retry_window_s
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2. $3 jsonb: policy.
-- Two keys show up as two records or two payments of one order. Rule I5 covers a payment without a
-- record next to a key without a payment.
-- roles: payments.once, idempotency_keys.order_id or payments.keyed
WITH
-- if distributed
touched AS MATERIALIZED (
  SELECT k.order_id FROM idempotency_keys k
  WHERE k.created_at_raw {> $1 as idempotency_keys.created_at} AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
  UNION
  SELECT p.order_id FROM payments p WHERE p.created_at_raw {> $1 as payments.created_at} AND p.created_at_raw <= {$2 as payments.created_at}
),
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE k.order_id_raw IN (SELECT {t.order_id as idempotency_keys.order_id} FROM touched t)
),
near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.order_id_raw IN (SELECT {t.order_id as payments.order_id} FROM touched t)
),
-- end
-- These are joins, because without an index on the order a correlated subquery reads the table once for each new row.
gathered AS (
  SELECT t.order_id
  FROM (
-- if scanned
    -- As in I1, an array makes the planner scan once.
    SELECT unnest(array_agg(n.order_id)) AS order_id, unnest(array_agg(n.order_id_raw)) AS order_id_raw FROM (
-- end
    -- if distributed
    SELECT DISTINCT k.order_id, k.order_id_raw FROM near_idempotency_keys k
    -- else
    SELECT DISTINCT k.order_id, k.order_id_raw FROM {idempotency_keys: changed} k
    -- end
    WHERE k.order_id IS NOT NULL AND k.created_at_raw {> $1 as idempotency_keys.created_at} AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
-- if scanned
    ) n
-- end
  ) t
  JOIN near_idempotency_keys o ON o.order_id_raw = t.order_id_raw
  GROUP BY t.order_id HAVING count(*) > 1
  UNION
  SELECT t.order_id
  FROM (
-- if scanned
    -- As in I1, an array makes the planner scan once.
    SELECT unnest(array_agg(n.order_id)) AS order_id, unnest(array_agg(n.order_id_raw)) AS order_id_raw FROM (
-- end
    -- if distributed
    SELECT DISTINCT p.order_id, p.order_id_raw FROM near_payments p
    -- else
    SELECT DISTINCT p.order_id, p.order_id_raw FROM {payments: changed} p
    -- end
    WHERE p.order_id IS NOT NULL AND p.created_at_raw {> $1 as payments.created_at} AND p.created_at_raw <= {$2 as payments.created_at}
-- if scanned
    ) n
-- end
  ) t
  JOIN near_payments o ON o.order_id_raw = t.order_id_raw
  GROUP BY t.order_id HAVING count(DISTINCT o.id) > 1
),
used AS (
  SELECT u.order_id, u.scope, min(u.key) AS key, u.sent_key, min(u.at) AS at
  FROM (
    SELECT k.order_id, k.scope, k.key, k.key AS sent_key, k.created_at AS at
    FROM gathered t
    JOIN near_idempotency_keys k ON k.order_id_raw = {t.order_id as idempotency_keys.order_id}
    UNION ALL
    SELECT p.order_id, p.scope, p.key, p.idempotency_key, p.created_at
    FROM gathered t
    JOIN near_payments p ON p.order_id_raw = {t.order_id as payments.order_id} AND p.idempotency_key IS NOT NULL
  ) u
  GROUP BY u.order_id, u.scope, u.sent_key
),
in_turn AS (
  SELECT u.order_id, u.scope, u.key, u.sent_key, u.at,
    lag(u.at) OVER (PARTITION BY u.order_id ORDER BY u.at, u.scope, u.key) AS at_before,
    lag(u.sent_key) OVER (PARTITION BY u.order_id ORDER BY u.at, u.scope, u.key) AS key_before
  FROM used u
)
SELECT
  i.scope,
  i.key,
  i.order_id,
  pay.id AS payment_id,
  pay.provider_ref AS ref,
  pay.amount,
  pay.currency,
  i.at,
  'key ' || i.sent_key || ' came ' || round(extract(epoch FROM i.at - i.at_before))::text || ' s after key ' || i.key_before AS detail
FROM in_turn i
LEFT JOIN LATERAL (
  SELECT p.id, p.provider_ref, p.amount, p.currency
  FROM near_payments p
  WHERE {payments p is i.scope, i.key}
  ORDER BY p.created_at DESC, p.id_raw
  LIMIT 1
) pay ON true
WHERE i.at - i.at_before <= interval '1 second' * ($3::jsonb ->> 'retry_window_s')::bigint
ORDER BY i.at DESC, i.order_id, i.scope, i.key
LIMIT 10000
