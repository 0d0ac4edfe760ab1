-- The functions for a team's own SQL exist only while [finish] has `sql`. Without it, the role `unstuck_sql` keeps no right.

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
    WHERE NOT {has sql} AND d.deptype = 'a' AND d.refobjid = pg_catalog.to_regrole('unstuck_sql')
      AND d.dbid = (SELECT b.oid FROM pg_catalog.pg_database b WHERE b.datname = pg_catalog.current_database())
  LOOP
    EXECUTE pg_catalog.format('REVOKE ALL ON %s %s FROM unstuck_sql', held.kind, held.name);
  END LOOP;
END
$reset$;
