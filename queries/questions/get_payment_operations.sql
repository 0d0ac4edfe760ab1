-- The operations of the payments that have these ids. Tenants that number their own payments share an id.
-- $1 text[]: payment ids.
WITH listed_ids AS MATERIALIZED (
  SELECT a.id FROM unnest($1::text[]) AS a (id)
)
-- if payments.tenant
,
{shared_payment_ids}
-- end
SELECT p.scope,
{operation_key}
  AS key, p.id AS payment_id, p.tenant
FROM payments p
WHERE p.id_raw IN (SELECT {l.id as payments.id} FROM listed_ids l)
ORDER BY p.id, p.tenant
