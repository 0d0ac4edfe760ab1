-- Payments that are not final (unknown, pending, created), oldest first, with their record.
-- $1 bigint: how many at most. Since: 1.
-- One row per payment. A payment whose record is gone has status `lost` and no lease: somebody removed a key.
-- roles: payments.unfinished
SELECT pay.created_at,
{record_columns}
FROM (SELECT p.* FROM payments p WHERE p.is_unfinished ORDER BY p.created_at_raw, p.scope, p.key, p.id LIMIT $1::bigint) pay
LEFT JOIN linked_idempotency_keys k ON k.scope = pay.scope AND k.key = pay.key::text
{its_history}
ORDER BY pay.created_at_raw, pay.scope, pay.key, pay.id
