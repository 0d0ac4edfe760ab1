-- id: I20
-- sentence: Customers are not billed the same amount twice, for two purchases, more often than is usual in this shop.
-- severity: caution
-- cadence: 300s
-- next: Open triage for the payment, and ask whether the customer wanted both. Refund this later payment, or acknowledge it. If there are many, look for a billing run that was repeated.
-- $2 timestamptz: only a check of the present reads rows. $3 jsonb: policy.
-- A payment looks alike if the payer's previous one of that amount is at most a day old, or half as old as the gap
-- before it. The recent payments are the 1,000 newest of three days, and the earlier ones give the shop's own rate.
-- roles: payments.succeeded, payments.amount, payments.customer_id or payments.email or orders.email or not payments.once
WITH recent AS MATERIALIZED (
  SELECT now() AS until
  WHERE $2::timestamptz > now() - interval '1 second' * (180 + coalesce(($3::jsonb ->> 'grace_s')::bigint, 0)) AND $1::timestamptz IS NOT NULL
),
-- The shortest period that has enough payments. A BRIN index cannot return the newest rows first, so the whole period is read.
history AS MATERIALIZED (
-- if payments.scanned_for_created
  SELECT w.until - interval '70 days' AS since
-- else
  SELECT w.until - CASE
    WHEN EXISTS (
      SELECT 1 FROM payments p
      WHERE p.created_at_raw > {(SELECT r.until - interval '45 minutes' FROM recent r) as payments.created_at}
        AND p.created_at_raw <= {(SELECT r.until FROM recent r) as payments.created_at}
      OFFSET 19999) THEN interval '45 minutes'
    WHEN EXISTS (
      SELECT 1 FROM payments p
      WHERE p.created_at_raw > {(SELECT r.until - interval '3 hours' FROM recent r) as payments.created_at}
        AND p.created_at_raw <= {(SELECT r.until FROM recent r) as payments.created_at}
      OFFSET 19999) THEN interval '3 hours'
    WHEN EXISTS (
      SELECT 1 FROM payments p
      WHERE p.created_at_raw > {(SELECT r.until - interval '12 hours' FROM recent r) as payments.created_at}
        AND p.created_at_raw <= {(SELECT r.until FROM recent r) as payments.created_at}
      OFFSET 19999) THEN interval '12 hours'
    WHEN EXISTS (
      SELECT 1 FROM payments p
      WHERE p.created_at_raw > {(SELECT r.until - interval '3 days' FROM recent r) as payments.created_at}
        AND p.created_at_raw <= {(SELECT r.until FROM recent r) as payments.created_at}
      OFFSET 1999) THEN interval '3 days'
    ELSE interval '70 days' END AS since
-- end
  FROM recent w
),
newest AS MATERIALIZED (
  SELECT p.scope, p.key, p.id, p.order_id, p.order_tenant, p.provider_ref, p.amount, p.currency, p.created_at,
    coalesce(nullif(nullif(p.customer_id, ''), '0'), nullif(lower(p.email), '')) AS payer
  FROM {payments: newest 2000 to 20000} p
  WHERE p.created_at_raw > {(SELECT h.since FROM history h) as payments.created_at}
    AND p.created_at_raw <= {(SELECT r.until FROM recent r) as payments.created_at}
    AND EXISTS (SELECT 1 FROM recent)
    AND p.is_succeeded AND p.is_refunded IS NOT TRUE AND p.amount > 0
  ORDER BY p.created_at_raw DESC
  LIMIT 20000
),
-- if orders.email
addresses AS MATERIALIZED (
  SELECT o.id, o.tenant, min(nullif(lower(o.email), '')) AS email FROM orders o
  WHERE o.id_raw IN (SELECT {n.order_id as orders.id} FROM newest n WHERE n.payer IS NULL)
  GROUP BY o.id, o.tenant
),
-- else
addresses AS MATERIALIZED (
  SELECT NULL::text AS id, NULL::text AS tenant, NULL::text AS email
),
-- end
paid AS (
  SELECT n.scope, n.key, n.id, n.order_id, n.order_tenant, n.provider_ref, n.amount, n.currency, n.created_at,
-- if payments.once
    coalesce(n.payer, a.email) AS payer, coalesce(n.order_id, n.id) AS purchase,
-- else
    coalesce(n.payer, a.email, n.order_id) AS payer, n.id AS purchase,
-- end
    n.created_at > now() - interval '3 days' AND row_number() OVER (ORDER BY n.created_at DESC, n.id) <= 1000 AS is_recent
  FROM newest n LEFT JOIN addresses a ON a.id = n.order_id AND (a.tenant = n.order_tenant) IS NOT FALSE
),
in_turn AS (
  SELECT p.scope, p.key, p.id, p.order_id, p.provider_ref, p.amount, p.currency, p.created_at, p.is_recent,
    lag(p.id) OVER w AS id_before,
    (lag(p.purchase) OVER w <> p.purchase AND (lag(p.provider_ref) OVER w = p.provider_ref) IS NOT TRUE
      AND p.created_at - lag(p.created_at) OVER w
        <= greatest(interval '24 hours', (lag(p.created_at) OVER w - lag(p.created_at, 2) OVER w) / 2)) IS TRUE AS looks_alike
  FROM paid p
  WHERE p.payer IS NOT NULL
  WINDOW w AS (PARTITION BY p.order_tenant, p.payer, p.amount, p.currency ORDER BY p.created_at, p.id)
),
rate AS (
  SELECT count(*) FILTER (WHERE t.is_recent AND t.looks_alike) AS found,
    count(*) FILTER (WHERE t.is_recent)::numeric * count(*) FILTER (WHERE NOT t.is_recent AND t.looks_alike)
      / greatest(count(*) FILTER (WHERE NOT t.is_recent), 1) AS usual
  FROM in_turn t
)
SELECT t.scope, t.key, t.order_id, t.id AS payment_id, t.provider_ref AS ref, t.amount, t.currency, t.created_at AS at,
  'the same payer paid the same amount shortly before, with payment ' || t.id_before AS detail
FROM in_turn t
-- Clearly above the shop's rate: twice the usual number, and three standard deviations more.
WHERE t.is_recent AND t.looks_alike AND (SELECT r.found > 2 * r.usual + 3 * r.usual ^ 0.5 FROM rate r)
-- if installed
  AND NOT EXISTS (
    SELECT 1 FROM unstuck.action_log l
    WHERE l.scope = 'finding' AND l.key = 'look_alike:' || t.id AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done')
-- end
ORDER BY t.created_at DESC, t.id
LIMIT 10000
