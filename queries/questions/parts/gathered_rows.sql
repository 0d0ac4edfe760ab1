-- After an entry `operations`: their rows, gathered once because looking them up for each would be slow.
-- if distributed
{near_rows}
-- else
near_payments AS MATERIALIZED (
  -- The planner expects ten elements of an array, and so scans the table once.
  SELECT p.* FROM (SELECT unnest(array_agg(o.scope)) AS scope, unnest(array_agg(o.key)) AS key FROM operations o) o
  JOIN payments p ON {payments p of o.scope, o.key}
)
-- end
