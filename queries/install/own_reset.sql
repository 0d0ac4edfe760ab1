-- The functions for a team's own SQL exist only while [finish] has `sql`. The role `unstuck_sql` loses its rights here,
-- as far as the installing user can revoke them. With `sql`, it gets those that it needs again below.

DROP FUNCTION IF EXISTS unstuck.team_rows, unstuck.team_statement, unstuck.team_hidden, unstuck.service_own_rows;

DO $reset$
DECLARE
  held record;
BEGIN
  FOR held IN
    SELECT DISTINCT k.kind, (pg_catalog.pg_identify_object(d.classid, d.objid, 0)).identity AS name
    FROM pg_catalog.pg_shdepend d
    JOIN (VALUES ('pg_catalog.pg_class', 'TABLE'), ('pg_catalog.pg_proc', 'ROUTINE'), ('pg_catalog.pg_namespace', 'SCHEMA')) AS k (catalog, kind)
      ON d.classid = k.catalog::pg_catalog.regclass
    WHERE d.deptype = 'a' AND d.refobjid = pg_catalog.to_regrole('unstuck_sql')
      AND d.dbid = (SELECT b.oid FROM pg_catalog.pg_database b WHERE b.datname = pg_catalog.current_database())
  LOOP
    BEGIN
      EXECUTE pg_catalog.format('REVOKE ALL ON %s %s FROM unstuck_sql', held.kind, held.name);
    EXCEPTION WHEN insufficient_privilege THEN
      RAISE WARNING 'the rights of unstuck_sql on % stay, because only its owner can revoke them', held.name;
    END;
  END LOOP;
END
$reset$;
