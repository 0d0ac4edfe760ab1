-- For each of these ids of charges, the rows that store it. Each table is read once.
-- $1 text[]: the ids.
WITH asked AS MATERIALIZED (
  SELECT a.ref FROM unnest($1::text[]) AS a (ref)
),
holders AS MATERIALIZED (
  SELECT a.ref, jsonb_build_object('payment', p.id, 'tenant', p.tenant) AS holder
  FROM asked a JOIN payments p ON p.provider_ref_raw = {a.ref as payments.provider_ref}
-- if payments.record or payments.last
  UNION ALL
  SELECT a.ref, jsonb_build_object('scope', k.scope, 'key', k.key)
  FROM asked a JOIN idempotency_keys k ON k.provider_ref_raw = {a.ref as idempotency_keys.provider_ref}
-- end
)
SELECT jsonb_object_agg(a.ref, (SELECT coalesce(jsonb_agg(h.holder), '[]'::jsonb) FROM holders h WHERE h.ref = a.ref)) FROM asked a
