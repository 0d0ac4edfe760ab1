-- The outcome of one intent, read after a lost connection. No row means that it has no outcome, or
-- none yet.
-- $1 bigint: the intent's id in the log.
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
WHERE l.intent_id = $1::bigint AND l.entry = 'outcome'
ORDER BY l.id
LIMIT 1
