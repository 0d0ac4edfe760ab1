-- The changes of the last 30 days whose result contradicted their plan, newest first.
-- No parameters.
SELECT l.scope, l.key, l.plan_hash, l.detail, l.data ->> 'step' AS step, l.data ->> 'rule' AS rule, l.data ->> 'mapping' AS mapping
FROM unstuck.action_log l
WHERE l.at > now() - interval '30 days' AND l.entry = 'event' AND l.action = 'verify' AND l.result = 'contradicted'
ORDER BY l.id DESC
LIMIT 1000
