-- The reference, the order's code and the account under which the provider knows each of these payments,
-- and the times at which the rows of its order were first created and last changed.
-- $1 jsonb: the payments, [{"n": 0, "payment": "…", "order": "…", "tenant": "…"}].
WITH asked AS MATERIALIZED (
  SELECT (c.one ->> 'n')::bigint AS n, c.one ->> 'payment' AS payment, c.one ->> 'order' AS order_id, c.one ->> 'tenant' AS tenant
  FROM jsonb_array_elements($1::jsonb) AS c (one)
),
own AS MATERIALIZED (
  SELECT a.n, min(p.reference) AS reference, min(nullif(p.provider_account, '')) AS provider_account
  FROM asked a JOIN payments p ON p.id_raw = {a.payment as payments.id} AND {payments p in a.tenant}
  GROUP BY a.n
),
codes AS MATERIALIZED (
  SELECT a.n, min(o.code) AS code FROM asked a JOIN orders o ON o.id_raw = {a.order_id as orders.id} AND {orders o in a.tenant} GROUP BY a.n
),
lives AS MATERIALIZED (
  SELECT t.n, min(t.created_at) AS began_at, max(t.changed_at) AS changed_at
  FROM (
    SELECT a.n, p.created_at, p.changed_at FROM asked a JOIN payments p ON p.id_raw = {a.payment as payments.id} AND {payments p in a.tenant}
-- if payments.once or not payments
    UNION ALL
    SELECT a.n, p.created_at, p.changed_at FROM asked a JOIN payments p ON p.order_id_raw = {a.order_id as payments.order_id} AND {payments p ordered in a.tenant}
  -- if idempotency_keys.order_id
    UNION ALL
    SELECT a.n, k.created_at, k.changed_at FROM asked a JOIN idempotency_keys k ON k.order_id_raw = {a.order_id as idempotency_keys.order_id}
      AND {idempotency_keys k ordered in a.tenant}
  -- end
  -- if orders.created_at
    UNION ALL
    SELECT a.n, o.created_at, NULL::timestamptz FROM asked a JOIN orders o ON o.id_raw = {a.order_id as orders.id} AND {orders o in a.tenant}
  -- end
-- end
  ) t
  GROUP BY t.n
)
SELECT a.n AS nth, w.reference, c.code AS order_code, w.provider_account, l.changed_at,
-- if payments.unfinished or idempotency_keys or orders.created_at
  l.began_at
-- else
  -- Rows are written only for outcomes, so an attempt whose outcome was lost may be much older than all of them.
  l.began_at - interval '3 days' AS began_at
-- end
FROM asked a
LEFT JOIN own w ON w.n = a.n
LEFT JOIN codes c ON c.n = a.n
LEFT JOIN lives l ON l.n = a.n
ORDER BY a.n
