-- For each operation that a retry could charge: whether its payer is known, and another purchase of that payer which may have been
-- charged. That is one which is paid, is open, or failed without an answer from the provider. It counts if it began after the
-- operation or up to an hour before it, or if it was still unfinished when the operation began. Its amount does not matter.
-- $1 text[]: scopes; $2 text[]: keys; $3 text[]: orders, with an empty text where there is none.
-- Few shops have an index on the customer, so each table is searched once for all the operations.
WITH operations AS MATERIALIZED (
  SELECT i.scope, ($2::text[])[i.place] AS key, nullif(($3::text[])[i.place], '') AS order_id
  FROM unnest($1::text[]) WITH ORDINALITY AS i (scope, place)
),
-- if distributed
{near_rows}
,
-- end
own_rows AS MATERIALIZED (
  SELECT i.scope, i.key, i.order_id, p.tenant, p.created_at, p.customer_id, p.email
  FROM operations i
  CROSS JOIN LATERAL (SELECT p.* FROM near_payments p WHERE {payments p is i.scope, i.key} OFFSET 0) p
  UNION ALL
  SELECT i.scope, i.key, i.order_id, k.tenant, k.created_at, k.customer_id, k.email
  FROM operations i
  CROSS JOIN LATERAL (SELECT k.* FROM near_idempotency_keys k WHERE {idempotency_keys k of i.scope, i.key} LIMIT 1) k
),
own AS MATERIALIZED (
  SELECT r.scope, r.key, r.order_id, min(r.tenant) AS tenant, min(r.created_at) AS began FROM own_rows r GROUP BY r.scope, r.key, r.order_id
),
own_orders AS MATERIALIZED (
  SELECT o.id, o.tenant, o.customer_id, o.email FROM orders o WHERE o.id_raw IN (SELECT {i.order_id as orders.id} FROM operations i)
),
-- An operation has a row for each place that names its payer. A customer id of 0 is a guest.
payers AS MATERIALIZED (
  SELECT DISTINCT n.scope, n.key, nullif(n.customer_id, '0') AS customer_id, nullif(lower(n.email), '') AS email
  FROM (
    SELECT r.scope, r.key, r.customer_id, r.email FROM own_rows r
    UNION ALL
    SELECT c.scope, c.key, o.customer_id, o.email
    FROM own c JOIN own_orders o ON lower(o.id) = lower(c.order_id) AND (o.tenant = c.tenant) IS NOT FALSE
  ) n
  WHERE nullif(n.customer_id, '0') IS NOT NULL OR n.email <> ''
),
their_orders AS MATERIALIZED (
  SELECT o.id, o.tenant, o.customer_id, o.email FROM own_orders o
-- if orders.customer_id
  UNION
  SELECT o.id, o.tenant, o.customer_id, o.email FROM orders o WHERE o.customer_id_raw IN (SELECT {n.customer_id as orders.customer_id} FROM payers n)
-- end
-- if orders.email
  UNION
  SELECT o.id, o.tenant, o.customer_id, o.email FROM orders o WHERE lower(o.email) IN (SELECT n.email FROM payers n)
-- end
),
their_payments AS MATERIALIZED (
  SELECT p.scope, p.key, p.id, p.order_id, p.tenant, p.customer_id, p.email, p.created_at, p.changed_at, p.status, p.is_unfinished, p.provider_ref
  FROM payments p WHERE p.order_id_raw IN (SELECT {o.id as payments.order_id} FROM their_orders o)
-- if payments.customer_id
  UNION ALL
  SELECT p.scope, p.key, p.id, p.order_id, p.tenant, p.customer_id, p.email, p.created_at, p.changed_at, p.status, p.is_unfinished, p.provider_ref
  FROM payments p WHERE p.customer_id_raw IN (SELECT {n.customer_id as payments.customer_id} FROM payers n)
-- end
-- if payments.email
  UNION ALL
  SELECT p.scope, p.key, p.id, p.order_id, p.tenant, p.customer_id, p.email, p.created_at, p.changed_at, p.status, p.is_unfinished, p.provider_ref
  FROM payments p WHERE lower(p.email) IN (SELECT n.email FROM payers n)
-- end
),
their_records AS MATERIALIZED (
  SELECT k.scope, k.key, k.order_id, k.tenant, k.customer_id, k.email, k.created_at, k.changed_at, k.is_open, k.response_code
  FROM idempotency_keys k WHERE k.order_id_raw IN (SELECT {o.id as idempotency_keys.order_id} FROM their_orders o)
-- if idempotency_keys.customer_id
  UNION ALL
  SELECT k.scope, k.key, k.order_id, k.tenant, k.customer_id, k.email, k.created_at, k.changed_at, k.is_open, k.response_code
  FROM idempotency_keys k WHERE k.customer_id_raw IN (SELECT {n.customer_id as idempotency_keys.customer_id} FROM payers n)
-- end
-- if idempotency_keys.email
  UNION ALL
  SELECT k.scope, k.key, k.order_id, k.tenant, k.customer_id, k.email, k.created_at, k.changed_at, k.is_open, k.response_code
  FROM idempotency_keys k WHERE lower(k.email) IN (SELECT n.email FROM payers n)
-- end
),
-- A row may have no time of its last change, so our own decisions also show when it was finished, and that it took no money.
decisions AS MATERIALIZED (
-- if installed
  SELECT d.scope, d.key, d.payment_id, d.state_at, d.action <> 'adopt' AS took_nothing FROM unstuck.decision d
  WHERE d.state = 'finished' AND d.action <> 'hand_back' AND d.state_at > (SELECT min(c.began) - interval '1 hour' FROM own c)
-- else
  SELECT NULL::text AS scope, NULL::text AS key, NULL::text AS payment_id, NULL::timestamptz AS state_at, false AS took_nothing WHERE false
-- end
),
attempts_of_payers AS (
  SELECT p.scope, p.key, p.id AS payment_id, p.order_id, p.tenant, p.customer_id, p.email, p.created_at, p.changed_at,
    p.is_unfinished AS is_open, p.status = 'succeeded' AS is_paid
  FROM their_payments p
  WHERE p.status <> 'refunded' AND (p.status <> 'failed' OR p.provider_ref IS NULL)
  UNION ALL
  -- A finished record counts only where no payment row would lead to it. A stored 4xx is the answer to a decline.
  SELECT k.scope, k.key, NULL, k.order_id, k.tenant, k.customer_id, k.email, k.created_at, k.changed_at, k.is_open, false
  FROM their_records k
  WHERE k.is_open
    OR ({has not payments or idempotency_keys.customer_id or idempotency_keys.email} AND (k.response_code BETWEEN 400 AND 499) IS NOT TRUE)
),
purchases_of_payers AS MATERIALIZED (
  SELECT a.scope, a.key, a.payment_id, a.order_id, a.tenant, a.created_at,
    CASE WHEN a.is_open THEN 'infinity' ELSE greatest(a.changed_at, decided.at) END AS unfinished_until,
    a.customer_id, lower(a.email) AS email, o.customer_id AS order_customer_id, lower(o.email) AS order_email
  FROM attempts_of_payers a
  LEFT JOIN their_orders o ON lower(o.id) = lower(a.order_id) AND (o.tenant = a.tenant) IS NOT FALSE
  CROSS JOIN LATERAL (
    SELECT max(d.state_at) AS at, bool_and(d.took_nothing) AS took_nothing FROM decisions d
    WHERE (d.scope, d.key) = (a.scope, a.key) OR d.payment_id = a.payment_id
  ) decided
  WHERE a.is_open OR a.is_paid OR decided.took_nothing IS NOT TRUE
)
SELECT c.scope, c.key, EXISTS (SELECT 1 FROM payers n WHERE (n.scope, n.key) = (c.scope, c.key)) AS has_payer,
  (
    SELECT coalesce('payment ' || a.payment_id, 'key ' || a.key)
    FROM purchases_of_payers a
    WHERE (a.scope, a.key) <> (c.scope, c.key) AND (a.tenant = c.tenant) IS NOT FALSE
      AND (a.created_at >= c.began - interval '1 hour' OR a.unfinished_until >= c.began)
      -- The recovery table judges the other attempts of an order that is paid once. Any other order has a purchase in each payment.
      AND CASE WHEN a.order_id = c.order_id THEN {has payments} AND NOT {has payments.once} ELSE EXISTS (
        SELECT 1 FROM payers n
        WHERE (n.scope, n.key) = (c.scope, c.key)
          AND (n.customer_id IN (a.customer_id, a.order_customer_id) OR n.email IN (a.email, a.order_email))) END
    ORDER BY a.created_at, a.payment_id, a.key
    LIMIT 1
  ) AS other_purchase
FROM own c
LIMIT 1000
