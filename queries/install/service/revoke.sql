-- Revokes all write privileges on the service's tables from the functions' roles. Those that the
-- mapping needs are granted again below.

DO $revoke$
DECLARE
  theirs record;
BEGIN
  FOR theirs IN
    SELECT DISTINCT c.oid::pg_catalog.regclass AS name, c.relkind = 'S' AS is_sequence
    FROM pg_catalog.pg_class c
    CROSS JOIN LATERAL (SELECT c.relacl AS rights UNION ALL SELECT a.attacl FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid) r
    CROSS JOIN LATERAL pg_catalog.aclexplode(r.rights) g
    WHERE c.relnamespace <> 'unstuck'::pg_catalog.regnamespace AND g.privilege_type IN ('INSERT', 'UPDATE', 'USAGE')
      AND g.grantee IN ('unstuck_definer'::pg_catalog.regrole, 'unstuck_books'::pg_catalog.regrole)
  LOOP
    EXECUTE pg_catalog.format('REVOKE %s %s FROM unstuck_definer, unstuck_books',
      CASE WHEN theirs.is_sequence THEN 'USAGE ON SEQUENCE' ELSE 'INSERT, UPDATE ON' END, theirs.name);
  END LOOP;
END
$revoke$;
