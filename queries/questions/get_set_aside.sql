-- The newest unfinished payments that put no money at risk, which get_unknown leaves out.
-- $1 bigint: the row limit. $2 bigint, $3 jsonb: as in get_unknown.
-- roles: payments.unfinished
-- if distributed or payments.scanned_for_link
WITH operations AS MATERIALIZED (
  SELECT DISTINCT newest.scope, newest.key FROM (
    SELECT p.scope, p.key FROM {payments: open} p WHERE
    p.is_unfinished AND p.created_at_raw < {$2 seconds before payments.created_at} AND
    {set_aside}
    <> 'failed_call'
    ORDER BY p.created_at_raw DESC LIMIT $1::bigint
  ) newest
),
{gathered_rows}
-- end
SELECT pay.created_at,
{record_columns}
,
{service_error}
FROM (
  -- if distributed
  SELECT p.* FROM near_payments p WHERE
  -- else
  SELECT p.* FROM {payments: open} p WHERE
  -- end
  p.is_unfinished AND p.created_at_raw < {$2 seconds before payments.created_at} AND
  {set_aside}
  <> 'failed_call'
  ORDER BY p.created_at_raw DESC
  LIMIT $1::bigint
) pay
LEFT JOIN near_idempotency_keys k ON {has payments.record} AND pay.has_record AND {idempotency_keys k of pay.scope, pay.key}
{its_history}
ORDER BY pay.created_at, op.scope, op.key
