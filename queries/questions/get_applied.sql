-- The intents of a plan's steps that were carried out or have no outcome. A run that was
-- interrupted continues from them.
-- $1 jsonb: the steps, [{"scope": "…", "key": "…", "hash": "…", "since": "…"}].
SELECT i.id, i.plan_hash, o.id IS NOT NULL AS is_done
FROM jsonb_array_elements($1::jsonb) AS s (step)
JOIN unstuck.action_log i
  ON i.scope = s.step ->> 'scope' AND i.key = s.step ->> 'key' AND i.plan_hash = s.step ->> 'hash'
LEFT JOIN unstuck.action_log o ON o.intent_id = i.id AND o.entry = 'outcome'
WHERE i.entry = 'intent' AND i.at >= (s.step ->> 'since')::timestamptz
  AND i.action IN ('adopt', 'fail', 'reverse', 'not_charged', 'hand_back')
  AND (o.id IS NULL OR o.result = 'done')
ORDER BY i.id
LIMIT 100000
