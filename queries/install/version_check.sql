-- Schema `unstuck`: the script that `unstuck install` prints or applies. The console itself never runs it.
--
-- Run it in one transaction, as the owner of the database and of the service's tables, who may create roles; a superuser is not needed.
-- Applying it again changes nothing. Then name the environment: SELECT unstuck.set_environment('payments-eu', 'production').
--
-- First the version that is installed is found, and kept in a setting for the migrations below. Versions 1 and 2 stored no number:
-- version 2 is recognised by its type `target`.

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
