-- What the catalogue says about the writes of [finish] by the role that owns the installed functions, as one document.
-- $1 jsonb: the statements. $2 text[]: the tables that the functions read. $3 text[]: those that they lock.
WITH RECURSIVE writer AS (
  SELECT f.proowner AS id, pg_get_userbyid(f.proowner) AS name, f.pronamespace AS home
  FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace
  WHERE n.nspname = 'unstuck' AND f.proname = 'service_write' LIMIT 1
),
statements AS (
  SELECT s.*, to_regclass(s.qualified)::oid AS id
  FROM jsonb_to_recordset($1::jsonb) AS s (nth integer, mapped text, qualified text, privilege text, columns text[])
),
tables AS (
  SELECT s.nth, s.id FROM statements s
  UNION
  SELECT t.nth, i.inhrelid FROM tables t JOIN pg_catalog.pg_inherits i ON i.inhparent = t.id
),
sequences AS MATERIALIZED (
  SELECT a.adrelid AS owner, c.oid AS id
  FROM pg_catalog.pg_attrdef a
  JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_attrdef'::regclass AND d.objid = a.oid AND d.refclassid = 'pg_catalog.pg_class'::regclass
  JOIN pg_catalog.pg_class c ON c.oid = d.refobjid AND c.relkind = 'S'
),
lacking AS (
  SELECT 'SELECT on ' || c.oid::regclass::text AS what
  FROM writer w, unnest($2::text[]) AS r (name) JOIN pg_catalog.pg_class c ON c.oid = to_regclass(r.name)
  WHERE NOT has_table_privilege(w.id, c.oid, 'SELECT') OR NOT has_schema_privilege(w.id, c.relnamespace, 'USAGE')
  UNION
  SELECT s.privilege || ' on ' || s.id::regclass::text
  FROM writer w, statements s
  JOIN pg_catalog.pg_class c ON c.oid = s.id
  JOIN pg_catalog.pg_attribute a ON a.attrelid = s.id AND a.attname = ANY (s.columns)
  WHERE NOT has_column_privilege(w.id, a.attrelid, a.attnum, s.privilege) OR NOT has_schema_privilege(w.id, c.relnamespace, 'USAGE')
  UNION
  SELECT 'USAGE on ' || q.id::regclass::text
  FROM writer w, statements s JOIN sequences q ON q.owner = s.id
  WHERE s.privilege = 'INSERT' AND NOT has_sequence_privilege(w.id, q.id, 'USAGE, UPDATE')
),
-- The tables whose policies may reject a written row.
guarded AS (
  SELECT DISTINCT s.id::regclass::text AS name
  FROM writer w, statements s JOIN pg_catalog.pg_class c ON c.oid = s.id
  WHERE c.relrowsecurity AND s.privilege <> 'SELECT' AND (
    SELECT (bool_or(p.polpermissive AND p.is_true) AND bool_and(p.polpermissive OR p.is_true)) IS NOT TRUE
    FROM (
      SELECT y.polpermissive, coalesce(pg_get_expr(coalesce(y.polwithcheck, y.polqual), y.polrelid) = 'true', NOT y.polpermissive) AS is_true
      FROM pg_catalog.pg_policy y
      WHERE y.polrelid = s.id AND y.polcmd::text IN ('*', CASE s.privilege WHEN 'INSERT' THEN 'a' ELSE 'w' END)
        AND EXISTS (SELECT 1 FROM unnest(y.polroles) AS r (id) WHERE CASE r.id WHEN 0 THEN true ELSE pg_has_role(w.id, r.id, 'USAGE') END)
    ) p)
),
-- The defaults that an inserted row gets.
defaults AS (
  SELECT s.nth, s.id, a.attname, a.attnotnull, d.oid, pg_get_expr(d.adbin, d.adrelid) AS expression
  FROM statements s
  JOIN pg_catalog.pg_attribute a ON a.attrelid = s.id AND a.attname <> ALL (s.columns)
  JOIN pg_catalog.pg_attrdef d ON d.adrelid = s.id AND d.adnum = a.attnum
  WHERE s.privilege = 'INSERT'
),
-- The team's functions that a statement runs.
fired AS (
  SELECT 'trigger' AS kind, s.nth, s.id, g.tgname, g.tgfoid, encode(g.tgargs, 'escape') AS arguments,
    CASE WHEN g.tgqual IS NOT NULL THEN substring(pg_get_triggerdef(g.oid) FROM ' WHEN (\(.*\)) EXECUTE FUNCTION ') END AS condition
  FROM statements s JOIN tables t ON t.nth = s.nth JOIN pg_catalog.pg_trigger g ON g.tgrelid = t.id
  WHERE NOT g.tgisinternal AND g.tgenabled IN ('O', 'A') AND CASE s.privilege
    WHEN 'INSERT' THEN g.tgtype & 4 <> 0
    WHEN 'UPDATE' THEN g.tgtype & 16 <> 0 AND (cardinality(g.tgattr::int2[]) = 0 OR EXISTS (
      SELECT 1 FROM pg_catalog.pg_attribute a WHERE a.attrelid = t.id AND a.attnum = ANY (g.tgattr) AND a.attname = ANY (s.columns)))
    END
  UNION
  SELECT 'default', f.nth, f.id, f.attname, d.refobjid, '', NULL
  FROM defaults f
  JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_catalog.pg_proc'::regclass
),
-- The source of a function is without its comments, and without its strings unless it may run them. The name of a
-- sequence or of a required setting stays, without its quotes.
functions AS NOT MATERIALIZED (
  SELECT f.oid, f.proname, CASE WHEN f.prosecdef THEN f.proowner END AS definer,
    (SELECT string_to_array(translate(substr(c.setting, 13), '" ', ''), ',') FROM unnest(f.proconfig) AS c (setting)
      WHERE starts_with(c.setting, 'search_path=')) COLLATE "C" AS path,
    regexp_replace(regexp_replace(f.prosrc, '\m(nextval|current_setting)\s*\(\s*''([^'']+)''(?:::\w+)?\s*\)', '\1 \2 ', 'gi'),
      '--[^\n]*|/\*(?:[^*]|\*+[^*/])*\*+/|\mdistinct\s+from\M'
      || CASE WHEN f.prosrc ~* '\mexecute\M' THEN '' ELSE '|''[^'']*''' END, ' ', 'gi') COLLATE "C" AS source
  FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_language l ON l.oid = f.prolang AND l.lanname IN ('sql', 'plpgsql')
  WHERE f.pronamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace, (SELECT home FROM writer))
),
-- Each trigger function and those that it calls, with the role and the search path under which they run.
calls AS (
  SELECT f.oid AS root, f.source, coalesce(f.definer, w.id) AS role, coalesce(f.path, '{}') AS path
  FROM writer w, functions f WHERE f.oid IN (SELECT tgfoid FROM fired)
  UNION
  SELECT c.root, f.source, coalesce(f.definer, c.role), coalesce(f.path, c.path)
  FROM calls c, regexp_matches(c.source, '(\w+)"?\s*\(', 'g') AS m (word), functions f
  WHERE f.proname IN (m.word[1]::name, lower(m.word[1])::name)
),
-- A function that lacks rights or a search path of its own runs differently for a resume than for the service.
dependent AS MATERIALIZED (
  SELECT c.* FROM writer w, calls c WHERE c.role = w.id OR c.path = '{}'
),
-- Its source is not parsed. Any name in it may be an object, and may need any privilege whose keyword the source has.
mentions AS MATERIALIZED (
  SELECT DISTINCT c.root, c.role, c.path, n.name,
    CASE WHEN starts_with(m.part[1], '"') THEN btrim(m.part[1], '"') ELSE lower(m.part[1]) END AS schema,
    ARRAY(SELECT k.privilege FROM (VALUES ('INSERT', 'insert'), ('UPDATE', 'update|share|lock|refresh'), ('DELETE', 'delete|truncate'),
      ('SELECT', 'from|where|returning|conflict')) AS k (privilege, words) WHERE c.source ~* ('\m(' || k.words || ')\M')) AS privileges
  FROM dependent c, regexp_matches(regexp_replace(c.source, '\.\w+%type', '', 'gi'), '(?:(\w+|"[^"]+")\.)?(\w+|"[^"]+")', 'g') AS m (part),
    LATERAL (SELECT (CASE WHEN starts_with(m.part[2], '"') THEN btrim(m.part[2], '"') ELSE lower(m.part[2]) END)::name) AS n (name)
  WHERE m.part[1] IS NOT NULL OR lower(m.part[2]) NOT IN ('order', 'user', 'group')
),
-- A name is unusable if objects have it, and the role can reach none of them. Dynamic SQL may use any.
unusable AS (
  SELECT m.root, m.name, pg_get_userbyid(m.role) AS role, min(quote_ident(n.nspname)) AS schema, bool_or(v.is_found) AS is_found
  FROM mentions m
  CROSS JOIN LATERAL (
    SELECT c.relnamespace AS home, CASE c.relkind WHEN 'S' THEN has_sequence_privilege(m.role, c.oid, 'USAGE, UPDATE') ELSE
      NOT EXISTS (SELECT 1 FROM unnest(m.privileges) AS p (name) WHERE NOT has_table_privilege(m.role, c.oid, p.name))
      AND ('INSERT' <> ALL (m.privileges)
        OR NOT EXISTS (SELECT 1 FROM sequences q WHERE q.owner = c.oid AND NOT has_sequence_privilege(m.role, q.id, 'USAGE, UPDATE'))) END AS is_allowed
    FROM pg_catalog.pg_class c WHERE c.relname = m.name AND c.relkind NOT IN ('i', 'I')
    UNION ALL
    SELECT f.pronamespace, has_function_privilege(m.role, f.oid, 'EXECUTE') FROM pg_catalog.pg_proc f WHERE f.proname = m.name
    UNION ALL
    SELECT t.typnamespace, true FROM pg_catalog.pg_type t WHERE t.typname = m.name AND t.typrelid = 0
  ) o
  JOIN pg_catalog.pg_namespace n ON n.oid = o.home AND n.nspname = coalesce(m.schema, n.nspname) AND n.nspname NOT IN ('unstuck', 'information_schema')
  CROSS JOIN LATERAL (SELECT m.schema IS NOT NULL OR n.nspname = 'pg_catalog'
    OR n.nspname = ANY (array_replace(m.path, '$user', pg_get_userbyid(m.role)::text))) AS v (is_found)
  GROUP BY m.root, m.role, m.path, m.privileges, m.schema, m.name
  HAVING NOT bool_or(v.is_found AND o.is_allowed AND has_schema_privilege(m.role, n.oid, 'USAGE'))
  UNION
  SELECT c.root, 'whatever its dynamic SQL names', pg_get_userbyid(c.role), f.pronamespace::regnamespace::text, c.path <> '{}'
  FROM dependent c JOIN pg_catalog.pg_proc f ON f.oid = c.root WHERE c.source ~* '\mexecute\M'
),
-- The tables that a function writes, and whose policies may reject or hide the row. A function with an owner's rights meets
-- the same policies as for the service, so those count only if they ask about the session.
limited AS (
  SELECT DISTINCT c.root, t.oid::regclass::text AS name, pg_get_userbyid(c.role) AS role
  FROM writer w, calls c
  CROSS JOIN LATERAL regexp_matches(c.source, '\m(insert\s+into|update)\s+(?:only\s+)?((?:(?:\w+|"[^"]+")\.)?(?:\w+|"[^"]+"))', 'gi') AS m (part)
  CROSS JOIN LATERAL (
    SELECT ARRAY(SELECT coalesce(i.word[1], lower(i.word[2])) FROM regexp_matches(m.part[2], '"([^"]+)"|(\w+)', 'g') AS i (word))) AS q (names)
  JOIN pg_catalog.pg_class t ON t.relname = q.names[cardinality(q.names)]::name AND t.relrowsecurity
  JOIN pg_catalog.pg_namespace n ON n.oid = t.relnamespace AND CASE cardinality(q.names) WHEN 2 THEN n.nspname = q.names[1]::name
    ELSE n.nspname = ANY (array_replace(c.path, '$user', pg_get_userbyid(c.role)::text)) END
  JOIN pg_catalog.pg_roles o ON o.oid = c.role AND NOT o.rolsuper AND NOT o.rolbypassrls
  WHERE (t.relforcerowsecurity OR NOT pg_has_role(c.role, t.relowner, 'USAGE')) AND (
    SELECT (bool_or(p.polpermissive AND p.admits) AND bool_and(p.polpermissive OR p.admits)) IS NOT TRUE
    FROM (
      SELECT y.polpermissive, coalesce(e.rule = 'true' OR (c.role <> w.id AND e.rule !~* '\w\(|session_user'), NOT y.polpermissive) AS admits
      FROM pg_catalog.pg_policy y, pg_get_expr(coalesce(y.polwithcheck, y.polqual), y.polrelid) AS e (rule)
      WHERE y.polrelid = t.oid AND y.polcmd::text IN ('*', CASE lower(m.part[1]) WHEN 'update' THEN 'w' ELSE 'a' END)
        AND EXISTS (SELECT 1 FROM unnest(y.polroles) AS r (id) WHERE CASE r.id WHEN 0 THEN true ELSE pg_has_role(c.role, r.id, 'USAGE') END)
    ) p)
),
-- The settings that only the service's own sessions have. A function that sets one or catches errors is left out.
settings AS (
  SELECT g.kind, g.nth, g.id, g.tgname, g.condition, m.word[1] AS name
  FROM fired g JOIN calls c ON c.root = g.tgfoid, regexp_matches(c.source, '\mcurrent_setting (\w+\.[\w.]+)', 'gi') AS m (word)
  WHERE NOT EXISTS (SELECT 1 FROM calls o WHERE o.root = c.root AND o.source ~* '\mset_config\M|\mexception\s+when\M')
    AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_proc f WHERE f.oid = c.root AND strpos(f.proconfig::text, m.word[1] || '=') > 0)
  UNION
  SELECT 'default', f.nth, f.id, f.attname, NULL, m.word[1]
  FROM defaults f, regexp_matches(f.expression, '\mcurrent_setting\(''(\w+\.[\w.]+)''::text(, true)?\)', 'g') AS m (word)
  WHERE m.word[2] IS NULL OR (f.attnotnull AND f.expression !~ '\m(COALESCE|CASE)\M')
),
-- The columns that [finish] leaves to a trigger, which assigns them or takes their name as an argument.
filled AS (
  SELECT DISTINCT s.id, s.mapped AS "table", a.attname AS name
  FROM statements s JOIN pg_catalog.pg_attribute a ON a.attrelid = s.id AND a.attnum > 0
  WHERE NOT EXISTS (SELECT 1 FROM statements o WHERE o.id = s.id AND a.attname = ANY (o.columns)) AND (
    EXISTS (SELECT 1 FROM fired g WHERE g.id = s.id AND a.attname = ANY (string_to_array(g.arguments, '\000')))
    OR lower(a.attname) IN (
      SELECT lower(coalesce(m.word[1], m.word[2])) FROM calls c, regexp_matches(c.source, '(\w+)"?\s*:?=|\minto\s+new\."?(\w+)', 'gi') AS m (word)))
),
-- A constraint is left out if it calls a team's function, if the server or a trigger may fill one of its columns, or if it is
-- NOT ENFORCED. Only PostgreSQL 18 has the column for that.
checks AS (
  SELECT DISTINCT s.mapped AS "table", k.conname AS name, pg_get_expr(k.conbin, k.conrelid) AS condition,
    ARRAY(SELECT a.attname FROM pg_catalog.pg_attribute a WHERE a.attrelid = s.id AND a.attnum = ANY (k.conkey)) AS columns
  FROM statements s JOIN pg_catalog.pg_constraint k ON k.conrelid = s.id AND k.contype = 'c'
  WHERE (to_jsonb(k.*) ->> 'conenforced')::boolean IS NOT FALSE
    AND NOT EXISTS (
      SELECT 1 FROM pg_catalog.pg_depend d
      WHERE d.classid = 'pg_catalog.pg_constraint'::regclass AND d.objid = k.oid AND d.refclassid = 'pg_catalog.pg_proc'::regclass)
    AND NOT EXISTS (
      SELECT 1 FROM pg_catalog.pg_attribute a
      WHERE a.attrelid = s.id AND a.attnum = ANY (k.conkey) AND (a.attgenerated <> '' OR (s.id, a.attname) IN (SELECT id, name FROM filled)))
),
shape AS (
  SELECT concat_ws(' ', a.attrelid, a.attname, a.atttypid, a.atttypmod, a.attnotnull, a.atthasdef) AS line
  FROM pg_catalog.pg_attribute a WHERE a.attrelid IN (SELECT id FROM statements) AND a.attnum > 0
  UNION
  SELECT k.oid::text FROM pg_catalog.pg_constraint k
  WHERE k.conparentid = 0 AND (k.conrelid IN (SELECT id FROM statements) OR k.confrelid IN (SELECT id FROM statements))
  UNION
  SELECT md5(c.source) FROM calls c
)
SELECT jsonb_build_object(
  'writer', w.name,
  'fingerprint', (SELECT md5(coalesce(string_agg(line, ',' ORDER BY line), '')) FROM shape),
  'lacking', ARRAY(SELECT what FROM lacking ORDER BY what),
  'hidden', ({hidden tables}),
  'guarded', ARRAY(SELECT name FROM guarded),
  'constraints', ARRAY(SELECT to_jsonb(k.*) FROM checks k ORDER BY k.name),
  'filled', ARRAY(SELECT to_jsonb(f.*) FROM filled f),
  'settings', ARRAY(
    SELECT jsonb_build_object('kind', g.kind, 'statement', g.nth, 'name', g.tgname, 'table', g.id::regclass::text, 'condition', g.condition, 'setting', g.name)
    FROM settings g WHERE coalesce(current_setting(g.name, true), '') = '' ORDER BY g.tgname, g.name),
  'limited', ARRAY(
    SELECT jsonb_build_object('kind', g.kind, 'statement', g.nth, 'name', g.tgname, 'table', g.id::regclass::text, 'condition', g.condition,
      'function', g.tgfoid::regprocedure::text, 'written', l.name, 'role', l.role)
    FROM fired g JOIN limited l ON l.root = g.tgfoid ORDER BY g.tgname, l.name),
  'functions', ARRAY(
    SELECT jsonb_build_object('kind', g.kind, 'statement', g.nth, 'name', g.tgname, 'table', g.id::regclass::text, 'condition', g.condition,
      'function', g.tgfoid::regprocedure::text, 'object', u.name, 'role', u.role, 'is_found', u.is_found,
      'schemas', ARRAY(
        SELECT o.schema FROM unusable o WHERE o.root = u.root
        UNION SELECT quote_ident(p.name) FROM functions f, unnest(f.path) AS p (name) WHERE f.oid = u.root AND p.name NOT IN ('', 'pg_temp')))
    FROM fired g JOIN unusable u ON u.root = g.tgfoid ORDER BY g.tgname, u.name)
) AS document
FROM writer w
