-- id: I1
-- sentence: An order has at most one succeeded payment.
-- severity: critical
-- cadence: 10s
-- next: Open triage for the order to find out which charge is the duplicate, then refund that charge at the provider.
-- proof: payments (order_id) WHERE succeeded
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- The row names the latest of the payments, which is the most likely duplicate.
-- roles: payments.order_id, payments.succeeded, payments.once
WITH touched AS (
  SELECT DISTINCT p.order_id_raw FROM payments p WHERE p.is_succeeded AND p.order_id IS NOT NULL AND {$1 touched payments.changed_at}
),
twice AS (
  SELECT p.order_id_raw FROM touched t JOIN payments p ON p.order_id_raw = t.order_id_raw WHERE p.is_succeeded GROUP BY p.order_id_raw HAVING count(*) > 1
),
paid AS (
  SELECT p.*, count(*) OVER (PARTITION BY p.order_id) AS n, row_number() OVER w AS nth,
    string_agg(coalesce(p.id, 'NULL'), ', ') OVER (w ROWS BETWEEN 20 PRECEDING AND 20 FOLLOWING) AS ids
  FROM twice t
  JOIN payments p ON p.order_id_raw = t.order_id_raw AND p.is_succeeded
  WINDOW w AS (PARTITION BY p.order_id ORDER BY p.created_at, p.id_raw)
)
SELECT p.scope, p.key, p.order_id, p.id AS payment_id, p.provider_ref AS ref, p.amount, p.currency,
  p.changed_at AS at, p.n::text || ' succeeded payments: ' || p.ids AS detail
FROM paid p
WHERE p.nth = p.n
ORDER BY p.changed_at DESC, p.order_id
LIMIT 10000
