-- Records still in progress whose lease expired more than $1 seconds ago, oldest first, with their
-- payment.
-- $1 bigint: seconds past the end of the lease; $2 bigint: the row limit.
-- The limit is applied to the records first, so that the joins run only for the rows shown.
-- roles: idempotency_keys.unfinished
-- if distributed or payments.scanned_for_link
WITH operations AS MATERIALIZED (
  SELECT k.scope, k.key FROM {idempotency_keys: open} k WHERE
  {is_stuck}
  ORDER BY k.created_at_raw, k.scope, k.key
  LIMIT $2::bigint
),
{gathered_rows}
-- end
SELECT k.created_at,
{record_columns}
,
{service_error}
FROM (
  -- if distributed
  SELECT k.* FROM near_idempotency_keys k WHERE
  -- else
  SELECT k.* FROM {idempotency_keys: open} k WHERE
  -- end
  {is_stuck}
  ORDER BY k.created_at_raw, k.scope, k.key
  LIMIT $2::bigint
) k
{its_payment}
{its_history}
ORDER BY k.created_at_raw, k.scope, k.key
