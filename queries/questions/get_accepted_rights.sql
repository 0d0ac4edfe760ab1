-- The privileges that the database's owner has accepted, without those on a table that has been mapped since.
-- No parameters.
SELECT a.name
FROM unstuck.accepted_privilege a
WHERE NOT EXISTS (
  SELECT 1 FROM pg_catalog.pg_class c, aclexplode(c.relacl) g
  WHERE c.oid = a.relation AND starts_with(pg_get_userbyid(g.grantee), 'unstuck_books'))
ORDER BY a.name
LIMIT 200
