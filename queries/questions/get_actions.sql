-- The outcomes of operators' actions in a time range, and the intents that have none, oldest first. Lookups are left out.
-- $1, $2 timestamptz: the range; $3 text: only this ticket, or NULL; $4 bigint: the row limit.
SELECT
  l.id, l.at, l.entry, l.action, l.scope, l.key, left(l.operator, 500) AS operator, l.session_role AS "session_user",
  l.environment, l.plan_hash, left(l.reason, 4000) AS reason, left(l.ticket, 500) AS ticket, l.result,
  left(l.detail, 4000) AS detail, l.intent_id
FROM unstuck.action_log l
WHERE l.at BETWEEN $1::timestamptz AND $2::timestamptz
  AND ($3::text IS NULL OR l.ticket = $3::text)
  AND (l.entry = 'outcome'
    OR (l.entry = 'intent' AND (SELECT o.id FROM unstuck.action_log o WHERE o.intent_id = l.id AND o.entry = 'outcome') IS NULL))
  AND l.action <> 'lookup'
ORDER BY l.id
LIMIT $4::bigint
