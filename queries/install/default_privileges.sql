-- The installing user's default privileges also apply to the objects of this script. Reading is left to their
-- grantees, because a backup may depend on it. Everything else would let them pass the guard, and is revoked.

DO $defaults$
DECLARE
  given record;
BEGIN
  FOR given IN
    SELECT DISTINCT a.privilege_type, k.objects, CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::pg_catalog.regrole::text END AS grantee
    FROM pg_catalog.pg_default_acl d
    JOIN (VALUES ('r', 'ALL TABLES IN SCHEMA', 'SELECT'), ('S', 'ALL SEQUENCES IN SCHEMA', 'SELECT'),
      ('f', 'ALL FUNCTIONS IN SCHEMA', ''), ('n', 'SCHEMA', 'USAGE')) AS k (kind, objects, reading) ON k.kind = d.defaclobjtype::text
    CROSS JOIN LATERAL pg_catalog.aclexplode(d.defaclacl) a
    WHERE pg_catalog.pg_get_userbyid(d.defaclrole) = current_user AND d.defaclnamespace IN (0, 'unstuck'::pg_catalog.regnamespace::pg_catalog.oid)
      AND a.privilege_type <> k.reading
      AND pg_catalog.pg_get_userbyid(a.grantee) NOT IN (current_user, 'unstuck_definer', 'unstuck_books')
  LOOP
    EXECUTE pg_catalog.format('REVOKE %s ON %s unstuck FROM %s', given.privilege_type, given.objects, given.grantee);
  END LOOP;
END
$defaults$;
