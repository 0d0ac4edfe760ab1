-- Records handed over and not claimed, longest waiting first.
-- $1 bigint: how many at most. Since: 1.
-- A claim (a note that names its owner) or the record's end takes it off the list; a plain note does not.
WITH waiting AS MATERIALIZED (
  SELECT n.scope, n.key, n.owner, n.operator, n.at, n.note
  FROM (
    SELECT m.scope, m.key, m.owner, m.operator, m.at, m.note, m.kind, row_number() OVER (PARTITION BY m.scope, m.key ORDER BY m.id DESC) AS nth
    FROM unstuck.note m
    WHERE m.kind IN ('hand over', 'claim')
  ) n
  WHERE n.nth = 1 AND n.kind = 'hand over'
),
ended AS MATERIALIZED (
  SELECT w.scope, w.key
  FROM waiting w
-- if reference
  JOIN idempotency_keys k ON k.scope = w.scope AND k.key = w.key AND k.is_done
-- else
  JOIN payments p ON w.scope = 'payment' AND p.id = {w.key as payments.id}
  -- if payments.unfinished
  WHERE NOT p.is_unfinished
  -- else
  WHERE false
  -- end
-- end
)
SELECT w.scope, w.key, left(w.owner, 500) AS owner, left(w.operator, 500) AS by, w.at, left(w.note, 4000) AS note
FROM waiting w
WHERE NOT EXISTS (SELECT 1 FROM ended e WHERE e.scope = w.scope AND e.key = w.key)
ORDER BY w.at, w.scope, w.key
LIMIT $1::bigint
