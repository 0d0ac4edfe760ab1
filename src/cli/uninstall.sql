-- Takes schema `unstuck` out of a database. unstuck prints this and never runs it.
--
-- With the schema go the log of actions, the evidence, the notes and the approvals. Keep them first:
--   unstuck audit export > log.ndjson          and          pg_dump --schema=unstuck
-- The service's own tables stay as they are; only the rights of our roles on them end. Run it as who installed, or as a superuser.

DO $uninstall$
DECLARE
  -- The roles of a server's second database end in its name.
  suffix text := (SELECT substring(pg_get_userbyid(f.proowner)::text FROM '^unstuck_definer(.*)$')
    FROM pg_proc f WHERE f.pronamespace = 'unstuck'::regnamespace AND f.proname = 'append' LIMIT 1);
  ours text;
BEGIN
  DROP SCHEMA unstuck CASCADE;
  FOR ours IN
    SELECT r.rolname FROM unnest(ARRAY['operator', 'approver', 'reader', 'recoverer', 'books', 'definer']) AS w (word)
    JOIN pg_roles r ON r.rolname = 'unstuck_' || w.word || suffix
  LOOP
    EXECUTE format('GRANT %1$I TO CURRENT_USER; DROP OWNED BY %1$I; REVOKE %1$I FROM CURRENT_USER', ours);
    BEGIN
      EXECUTE format('DROP ROLE %I', ours);
    EXCEPTION WHEN dependent_objects_still_exist THEN
      RAISE NOTICE 'role % stays: another database of this server uses it', ours;
    END;
  END LOOP;
END
$uninstall$;
