-- The environment that is recorded in this database.
-- No parameters. Without a row, `unstuck install` has not set one, and no action is possible.
SELECT e.name, e.kind
FROM unstuck.environment e
ORDER BY e.name
LIMIT 1
