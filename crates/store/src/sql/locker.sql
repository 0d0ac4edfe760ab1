-- A locked table, and the session behind it. Whoever waits to lock a table keeps others out, too: then the oldest holder is the one
-- that it waits for.
-- $1 text: a statement, whose tables come first. $2 text[]: the tables on which a lock against writers is looked for. Without any, a
-- lock against readers is looked for on all tables.
WITH locks AS MATERIALIZED (
  SELECT l.relation, l.pid, l.mode, l.granted
  FROM pg_catalog.pg_locks l
  JOIN pg_catalog.pg_database d ON d.oid = l.database AND d.datname = pg_catalog.current_database()
  WHERE l.locktype = 'relation' AND l.pid IS DISTINCT FROM pg_catalog.pg_backend_pid()
)
SELECT c.relname::text AS table_name, h.pid, a.usename::text AS login, nullif(a.application_name, '') AS application, a.xact_start AS since,
  CASE WHEN NOT l.granted THEN l.pid END AS waiter
FROM locks l
JOIN pg_catalog.pg_class c ON c.oid = l.relation AND c.relpersistence <> 't'
JOIN locks h ON h.relation = l.relation AND h.granted AND l.granted = (h.pid IS NOT DISTINCT FROM l.pid)
  AND (l.mode = 'AccessExclusiveLock' OR h.mode <> 'AccessShareLock')
  AND (l.mode IN ('AccessExclusiveLock', 'ExclusiveLock') OR h.mode <> 'RowShareLock')
LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = h.pid
WHERE CASE WHEN $2::text[] = '{}' THEN l.mode = 'AccessExclusiveLock'
  ELSE l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
    AND c.oid IN (SELECT pg_catalog.to_regclass(t.name) FROM pg_catalog.unnest($2::text[]) AS t (name)) END
ORDER BY pg_catalog.strpos($1::text, c.relname) = 0, l.granted DESC, a.xact_start, c.relname
LIMIT 1
