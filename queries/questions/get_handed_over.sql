-- Operations that were escalated and not claimed, longest waiting first.
-- $1 bigint: the row limit.
-- A claim (a note that names its owner) or the end of the operation takes it off the list; a plain note does not.
WITH
{escalated}
listed AS (
  SELECT w.* FROM escalated w ORDER BY w.at, w.scope, w.key LIMIT $1::bigint
)
SELECT w.scope, w.key, left(w.owner, 500) AS owner, left(w.operator, 500) AS by, w.at, left(w.note, 4000) AS note
FROM listed w
ORDER BY w.at, w.scope, w.key
