-- Installs schema `unstuck`. `unstuck install` prints or applies this script. The console never
-- runs it.
--
-- Run it in one transaction, as a user who owns the database and the service's tables and may
-- create roles. A superuser is not needed. Applying it again changes nothing. Afterwards, set the
-- environment:
--   SELECT unstuck.set_environment('payments-eu', 'production');
--
-- The first step finds the installed version, and keeps it in a setting for the migrations below.
-- Versions 1 and 2 stored no number, so version 2 is recognised by its type `target`.

DO $version$
DECLARE
  installed integer := 0;
  other     text;
BEGIN
  -- Only its owner can change an object. The next step refuses objects of users who are no administrators.
  SELECT r.rolname INTO other
  FROM pg_catalog.pg_namespace n
  LEFT JOIN pg_catalog.pg_class c ON c.relnamespace = n.oid
  JOIN pg_catalog.pg_roles r ON r.oid IN (n.nspowner, c.relowner)
  WHERE n.nspname = 'unstuck' AND NOT pg_catalog.pg_has_role(r.oid, 'USAGE')
    AND (r.rolsuper OR r.oid = (SELECT d.datdba FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database()))
  LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION 'schema unstuck was installed by %, so % cannot change it. Run the command as %, or have that user transfer the schema with the statements under "Changing the owner" in docs/start/upgrading.md', other, current_user, other;
  END IF;
  IF pg_catalog.to_regclass('unstuck.schema_version') IS NOT NULL THEN
    SELECT pg_catalog.max(v.version) INTO installed FROM unstuck.schema_version v;
  ELSIF pg_catalog.to_regtype('unstuck.target') IS NOT NULL THEN
    installed := 2;
  ELSIF pg_catalog.to_regclass('unstuck.action_log') IS NOT NULL THEN
    installed := 1;
  END IF;
  IF installed > {schema version} THEN
    RAISE EXCEPTION 'schema unstuck has version %, and this program installs version {schema version}. Install with a newer unstuck', installed;
  END IF;
  PERFORM pg_catalog.set_config('unstuck.installed_version', installed::text, false);
END
$version$;
