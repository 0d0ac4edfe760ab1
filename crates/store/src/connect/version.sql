-- What an installation has left in the catalogue, from which its version follows.
SELECT coalesce(bool_or(c.relname = 'action_log'), false) AS has_log,
  coalesce(bool_or(c.relname = 'schema_version'), false) AS has_number,
  coalesce(bool_or(c.relname = 'schema_version' AND pg_catalog.has_table_privilege(c.oid, 'SELECT')
      AND pg_catalog.has_schema_privilege(n.oid, 'USAGE')), false) AS may_read_number
FROM pg_catalog.pg_namespace n
LEFT JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid AND c.relname IN ('action_log', 'schema_version')
WHERE n.nspname = 'unstuck'
