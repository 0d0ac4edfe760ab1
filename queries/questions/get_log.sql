-- The audit log, newest first.
-- $1 bigint: the row limit.
SELECT
  l.id,
  l.at,
  l.entry,
  l.action,
  l.scope,
  l.key,
  left(l.operator, 500) AS operator,
  l.session_role AS "session_user",
  l.environment,
  l.plan_hash,
  left(l.reason, 4000) AS reason,
  left(l.ticket, 500) AS ticket,
  l.result,
  left(l.detail, 4000) AS detail,
  l.intent_id
FROM unstuck.action_log l
ORDER BY l.id DESC
LIMIT $1::bigint
