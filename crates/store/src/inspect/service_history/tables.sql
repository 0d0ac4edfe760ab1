-- Every table that the team's service may write, with what is needed to find its newest rows. Views, foreign tables and the
-- tables of extensions are left out. It takes no lock on any of them.
WITH RECURSIVE tree AS (
  SELECT c.oid AS root, c.oid AS id FROM pg_catalog.pg_class c WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition
  UNION ALL
  SELECT t.root, i.inhrelid FROM tree t JOIN pg_catalog.pg_inherits i ON i.inhparent = t.id
),
sizes AS (
  SELECT t.root, pg_catalog.sum(GREATEST(c.relpages, 0))::bigint AS pages, pg_catalog.bool_or(c.relkind = 'f') AS is_remote,
    pg_catalog.sum(pg_catalog.pg_stat_get_tuples_deleted(c.oid)) AS deleted
  FROM tree t JOIN pg_catalog.pg_class c ON c.oid = t.id
  GROUP BY t.root
),
own_functions AS MATERIALIZED (
  SELECT p.oid, p.proname, p.prosrc FROM pg_catalog.pg_proc p
  JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
  WHERE n.nspname NOT IN ('pg_catalog', 'information_schema', 'unstuck') AND p.prosrc ~* '\m(insert|update|merge|perform|call)\M'
)
SELECT pg_catalog.jsonb_build_object(
  'name', pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(c.relname),
  'storage', CASE
    -- Citus puts this trigger on each table that has shards.
    WHEN EXISTS (SELECT 1 FROM pg_catalog.pg_trigger g WHERE g.tgrelid = c.oid AND g.tgfoid = pg_catalog.to_regproc('pg_catalog.citus_truncate_trigger'))
      THEN 'sharded'
    WHEN c.relkind = 'p' THEN 'partitioned'
    ELSE 'plain' END,
  'access', CASE
    WHEN s.is_remote THEN 'remote'
    WHEN NOT pg_catalog.has_schema_privilege(n.oid, 'USAGE') OR NOT pg_catalog.has_table_privilege(c.oid, 'SELECT') THEN 'no_privilege'
    WHEN pg_catalog.row_security_active(c.oid) THEN 'row_security'
    ELSE 'readable' END,
  'pages', s.pages,
  'is_drained', s.deleted >= 3,
  'columns', (
    SELECT coalesce(pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object(
      'name', a.attname,
      'written', pg_catalog.quote_ident(a.attname),
      'is_nullable', NOT a.attnotnull,
      'default', CASE WHEN a.attidentity <> '' THEN 'identity' ELSE pg_catalog.pg_get_expr(d.adbin, 0) END,
      'kind', CASE
        WHEN b.typname = 'timestamptz' THEN 'instant'
        WHEN b.typname = 'timestamp' THEN 'local_time'
        WHEN b.typname IN ('int2', 'int4', 'int8') THEN 'integer'
        WHEN b.typname IN ('numeric', 'float4', 'float8') THEN 'decimal'
        WHEN b.typname = 'uuid' THEN 'uuid'
        WHEN b.typname IN ('json', 'jsonb') THEN 'json'
        WHEN b.typname = 'bool' THEN 'bool'
        WHEN b.typcategory = 'S' THEN 'text'
        ELSE 'other' END,
      'is_key', EXISTS (SELECT 1 FROM pg_catalog.pg_index i WHERE i.indrelid = c.oid AND i.indisprimary AND a.attnum = ANY (i.indkey)),
      'is_indexed', EXISTS (
        SELECT 1 FROM pg_catalog.pg_index i
        JOIN pg_catalog.pg_class x ON x.oid = i.indexrelid
        JOIN pg_catalog.pg_am m ON m.oid = x.relam
        WHERE i.indrelid = c.oid AND i.indisvalid AND i.indpred IS NULL AND i.indkey[0] = a.attnum AND m.amname = 'btree'),
      'parents', ARRAY(
        SELECT pg_catalog.quote_ident(fn.nspname) || '.' || pg_catalog.quote_ident(f.relname)
        FROM pg_catalog.pg_constraint k
        JOIN pg_catalog.pg_class f ON f.oid = k.confrelid
        JOIN pg_catalog.pg_namespace fn ON fn.oid = f.relnamespace
        WHERE k.conrelid = c.oid AND k.contype = 'f' AND k.conparentid = 0 AND a.attnum = ANY (k.conkey))
    ) ORDER BY a.attnum), '[]')
    FROM pg_catalog.pg_attribute a
    JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
    JOIN pg_catalog.pg_type b ON b.oid = CASE WHEN t.typtype = 'd' THEN t.typbasetype ELSE t.oid END
    LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
    WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''),
  'triggers', (
    SELECT coalesce(pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object('on_insert', g.tgtype & 4 <> 0, 'on_update', g.tgtype & 16 <> 0,
      'source', pg_catalog.concat_ws(' ', p.prosrc, (
        SELECT pg_catalog.string_agg(called.prosrc, ' ') FROM own_functions called
        WHERE pg_catalog.strpos(p.prosrc, called.proname || '(') > 0)))), '[]')
    FROM pg_catalog.pg_trigger g
    JOIN pg_catalog.pg_proc p ON p.oid = g.tgfoid
    WHERE g.tgrelid = c.oid AND NOT g.tgisinternal AND g.tgenabled IN ('O', 'A'))
) AS document
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
JOIN sizes s ON s.root = c.oid
WHERE c.relpersistence <> 't' AND n.nspname NOT IN ('unstuck', 'information_schema') AND n.nspname !~ '^pg_'
  AND NOT EXISTS (
    SELECT 1 FROM pg_catalog.pg_depend e WHERE e.classid = 'pg_catalog.pg_class'::pg_catalog.regclass AND e.objid = c.oid AND e.deptype = 'e')
ORDER BY n.nspname, c.relname
