-- id: I1
-- sentence: An order has at most one succeeded payment.
-- severity: critical
-- cadence: 10s
-- next: Open triage for the order to find out which charge is the duplicate, then refund that charge at the provider.
-- proof: payments (order_id) WHERE succeeded
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- The row names the latest of the payments, which is the most likely duplicate.
-- Rows with the same provider id are one charge, which I4 reports. A payment of zero is no charge.
-- Payments that add up to a mapped total are parts of one payment.
-- Customers who share an order id each have an order of their own.
-- roles: payments.order_id, payments.succeeded, payments.once
WITH touched AS (
  SELECT DISTINCT p.order_id_raw, p.order_tenant FROM {payments: changed} p WHERE p.is_succeeded AND p.order_id IS NOT NULL AND {$1 touched payments.changed_at}
),
searched AS (
-- if scanned
  -- The planner expects one row by key, and would scan the table for each. Of an array it expects ten, and scans once.
  SELECT unnest(array_agg(t.order_id_raw)) AS order_id_raw, unnest(array_agg(t.order_tenant)) AS order_tenant FROM touched t
-- else
  SELECT t.* FROM touched t
-- end
),
twice AS (
  SELECT p.order_id_raw, p.order_tenant FROM searched t JOIN payments p ON p.order_id_raw = t.order_id_raw AND {payments p ordered in t.order_tenant}
  WHERE p.is_succeeded GROUP BY p.order_id_raw, p.order_tenant HAVING count(*) > 1
),
purchase_rows AS MATERIALIZED (
  SELECT p.scope, p.key, p.order_id, p.order_id_raw, p.order_tenant, p.id, p.id_raw, p.provider_ref, p.amount, p.currency, p.created_at, p.changed_at,
    coalesce(p.provider, min(p.provider) OVER (PARTITION BY p.order_id_raw, p.provider_ref)) AS whose,
  {buyer}
    AS buyer
  FROM twice t
  JOIN payments p ON p.order_id_raw = t.order_id_raw AND {payments p ordered in t.order_tenant} AND p.is_succeeded
  WHERE p.amount IS DISTINCT FROM 0
),
{shared_order_ids}
,
-- if orders.total
order_totals AS MATERIALIZED (
  SELECT o.id_raw, o.tenant, min(o.total_raw) AS total_raw, min(o.currency) AS currency
  FROM orders o WHERE o.id_raw IN (SELECT {b.order_id as orders.id} FROM purchase_rows b)
  GROUP BY o.id_raw, o.tenant HAVING count(*) = 1
),
paid_in_parts AS MATERIALIZED (
  SELECT b.order_id, b.order_tenant
  FROM purchase_rows b JOIN order_totals o ON o.id_raw = {b.order_id as orders.id} AND (o.tenant = b.order_tenant) IS NOT FALSE
  GROUP BY b.order_id, b.order_tenant
  HAVING count(b.amount) = count(*) AND min(upper(b.currency)) = max(upper(b.currency)) AND sum(b.amount) = min({total of o in b.currency})
),
-- end
copies AS (
  SELECT p.*, row_number() OVER (PARTITION BY p.order_id_raw, p.whose, p.provider_ref ORDER BY p.created_at, p.id_raw) AS nth_of_charge,
    CASE WHEN s.order_id IS NOT NULL THEN p.buyer END AS order_owner
  FROM purchase_rows p
  LEFT JOIN shared_order_ids s ON s.order_id = p.order_id
),
paid AS (
  SELECT p.*, count(*) OVER (PARTITION BY p.order_id_raw, p.order_tenant, p.order_owner) AS n, row_number() OVER w AS nth,
    string_agg(coalesce(p.id, 'NULL'), ', ') OVER (w ROWS BETWEEN 20 PRECEDING AND 20 FOLLOWING) AS ids
  FROM copies p
  WHERE p.nth_of_charge = 1 OR p.provider_ref IS NULL
  WINDOW w AS (PARTITION BY p.order_id_raw, p.order_tenant, p.order_owner ORDER BY p.created_at, p.id_raw)
)
SELECT p.scope, p.key, p.order_id, p.id AS payment_id, p.provider_ref AS ref, p.amount, p.currency,
  p.changed_at AS at, p.n::text || ' succeeded payments: ' || p.ids AS detail
FROM paid p
WHERE p.n > 1 AND p.nth = p.n
-- if orders.total
  AND NOT EXISTS (SELECT 1 FROM paid_in_parts x WHERE x.order_id = p.order_id AND (x.order_tenant = p.order_tenant) IS NOT FALSE)
-- end
-- if installed
  AND NOT EXISTS (
    SELECT 1 FROM unstuck.action_log l
    WHERE l.scope = 'finding' AND l.key = 'I1:' || p.id AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done')
-- end
ORDER BY p.changed_at DESC, p.order_id
LIMIT 10000
