-- The valid unique index that keeps rows of table $1 from repeating in the columns $2: over all rows, or over those of the condition
-- $3, written without casts, parentheses and quotes around names. An index says nothing of tables that inherit.
SELECT c.relname::text AS name
FROM pg_catalog.pg_index i
JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid
JOIN pg_catalog.pg_class t ON t.oid = i.indrelid AND (t.relkind = 'p' OR NOT t.relhassubclass)
WHERE i.indrelid = pg_catalog.to_regclass($1) AND i.indisunique AND i.indisvalid AND i.indexprs IS NULL
  AND (i.indpred IS NULL OR pg_catalog.regexp_replace(pg_catalog.pg_get_expr(i.indpred, i.indrelid), '::[[:alnum:]_."]+|[()"]', '', 'g') = $3)
  AND NOT EXISTS (
    SELECT 1 FROM pg_catalog.pg_attribute a
    WHERE a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey[0:i.indnkeyatts - 1]) AND a.attname <> ALL ($2))
LIMIT 1
