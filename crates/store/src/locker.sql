-- A table that cannot be read, and the session behind it. Whoever waits to lock a table keeps readers out, too: then the oldest
-- holder is the one that it waits for. Only members of pg_read_all_stats see when the transactions of others began.
SELECT c.relname || ': ' || coalesce('process ' || h.pid, 'a prepared transaction') || coalesce(' of ' || a.usename, '')
  || coalesce(' (' || nullif(a.application_name, '') || ')', '')
  || coalesce(', in a transaction since ' || pg_catalog.to_char(a.xact_start, 'YYYY-MM-DD HH24:MI:SS"Z"'), '')
  || CASE WHEN l.granted THEN '' ELSE '; process ' || l.pid || ' waits for it and keeps readers out' END
FROM pg_catalog.pg_locks l
JOIN pg_catalog.pg_database d ON d.oid = l.database AND d.datname = pg_catalog.current_database()
JOIN pg_catalog.pg_class c ON c.oid = l.relation AND c.relpersistence <> 't'
JOIN pg_catalog.pg_locks h ON h.database = l.database AND h.relation = l.relation AND h.granted AND (l.granted OR h.pid IS DISTINCT FROM l.pid)
LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = h.pid
WHERE l.locktype = 'relation' AND l.mode = 'AccessExclusiveLock'
ORDER BY pg_catalog.strpos($1, c.relname) = 0, l.granted DESC, a.xact_start, c.relname
LIMIT 1
