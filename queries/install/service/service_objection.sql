-- The first reason why other rows prevent finishing this operation with a charge, or NULL if there
-- is none.
-- $1 unstuck.target; $2 text: one id of the charge; $3 text: the outcome, such as `succeeded` or `failed`.
{objection}
