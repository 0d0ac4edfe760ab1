-- Pending approval requests and those of the last day, newest first, each with the requester's
-- complete plan.
-- $1 bigint: the row limit; $2, $3 text: only those of this scope and key, or NULL for all.
-- $4 text: only those whose reason ends with this text, which names a plan, or NULL.
-- $5 text: unless it is NULL, one request stands for all of its plan: the newest undecided one, or else the newest.
{approval_requests}
