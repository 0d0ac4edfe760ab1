-- A page of the audit log, newest first. Its ids have no gaps, so their range bounds the rows.
-- $1, $2 bigint: the first and the last id.
SELECT l.id, l.at, l.entry, l.action, l.scope, l.key, left(l.operator, 500) AS operator, l.session_role AS "session_user",
  l.environment, l.plan_hash, left(l.reason, 4000) AS reason, left(l.ticket, 500) AS ticket, l.result,
  left(l.detail, 4000) AS detail, l.intent_id
FROM unstuck.action_log l
WHERE l.id BETWEEN $1::bigint AND $2::bigint
ORDER BY l.id DESC
LIMIT $2::bigint - $1::bigint + 1
