-- For live reconciliation: the purchases that the ids of some charges lead to. The answer is one row.
-- $1 jsonb: the charges, [{"n": 0, "refs": ["ch_1"], "payment": "…", "order": "…", "currency": "EUR", "at": "…"}].
-- `ties` holds the values of `ChargeTie`, and `named_orders` those of `OrderWithoutPayment`, in crates/reconcile/src/rows.rs.
-- roles: payments.succeeded
WITH asked AS (
  SELECT (c.charge ->> 'n')::bigint AS n, c.charge ->> 'payment' AS payment_id, c.charge ->> 'order' AS order_id, c.charge -> 'refs' AS refs,
    c.charge ->> 'currency' AS currency, (c.charge ->> 'at')::timestamptz AS made_at
  FROM jsonb_array_elements($1::jsonb) AS c (charge)
),
refs AS (
  {asked_refs}
),
asked_orders AS MATERIALIZED (
  SELECT DISTINCT p.order_id_raw, p.order_id, p.order_tenant FROM payments p
  WHERE p.order_id_raw IN (SELECT {a.order_id as payments.order_id} FROM asked a) AND p.order_id IS NOT NULL
),
linked AS MATERIALIZED (
  SELECT r.n, p.id, p.order_id, p.tenant, p.purchase_tenant, 'stored' AS tie
  FROM refs r JOIN payments p ON p.provider_ref_raw = {r.ref as payments.provider_ref}
  UNION ALL
  SELECT a.n, p.id, p.order_id, p.tenant, p.purchase_tenant, CASE WHEN p.order_id = a.order_id THEN 'payment_and_order' ELSE 'payment' END
  FROM asked a JOIN payments p ON p.id_raw = {a.payment_id as payments.id}
  UNION ALL
  SELECT a.n, NULL, o.order_id, o.order_tenant, o.order_tenant, 'order'
  FROM asked a JOIN asked_orders o ON o.order_id_raw = {a.order_id as payments.order_id}
),
-- Every tenant may have rows with the charge's numbers. A row that stores the charge says which tenant is meant.
direct AS MATERIALIZED (
  SELECT l.n, l.id, l.order_id, l.tenant, l.purchase_tenant, l.tie FROM linked l
  WHERE l.purchase_tenant IS NULL OR l.n NOT IN (SELECT s.n FROM linked s WHERE s.tie = 'stored')
    OR (l.n, l.purchase_tenant) IN (SELECT s.n, s.purchase_tenant FROM linked s WHERE s.tie = 'stored')
),
-- if orders, payments.once
-- The order of a charge that leads to no row. An id that several orders have names none of them.
unlinked AS MATERIALIZED (
  SELECT a.* FROM asked a WHERE a.order_id IS NOT NULL AND a.n NOT IN (SELECT l.n FROM linked l)
),
bare_orders AS MATERIALIZED (
  SELECT a.n, min(o.id) AS id, min(o.tenant) AS tenant, min(a.made_at) AS made_at, min(o.created_at) FILTER (WHERE isfinite(o.created_at)) AS created_at,
  -- if orders.total
    min({total of o in a.currency}) AS total,
  -- end
    CASE WHEN bool_or(o.is_cancelled) THEN 'cancelled' WHEN bool_or(o.is_paid) OR NOT {has orders.paid} THEN 'served' ELSE 'unpaid' END AS state
  FROM unlinked a JOIN orders o ON o.id_raw = {a.order_id as orders.id}
  GROUP BY a.n HAVING count(*) = 1
),
-- end
-- Where an order is paid several times, each of its payments is a purchase, and the others are needed only if the charge names none.
wanted AS MATERIALIZED (
  SELECT DISTINCT d.id AS payment_id, d.tenant, NULL::timestamptz AS since,
    CASE WHEN {has payments.once} OR d.n NOT IN (SELECT x.n FROM direct x WHERE x.id IS NOT NULL) THEN d.order_id END AS order_id
  FROM direct d
-- if orders, payments.once
  UNION ALL
  SELECT NULL, b.tenant, b.made_at, b.id FROM bare_orders b
-- end
),
{purchases}
SELECT k.document AS purchases,
-- if orders, payments.once
  (SELECT jsonb_object_agg(b.n, to_jsonb(b.*)) FROM bare_orders b) AS named_orders,
-- end
  (SELECT coalesce(jsonb_agg(jsonb_build_object('charge', d.n, 'strength', d.tie, 'payment', d.id, 'order', d.order_id,
    'tenant', d.purchase_tenant)), '[]'::jsonb)
  FROM direct d) AS ties
FROM purchases k
LIMIT 1
