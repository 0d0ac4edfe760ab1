-- One operation's approval requests of the last day, newest first. Unlike get_approvals it has no optional
-- parameters, so the server keeps one plan for all payments of a batch.
-- $1 bigint: the row limit; $2 text: scope; $3 text: key.
-- reads: single
{approval_requests}
