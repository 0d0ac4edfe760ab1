-- Removes schema `unstuck` from a database. unstuck only prints this script and never runs it.
--
-- This also removes the audit log, the stored lookups, the notes and the approvals. Save them first:
--   unstuck audit export > log.ndjson
--   pg_dump --schema=unstuck
--
-- Your service's tables are not changed, except that the unstuck roles lose their privileges on them.
-- Run the script as the user who installed the schema, or as a superuser.

DO $uninstall$
DECLARE
  -- If this is not the first installation on the server, the role names end in the database's name.
  suffix text := (SELECT substring(pg_get_userbyid(f.proowner)::text FROM '^unstuck_definer(.*)$')
    FROM pg_proc f WHERE f.pronamespace = 'unstuck'::regnamespace AND f.proname = 'append' LIMIT 1);
  ours text;
BEGIN
  DROP SCHEMA unstuck CASCADE;
  FOR ours IN
    SELECT r.rolname FROM unnest(ARRAY['operator', 'approver', 'reader', 'recoverer', 'books', 'definer']) AS w (word)
    JOIN pg_roles r ON r.rolname = 'unstuck_' || w.word || suffix
  LOOP
    EXECUTE format('GRANT %1$I TO %2$I; DROP OWNED BY %1$I; REVOKE %1$I FROM %2$I', ours, current_user);
    BEGIN
      EXECUTE format('DROP ROLE %I', ours);
    EXCEPTION WHEN dependent_objects_still_exist THEN
      RAISE NOTICE 'role % was kept, because another database on this server uses it', ours;
    END;
  END LOOP;
END
$uninstall$;
