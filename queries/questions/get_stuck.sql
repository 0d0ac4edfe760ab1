-- Records still in progress whose lease ended more than $1 seconds ago, oldest first, with their payment.
-- $1 bigint: seconds past the end of the lease; $2 bigint: how many at most.
-- The page is cut on the record alone, so that the joins are paid only for what is shown.
-- roles: idempotency_keys.in_progress
-- if distributed
WITH operations AS MATERIALIZED (
  SELECT k.scope, k.key FROM idempotency_keys k WHERE
  {is_stuck}
  ORDER BY k.created_at_raw, k.scope, k.key
  LIMIT $2::bigint
),
{near_rows}
-- end
SELECT k.created_at,
{record_columns}
FROM (
  SELECT k.* FROM near_idempotency_keys k WHERE
  {is_stuck}
  ORDER BY k.created_at_raw, k.scope, k.key
  LIMIT $2::bigint
) k
{its_payment}
{its_history}
ORDER BY k.created_at_raw, k.scope, k.key
