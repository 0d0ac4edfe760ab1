-- A GRANT by a user who may not give it only raises a warning, so each one is verified. An insert
-- also needs the sequences of the table's defaults.

DO $granted$
DECLARE
  wanted record;
  counter pg_catalog.regclass;
BEGIN
  FOR wanted IN
    SELECT c.oid::pg_catalog.regclass AS name, pg_catalog.pg_get_userbyid(c.relowner) AS owner, w.may
    FROM (VALUES {written tables}) AS w (name, may) JOIN pg_catalog.pg_class c ON c.oid = w.name::pg_catalog.regclass
    ORDER BY c.relname
  LOOP
    IF NOT pg_catalog.has_any_column_privilege('unstuck_books', wanted.name::pg_catalog.oid, wanted.may) THEN
      RAISE EXCEPTION '% belongs to %, and % may not grant privileges on it. Install as the owner of the service''s tables, or as a member of that role',
        wanted.name, wanted.owner, current_user;
    END IF;
    FOR counter IN
      SELECT d.refobjid FROM pg_catalog.pg_attrdef a
      JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_attrdef'::pg_catalog.regclass AND d.objid = a.oid
        AND d.refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass
      JOIN pg_catalog.pg_class s ON s.oid = d.refobjid AND s.relkind = 'S'
      WHERE a.adrelid = wanted.name AND wanted.may = 'INSERT'
    LOOP
      EXECUTE pg_catalog.format('GRANT USAGE ON SEQUENCE %s TO unstuck_books', counter);
    END LOOP;
  END LOOP;
END
$granted$;
