-- The refund sheets and incident reports that were logged in a period, newest first.
-- $1, $2 timestamptz: the period.
SELECT l.id, l.at, left(l.operator, 500) AS operator, l.data AS document
FROM unstuck.action_log l
WHERE l.at BETWEEN $1::timestamptz AND $2::timestamptz AND l.entry = 'event' AND l.action IN ('refund sheet', 'report')
ORDER BY l.id DESC
LIMIT 200
