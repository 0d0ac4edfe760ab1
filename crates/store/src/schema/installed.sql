-- What stands in schema `unstuck`, one line an object with a hash over what decides its behaviour. Compared with installed.txt.
-- Read with search_path = pg_catalog, so that every name is written whole. Triggers and rules of others are listed only when they
-- can change or swallow a row; who may do what leaves out the owner of the schema, whose name nobody can know beforehand.
-- Roles of this database alone, whose names end in its name, count as those without.
-- $1 jsonb: the texts of the functions that follow from the mapping, by name; $2 text: the rights to write that follow from it.
WITH ours AS (
  SELECT n.oid, n.nspowner, n.nspacl FROM pg_namespace n WHERE n.nspname = 'unstuck'
),
roles AS (
  SELECT coalesce((
    SELECT substring(r.rolname::text FROM '^unstuck_definer(.*)$')
    FROM pg_proc f JOIN ours ON ours.oid = f.pronamespace JOIN pg_roles r ON r.oid = f.proowner WHERE f.proname = 'append' LIMIT 1), '') AS suffix
),
things AS (
  SELECT c.oid, c.relname, c.relkind, c.relowner, c.relacl, c.relrowsecurity OR c.relforcerowsecurity AS guarded
  FROM pg_class c JOIN ours ON ours.oid = c.relnamespace WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f')
),
-- The team's roles that may read whatever an owner creates. The install script leaves them that.
default_readers AS (
  SELECT d.defaclrole AS owner, a.grantee, a.privilege_type
  FROM pg_default_acl d, ours, LATERAL aclexplode(d.defaclacl) a
  WHERE d.defaclnamespace IN (0, ours.oid) AND (d.defaclobjtype::text, a.privilege_type) IN (('r', 'SELECT'), ('n', 'USAGE'))
    AND a.grantee <> 0 AND pg_get_userbyid(a.grantee) !~ '^unstuck_(definer|books|reader|operator|approver|recoverer|sql)'
),
rights AS (
  -- Of the schema, of its tables, and of everything else that the roles behind the functions may change.
  SELECT 'schema unstuck' AS what, a.grantee, a.privilege_type AS may FROM ours, LATERAL aclexplode(ours.nspacl) a WHERE a.grantee <> ours.nspowner
    AND (ours.nspowner, a.grantee, a.privilege_type) NOT IN (SELECT * FROM default_readers)
  UNION ALL
  SELECT 'table ' || t.relname, a.grantee, a.privilege_type FROM things t, LATERAL aclexplode(t.relacl) a WHERE a.grantee <> t.relowner
    AND (t.relowner, a.grantee, a.privilege_type) NOT IN (SELECT * FROM default_readers)
  UNION ALL
  SELECT 'table ' || t.relname, a.grantee, a.privilege_type || ' ' || c.attname
  FROM things t JOIN pg_attribute c ON c.attrelid = t.oid, LATERAL aclexplode(c.attacl) a WHERE a.grantee <> t.relowner
  UNION ALL
  SELECT 'the service''s tables, of our functions', a.grantee, a.privilege_type || ' ' || c.relname
  FROM pg_class c, LATERAL aclexplode(c.relacl) a
  WHERE (c.relkind <> 'S' OR a.privilege_type <> 'USAGE') AND c.relnamespace NOT IN (SELECT oid FROM ours) AND a.grantee IN (SELECT to_regrole(w.name || roles.suffix) FROM roles, (VALUES ('unstuck_definer'), ('unstuck_books')) AS w(name)) AND a.privilege_type <> 'SELECT'
  UNION ALL
  SELECT 'the service''s tables, of our functions', a.grantee, a.privilege_type || ' ' || c.relname || ' ' || t.attname
  FROM pg_attribute t JOIN pg_class c ON c.oid = t.attrelid, LATERAL aclexplode(t.attacl) a
  WHERE c.relnamespace NOT IN (SELECT oid FROM ours) AND a.grantee IN (SELECT to_regrole(w.name || roles.suffix) FROM roles, (VALUES ('unstuck_definer'), ('unstuck_books')) AS w(name)) AND a.privilege_type <> 'SELECT'
),
granted AS (
  SELECT r.what, string_agg(coalesce(g.rolname, 'everybody') || ' ' || r.may, ',' ORDER BY g.rolname COLLATE "C", r.may COLLATE "C") AS how
  FROM rights r LEFT JOIN pg_roles g ON g.oid = r.grantee GROUP BY r.what
),
-- What the log says was set last; only the functions of the administrator write such rows.
set_last AS (
  SELECT DISTINCT ON (x.name) x.name, x.value FROM (
    SELECT l.id, CASE l.action WHEN 'set environment' THEN 'environment' ELSE split_part(regexp_replace(l.detail, '^approval from (...) ', 'approval \1 = '), ' = ', 1) END AS name,
      CASE l.action WHEN 'set environment' THEN l.detail ELSE split_part(regexp_replace(l.detail, '^approval from (...) ', 'approval \1 = '), ' = ', 2) END AS value
    FROM unstuck.action_log l WHERE l.entry = 'event' AND l.result = 'done' AND l.action IN ('set limit', 'set environment')
  ) x ORDER BY x.name, x.id DESC
),
numbers AS (
  SELECT f.name, f.value, coalesce(s.value, substring(pg_get_expr(d.adbin, d.adrelid) FROM '[0-9]+')) AS expected
  FROM (
    SELECT 'unstuck.limits' AS place, n.name, n.value FROM unstuck.limits l, LATERAL jsonb_each_text(to_jsonb(l) - 'one') AS n(name, value)
    UNION ALL
    SELECT 'unstuck.environment', n.name, n.value FROM unstuck.environment e, LATERAL jsonb_each_text(to_jsonb(e)) AS n(name, value) WHERE n.name LIKE 'max%'
  ) f
  JOIN pg_attribute a ON a.attrelid = f.place::regclass AND a.attname = f.name
  LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
  LEFT JOIN set_last s ON s.name = f.name
  UNION ALL
  SELECT 'environment', e.name || ' (' || e.kind || ')', s.value FROM unstuck.environment e LEFT JOIN set_last s ON s.name = 'environment'
  UNION ALL
  SELECT 'approval ' || v.currency, v.amount::text, s.value FROM unstuck.approval_limit v LEFT JOIN set_last s ON s.name = 'approval ' || v.currency
),
found AS (
  SELECT 'function ' || f.proname || '(' || coalesce((SELECT string_agg(t.typname, ', ' ORDER BY a.nth)
      FROM unnest(f.proargtypes::oid[]) WITH ORDINALITY AS a(id, nth) JOIN pg_type t ON t.oid = a.id), '') || ')' AS what,
    concat_ws('|', CASE WHEN f.prosrc = $1::jsonb ->> f.proname::text THEN 'made from the mapping' ELSE f.prosrc END,
      l.lanname, f.prosecdef, f.provolatile,
      -- The search path of a team's SQL has that team's schemas.
      CASE WHEN starts_with(f.proname, 'team_') THEN regexp_replace(f.proconfig::text, 'search_path=.*pg_temp', 'search_path') ELSE f.proconfig::text END, (SELECT r.rolname FROM pg_roles r WHERE r.oid = f.proowner), (
      SELECT string_agg(coalesce(g.rolname, 'everybody') || ' ' || a.privilege_type, ',' ORDER BY g.rolname COLLATE "C")
      FROM aclexplode(coalesce(f.proacl, acldefault('f', f.proowner))) a LEFT JOIN pg_roles g ON g.oid = a.grantee WHERE a.grantee NOT IN (f.proowner, ours.nspowner))) AS how
  FROM pg_proc f JOIN ours ON ours.oid = f.pronamespace JOIN pg_language l ON l.oid = f.prolang
  UNION ALL
  SELECT 'table ' || t.relname, concat_ws('|', t.relkind, t.guarded,
    (SELECT string_agg(concat_ws(' ', a.attname, format_type(a.atttypid, a.atttypmod), a.attnotnull, a.attidentity, pg_get_expr(d.adbin, d.adrelid)), ',' ORDER BY a.attnum)
      FROM pg_attribute a LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum WHERE a.attrelid = t.oid AND a.attnum > 0 AND NOT a.attisdropped),
    (SELECT string_agg(pg_get_constraintdef(c.oid), ',' ORDER BY pg_get_constraintdef(c.oid) COLLATE "C") FROM pg_constraint c WHERE c.conrelid = t.oid AND c.contype IN ('c', 'p', 'u', 'f')),
    (SELECT string_agg(pg_get_indexdef(i.indexrelid), ',' ORDER BY pg_get_indexdef(i.indexrelid) COLLATE "C") FROM pg_index i WHERE i.indrelid = t.oid AND i.indisunique AND i.indisvalid))
  FROM things t
  UNION ALL
  SELECT 'privileges on ' || g.what, g.how FROM granted g WHERE g.what NOT LIKE 'the service%'
  UNION ALL
  SELECT 'privileges of unstuck''s functions on your tables',
    CASE WHEN replace(coalesce(g.how, ''), 'unstuck_books' || roles.suffix, 'unstuck_books') = $2::text THEN 'made from the mapping' ELSE coalesce(g.how, '') END
  FROM roles LEFT JOIN granted g ON g.what LIKE 'the service%'
  UNION ALL
  SELECT 'the right of unstuck_sql to ' || v.may || ' ' || c.oid::regclass::text, ''
  FROM roles, pg_class c, (VALUES ('DELETE'), ('TRUNCATE')) AS v (may)
  WHERE c.relkind IN ('r', 'p', 'v', 'f') AND c.relpersistence <> 't' AND has_table_privilege(to_regrole('unstuck_sql' || roles.suffix)::oid, c.oid, v.may)
    AND EXISTS (SELECT 1 FROM pg_proc f JOIN ours ON ours.oid = f.pronamespace WHERE f.proname = 'team_statement')
  UNION ALL
  SELECT 'trigger ' || g.tgname || ' on ' || t.relname, concat_ws('|', f.proname, g.tgtype, g.tgenabled, g.tgqual IS NULL)
  FROM pg_trigger g JOIN things t ON t.oid = g.tgrelid JOIN pg_proc f ON f.oid = g.tgfoid
  WHERE NOT g.tgisinternal AND (g.tgname = 'only_grows' OR g.tgtype & 1 = 1 AND g.tgtype & 66 <> 0)
  UNION ALL
  SELECT 'rule ' || r.rulename || ' on ' || t.relname, pg_get_ruledef(r.oid) FROM pg_rewrite r JOIN things t ON t.oid = r.ev_class WHERE r.rulename <> '_RETURN'
  UNION ALL
  SELECT 'limit ' || n.name || ' is ' || coalesce(n.value, 'not set') || ', but the audit log has no entry that set this value', coalesce(n.value, '') FROM numbers n WHERE n.value IS DISTINCT FROM n.expected
    -- The default of earlier versions, which an upgrade keeps.
    AND (n.name = 'act_window_s' AND n.value = '120' AND NOT EXISTS (SELECT 1 FROM set_last s WHERE s.name = n.name)) IS NOT TRUE
)
SELECT f.what, left(encode(sha256(convert_to(CASE roles.suffix WHEN '' THEN f.how
    ELSE regexp_replace(f.how, '(unstuck_(definer|books|reader|operator|approver|recoverer|sql))' || roles.suffix, '\1', 'g') END, 'UTF8')), 'hex'), 16) AS hash
FROM found f, roles ORDER BY f.what COLLATE "C"
