-- The newest unfinished payments that store a provider's id. Live reconciliation asks the provider about a few of them.
-- $1 timestamptz: made since then; $2 bigint: the row limit.
-- roles: payments.succeeded
SELECT
{compared_columns}
FROM {payments: open} p
WHERE p.is_unfinished AND p.created_at_raw >= {$1 as payments.created_at} AND p.provider_ref IS NOT NULL
ORDER BY p.created_at_raw DESC
LIMIT $2::bigint
