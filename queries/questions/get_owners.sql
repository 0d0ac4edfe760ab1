-- The rows that store an id of these charges, and the rows that their links name.
-- $1 jsonb: the charges, [{"n": 0, "refs": ["ch_1"], "payment": "…", "reference": "…", "order": "…", "code": "…"}]; $2 bigint: the row limit.
WITH asked AS MATERIALIZED (
  SELECT (c.charge ->> 'n')::bigint AS n, c.charge ->> 'payment' AS payment, c.charge ->> 'reference' AS sent,
    c.charge ->> 'order' AS order_id, c.charge ->> 'code' AS code, c.charge -> 'refs' AS refs
  FROM jsonb_array_elements($1::jsonb) AS c (charge)
),
refs AS MATERIALIZED (
  {asked_refs}
),
found AS MATERIALIZED (
  SELECT r.n, 'stored' AS how, p.id AS payment_id, p.order_id, p.tenant, p.purchase_tenant
  FROM refs r JOIN payments p ON p.provider_ref_raw = {r.ref as payments.provider_ref}
-- if idempotency_keys.provider_ref, not payments.provider_ref
  UNION
  SELECT r.n, 'stored', coalesce(k.payment_id, 'of key ' || k.key), k.order_id, NULL, NULL
  FROM refs r JOIN idempotency_keys k ON k.provider_ref_raw = {r.ref as idempotency_keys.provider_ref}
-- end
  UNION
  SELECT a.n, 'payment', p.id, p.order_id, p.tenant, p.purchase_tenant
  FROM asked a JOIN payments p ON p.id_raw = {a.payment as payments.id} WHERE a.payment IS NOT NULL
-- if payments.reference
  UNION
  SELECT a.n, 'payment', p.id, p.order_id, p.tenant, p.purchase_tenant
  FROM asked a JOIN payments p ON p.reference_raw = {a.sent as payments.reference} WHERE a.sent IS NOT NULL
-- end
  UNION
  SELECT a.n, 'order', NULL, p.order_id, p.order_tenant, p.order_tenant
  FROM asked a JOIN payments p ON p.order_id_raw = {a.order_id as payments.order_id} WHERE a.order_id IS NOT NULL
-- if orders.code
  UNION
  SELECT a.n, 'order', NULL, o.id, o.tenant, o.tenant FROM asked a JOIN orders o ON o.code_raw = {a.code as orders.code} WHERE a.code IS NOT NULL
-- end
)
SELECT f.n AS nth, f.how, f.payment_id, f.order_id
-- if payments.tenant
  , f.purchase_tenant AS tenant, f.tenant AS own_tenant
-- end
FROM found f
-- if payments.tenant
-- Every tenant may have rows with the charge's numbers. A row that stores the charge says which tenant is meant.
WHERE f.tenant IS NULL OR f.n NOT IN (SELECT s.n FROM found s WHERE s.how = 'stored' AND s.tenant IS NOT NULL)
  OR (f.n, f.tenant) IN (SELECT s.n, s.tenant FROM found s WHERE s.how = 'stored')
-- end
ORDER BY f.n, f.how, f.payment_id, f.order_id
LIMIT $2::bigint
