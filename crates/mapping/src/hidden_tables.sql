-- The tables among $1, or behind its views, of which row security may hide rows from the current user. It returns their names, or NULL.
-- A table counts as fully visible if a permissive policy has USING (true), and no restrictive one has another condition. For the
-- tables $2 that must also hold for UPDATE, because a row that fails such a policy is silently not locked.
WITH RECURSIVE read AS (
  SELECT c.oid, c.relkind, c.relowner, c.reloptions, c.relrowsecurity, c.relforcerowsecurity, pg_catalog.to_regrole(pg_catalog.quote_ident(current_user::text))::oid AS reader,
    n.name = ANY ($2::text[]) AS is_updated
  FROM pg_catalog.unnest($1::text[]) AS n (name) JOIN pg_catalog.pg_class c ON c.oid = pg_catalog.to_regclass(n.name)
  UNION
  SELECT c.oid, c.relkind, c.relowner, c.reloptions, c.relrowsecurity, c.relforcerowsecurity,
    CASE WHEN v.reloptions && '{security_invoker=true,security_invoker=on}' THEN v.reader ELSE v.relowner END, false
  FROM read v
  JOIN pg_catalog.pg_rewrite w ON w.ev_class = v.oid AND v.relkind = 'v'
  JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_rewrite'::pg_catalog.regclass AND d.objid = w.oid
    AND d.refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass AND d.refobjid <> v.oid
  JOIN pg_catalog.pg_class c ON c.oid = d.refobjid
)
SELECT pg_catalog.string_agg(DISTINCT t.oid::pg_catalog.regclass::text, ', ') AS hidden
FROM read t
CROSS JOIN (VALUES ('r'), ('w')) AS needed (command)
WHERE CASE
  WHEN NOT t.relrowsecurity OR (needed.command = 'w' AND NOT t.is_updated) THEN false
  WHEN pg_catalog.pg_has_role(t.reader, t.relowner, 'USAGE') AND NOT t.relforcerowsecurity THEN false
  WHEN pg_catalog.pg_get_userbyid(t.reader) = current_user AND NOT pg_catalog.row_security_active(t.oid) THEN false
  ELSE (
    SELECT NOT coalesce(pg_catalog.bool_or(p.polpermissive AND p.is_true) AND pg_catalog.bool_and(p.polpermissive OR p.is_true), false)
    FROM (
      SELECT y.polpermissive, coalesce(pg_catalog.pg_get_expr(y.polqual, y.polrelid) = 'true', NOT y.polpermissive) AS is_true
      FROM pg_catalog.pg_policy y
      WHERE y.polrelid = t.oid AND y.polcmd::text IN ('*', needed.command)
        AND EXISTS (SELECT 1 FROM pg_catalog.unnest(y.polroles) AS r (id) WHERE CASE r.id WHEN 0 THEN true ELSE pg_catalog.pg_has_role(t.reader, r.id, 'USAGE') END)
    ) p)
END
