-- The tables and views $1 as one document, by the names that were asked for. A name that is not there is left out.
-- is_remote: the rows are on another server, whole or in part.
WITH RECURSIVE remote AS (
  SELECT f.ftrelid AS id FROM pg_catalog.pg_foreign_table f
  UNION
  SELECT i.inhparent FROM pg_catalog.pg_inherits i JOIN remote ON remote.id = i.inhrelid
)
SELECT coalesce(pg_catalog.jsonb_object_agg(asked.name, pg_catalog.jsonb_build_object(
  'schema', n.nspname, 'name', c.relname, 'is_table', c.relkind IN ('r', 'p'), 'is_remote', c.oid IN (SELECT remote.id FROM remote),
  'has_triggers', EXISTS (
    SELECT 1 FROM pg_catalog.pg_trigger g
    WHERE NOT g.tgisinternal AND g.tgenabled <> 'D' AND (g.tgrelid = c.oid OR g.tgrelid IN (SELECT i.inhrelid FROM pg_catalog.pg_inherits i WHERE i.inhparent = c.oid))),
  'may_be_large', c.relkind = 'p' OR c.relpages > 50 OR pg_catalog.pg_stat_get_live_tuples(c.oid) > 5000,
  'is_tiny', c.relkind = 'r' AND NOT c.relhassubclass AND c.relpages <= 10 AND pg_catalog.pg_stat_get_live_tuples(c.oid) <= 500,
  'unique_key', coalesce((
    SELECT pg_catalog.array_agg(a.attname ORDER BY a.attnum)
    FROM pg_catalog.pg_index i
    JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey[0:i.indnkeyatts - 1])
    WHERE i.indrelid = c.oid AND i.indisunique AND i.indisvalid AND i.indpred IS NULL AND i.indexprs IS NULL AND (c.relkind = 'p' OR NOT c.relhassubclass)
    GROUP BY i.indexrelid, i.indisprimary HAVING pg_catalog.bool_and(a.attnotnull)
    ORDER BY i.indisprimary DESC, i.indexrelid
    LIMIT 1), '{}'),
  'columns', (
    SELECT coalesce(pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object(
      'name', a.attname, 'type_name', coalesce(base.typname, t.typname), 'declared_type', pg_catalog.format_type(a.atttypid, a.atttypmod),
      'labels', ARRAY(SELECT e.enumlabel FROM pg_catalog.pg_enum e WHERE e.enumtypid = coalesce(base.oid, t.oid) ORDER BY e.enumsortorder),
      'is_in_primary_key', EXISTS (SELECT 1 FROM pg_catalog.pg_constraint k WHERE k.conrelid = c.oid AND k.contype = 'p' AND a.attnum = ANY (k.conkey)),
      'is_generated', a.attgenerated <> '' OR a.attidentity = 'a',
      'is_nullable', NOT a.attnotnull, 'has_default', a.atthasdef OR a.attidentity <> '' OR t.typdefault IS NOT NULL) ORDER BY a.attnum), '[]')
    FROM pg_catalog.pg_attribute a
    JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
    LEFT JOIN pg_catalog.pg_type base ON base.oid = t.typbasetype
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped))), '{}') AS tables
FROM pg_catalog.unnest($1::text[]) AS asked (name)
JOIN pg_catalog.pg_class c ON c.oid = pg_catalog.to_regclass(asked.name) AND c.relkind IN ('r', 'p', 'v', 'm', 'f')
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
