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
BEGIN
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
