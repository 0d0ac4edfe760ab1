-- Whether the service's rows say what a decision says.
-- $1 unstuck.decision.
SELECT agreement.holds
FROM (SELECT ($1).action, ($1).scope, ($1).key, ($1).payment_id, ($1).order_id, ($1).provider_ref, true AS is_asked) d
{rows_agree}
