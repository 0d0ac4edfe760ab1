-- id: I4
-- sentence: A provider id belongs to only one payment.
-- severity: critical
-- cadence: 10s
-- next: Open both payments. One charge was counted twice. Do not mark another payment as paid with it. Escalate it.
-- proof: payments (provider, provider_ref) WHERE provider_ref IS NOT NULL
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- Rows of one order are the lines of one payment, unless they exceed the order's total. Rule P3 compares their sum with the charge.
-- roles: payments.provider_ref
WITH touched AS (
  SELECT DISTINCT p.provider_ref_raw FROM {payments: changed} p WHERE p.provider_ref IS NOT NULL AND {$1 touched payments.changed_at}
),
searched AS (
-- if scanned
  -- The planner expects one row by key, and would scan the table for each. Of an array it expects ten, and scans once.
  SELECT unnest(array_agg(t.provider_ref_raw)) AS provider_ref_raw FROM touched t
-- else
  SELECT t.* FROM touched t
-- end
),
shared AS (
  SELECT p.provider_ref_raw FROM searched t JOIN payments p ON p.provider_ref_raw = t.provider_ref_raw GROUP BY p.provider_ref_raw HAVING count(*) > 1
),
-- A payment without a provider may belong to the same provider as the other one.
carriers AS (
  SELECT p.*, coalesce(p.provider, min(p.provider) OVER (PARTITION BY p.provider_ref)) AS whose
  FROM shared s
  JOIN payments p ON p.provider_ref_raw = s.provider_ref_raw
),
carts AS MATERIALIZED (
  SELECT p.whose, p.provider_ref, min(p.order_id) AS order_id, min(p.order_tenant) AS order_tenant, min(p.currency) AS currency,
    sum(p.amount) FILTER (WHERE p.is_failed IS NOT TRUE) AS amount
  FROM carriers p
  GROUP BY p.whose, p.provider_ref
  HAVING count(*) FILTER (WHERE p.order_id IS NULL OR p.amount IS NULL OR p.currency IS NULL) = 0
    AND min(p.order_id) = max(p.order_id) AND (min(p.purchase_tenant) = max(p.purchase_tenant)) IS NOT FALSE
    AND min(upper(p.currency)) = max(upper(p.currency))
),
-- if orders.total
cart_orders AS MATERIALIZED (
  SELECT o.id_raw, o.tenant, o.total_raw, o.currency FROM orders o WHERE o.id_raw IN (SELECT {c.order_id as orders.id} FROM carts c)
),
-- end
single_payments AS MATERIALIZED (
  SELECT c.whose, c.provider_ref FROM carts c
-- if orders.total
  WHERE NOT EXISTS (
    SELECT 1 FROM cart_orders o
    WHERE o.id_raw = {c.order_id as orders.id} AND (o.tenant = c.order_tenant) IS NOT FALSE AND c.amount > {total of o in c.currency})
-- end
),
claims AS (
  SELECT p.*, count(*) OVER (PARTITION BY p.whose, p.provider_ref) AS n,
    string_agg(coalesce(p.id, 'NULL'), ', ') OVER (w ROWS BETWEEN 20 PRECEDING AND 20 FOLLOWING) AS ids,
    row_number() OVER (PARTITION BY p.whose, p.provider_ref ORDER BY p.id_raw DESC NULLS LAST) AS nth
  FROM carriers p
  WINDOW w AS (PARTITION BY p.whose, p.provider_ref ORDER BY p.created_at, p.id_raw)
)
SELECT p.scope, p.key, p.order_id, p.id AS payment_id, p.provider_ref AS ref, p.amount, p.currency,
  p.changed_at AS at, p.n::text || ' payments have this id: ' || p.ids AS detail
FROM claims p
WHERE p.n > 1 AND p.nth = 1
  AND NOT EXISTS (SELECT 1 FROM single_payments s WHERE s.provider_ref = p.provider_ref AND s.whose IS NOT DISTINCT FROM p.whose)
ORDER BY p.changed_at DESC, p.provider, p.provider_ref
LIMIT 10000
