-- The open items of one subject and those that have ended recently, as one `OpenItems` document.
-- $1 text: the subject.
SELECT jsonb_build_object(
  'compared_to', (SELECT c.compared_to FROM unstuck.live_position c WHERE c.subject = $1::text),
  'entries', (
    SELECT coalesce(jsonb_object_agg(i.id, i.entry), '{}'::jsonb) FROM unstuck.live_item i
    WHERE i.subject = $1::text AND (i.is_open OR i.judged_at > now() - interval '30 days'))
) AS items
