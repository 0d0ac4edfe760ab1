-- What the catalogue says about these tables: one JSON document each.
WITH columns AS (
  SELECT a.attrelid, pg_catalog.json_agg(pg_catalog.json_build_object(
    'name', a.attname,
    'written', pg_catalog.quote_ident(a.attname),
    'type', pg_catalog.format_type(b.oid, CASE WHEN t.typtype = 'd' THEN t.typtypmod ELSE a.atttypmod END),
    'labels', (SELECT pg_catalog.json_agg(e.enumlabel ORDER BY e.enumsortorder)
      FROM pg_catalog.pg_enum e WHERE e.enumtypid = b.oid),
    'required', a.attnotnull OR t.typnotnull,
    'default', pg_catalog.pg_get_expr(d.adbin, d.adrelid),
    'generated', a.attidentity <> '' OR a.attgenerated <> '',
    'checks', pg_catalog.to_json(ARRAY(
        SELECT pg_catalog.pg_get_constraintdef(k.oid) FROM pg_catalog.pg_constraint k
        WHERE k.contype = 'c' AND k.conrelid = a.attrelid AND k.conkey = ARRAY[a.attnum])
      || ARRAY(
        SELECT pg_catalog.pg_get_constraintdef(k.oid) FROM pg_catalog.pg_constraint k
        WHERE k.contype = 'c' AND k.contypid = t.oid))) ORDER BY a.attnum) AS list
  FROM pg_catalog.pg_attribute a
  JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
  JOIN pg_catalog.pg_type b ON b.oid = CASE WHEN t.typtype = 'd' THEN t.typbasetype ELSE t.oid END
  LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
  WHERE a.attrelid = ANY ($1::oid[]) AND a.attnum > 0 AND NOT a.attisdropped
    AND pg_catalog.has_column_privilege(a.attrelid, a.attnum, 'SELECT')
  GROUP BY a.attrelid
),
links AS (
  SELECT c.conrelid, pg_catalog.json_agg(pg_catalog.json_build_object('columns', (
      SELECT pg_catalog.json_agg(a.attname ORDER BY pg_catalog.array_position(c.conkey, a.attnum))
      FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.conrelid AND a.attnum = ANY (c.conkey)),
    'targets', (
      SELECT pg_catalog.json_agg(a.attname ORDER BY pg_catalog.array_position(c.confkey, a.attnum))
      FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.confrelid AND a.attnum = ANY (c.confkey)),
    'written', pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(f.relname),
    'schema', n.nspname, 'table', f.relname)) AS list
  FROM pg_catalog.pg_constraint c
  JOIN pg_catalog.pg_class f ON f.oid = c.confrelid
  JOIN pg_catalog.pg_namespace n ON n.oid = f.relnamespace
  WHERE c.contype = 'f' AND c.conrelid = ANY ($1::oid[])
  GROUP BY c.conrelid
),
indexes AS (
  SELECT i.indrelid, pg_catalog.json_agg(pg_catalog.json_build_object('columns', (
      SELECT pg_catalog.json_agg(a.attname ORDER BY u.place)
      FROM pg_catalog.unnest(i.indkey::pg_catalog.int2[]) WITH ORDINALITY u (attnum, place)
      LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = u.attnum AND u.attnum > 0
      WHERE u.place <= i.indnkeyatts),
    'unique', i.indisunique, 'primary', i.indisprimary,
    'only', pg_catalog.pg_get_expr(i.indpred, i.indrelid)) ORDER BY i.indexrelid) AS list
  FROM pg_catalog.pg_index i
  WHERE i.indisvalid AND i.indrelid = ANY ($1::oid[])
  GROUP BY i.indrelid
)
SELECT pg_catalog.json_build_object(
  'name', r.relname,
  'written', pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(r.relname),
  'rows', GREATEST(r.reltuples, (
    SELECT pg_catalog.sum(GREATEST(p.reltuples, 0)) FROM pg_catalog.pg_inherits i
    JOIN pg_catalog.pg_class p ON p.oid = i.inhrelid WHERE i.inhparent = r.oid)),
  'storage', CASE WHEN r.relkind IN ('v', 'f') THEN 'view' WHEN r.relkind = 'p' OR r.relhassubclass THEN 'partitioned' ELSE 'plain' END,
  'columns', c.list,
  'links', COALESCE(k.list, '[]'),
  'indexes', COALESCE(x.list, '[]')) AS relation
FROM pg_catalog.pg_class r
JOIN pg_catalog.pg_namespace n ON n.oid = r.relnamespace
JOIN columns c ON c.attrelid = r.oid
LEFT JOIN links k ON k.conrelid = r.oid
LEFT JOIN indexes x ON x.indrelid = r.oid
ORDER BY n.nspname, r.relname
