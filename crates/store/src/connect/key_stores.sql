-- The tables that look like stores of idempotency keys, other than those in $1: by their name, or because they have a unique
-- key beside a stored response, or beside a value that expires.
SELECT pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(c.relname) AS name
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence <> 't'
  AND n.nspname NOT IN ('unstuck', 'information_schema') AND n.nspname !~ '^pg_'
  AND c.oid NOT IN (SELECT pg_catalog.to_regclass(k.name) FROM pg_catalog.unnest($1::text[]) AS k (name)
    WHERE pg_catalog.to_regclass(k.name) IS NOT NULL)
  AND c.relname !~* 'outbox|webhook|inbox|migration|setting|config|_(log|history|archive|backup|old)$'
  AND (c.relname ~* 'idempot' OR (
    EXISTS (
      SELECT 1 FROM pg_catalog.pg_index i
      JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
      WHERE i.indrelid = c.oid AND i.indisunique AND a.attname ~* '^(cache_?|request_?|dedupe?_?)?key$|idempot')
    AND (
      SELECT pg_catalog.bool_or(a.attname ~* '^(response|result)')
        OR (pg_catalog.bool_or(a.attname ~* '^(value|data|payload|body)$') AND pg_catalog.bool_or(a.attname ~* 'expir|ttl'))
      FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped)))
ORDER BY 1
LIMIT 10
