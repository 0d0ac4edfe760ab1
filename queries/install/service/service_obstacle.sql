-- Why the service's rows can no longer come to agree with a decision, or NULL.
-- $1 unstuck.decision.
WITH latest AS (
  SELECT ($1).action AS action, ($1).scope AS scope, ($1).key AS key, ($1).payment_id AS payment_id, ($1).order_id AS order_id,
    ($1).provider_ref AS provider_ref, ($1).evidence_id AS evidence_id, true AS is_asked
)
-- if distributed
,
{decided_rows}
-- end
SELECT agreement.obstacle
FROM latest d
{rows_agree}
