-- The paid and refunded payments in a time range, newest first. Live reconciliation looks for the
-- charge of each.
-- $1, $2 timestamptz: made from the first and before the second; $3 bigint: the row limit.
-- roles: payments.succeeded
SELECT
{compared_columns}
  , {has payments.own_provider} AS has_own_method
FROM {payments: created} p
WHERE p.created_at_raw >= {$1 as payments.created_at} AND p.created_at_raw <= {$2 as payments.created_at} AND p.created_at < $2::timestamptz
  -- The planner expects a bare IN to keep 1 % of the rows, and would then sort the whole period and not follow the index.
  AND coalesce(p.status IN ('succeeded', 'refunded'), false)
ORDER BY p.created_at_raw DESC
LIMIT $3::bigint
