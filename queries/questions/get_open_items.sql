-- The open items of one subject and those that have ended recently, as `OpenItems` documents that are to be joined.
-- Each item has a row of its own, because one row with all items of a large incident would be many megabytes long.
-- $1 text: the subject.
SELECT jsonb_build_object('compared_to', c.compared_to, 'entries', '{}'::jsonb) AS items
FROM unstuck.live_position c
WHERE c.subject = $1::text
UNION ALL
SELECT jsonb_build_object('entries', jsonb_build_object(i.id, i.entry))
FROM unstuck.live_item i
WHERE i.subject = $1::text AND (i.is_open OR i.judged_at > now() - interval '30 days')
