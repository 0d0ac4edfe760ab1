-- Migration to version 3, first half: functions that are replaced, and columns that change. It runs before anything is created.
-- Version 1 needs no step of its own, because version 2 only added tables and columns, which the script creates where they are missing.

DO $migration$
DECLARE
  obsolete pg_catalog.regprocedure;
BEGIN
  IF pg_catalog.current_setting('unstuck.installed_version')::integer NOT IN (1, 2) THEN
    RETURN;
  END IF;
  -- Internal functions hold no data, and several get other arguments. Those that people, services, a view or a trigger use stay.
  FOR obsolete IN
    SELECT f.oid FROM pg_catalog.pg_proc f
    WHERE f.pronamespace = 'unstuck'::pg_catalog.regnamespace AND f.proname !~ '^(do|recoverer|set)_' AND f.proname NOT IN ('log_text', 'refuse_change', 'append')
      AND pg_catalog.pg_get_userbyid(f.proowner) IN ('unstuck_definer', 'unstuck_books')
  LOOP
    EXECUTE pg_catalog.format('DROP FUNCTION %s', obsolete);
  END LOOP;
  DROP TYPE IF EXISTS unstuck.target;

  -- An operation may have no payment row, and then no amount of its own.
  ALTER TABLE IF EXISTS unstuck.approval_request
    ALTER COLUMN payment_id DROP NOT NULL, ALTER COLUMN amount DROP NOT NULL, ALTER COLUMN currency DROP NOT NULL;
  ALTER TABLE IF EXISTS unstuck.decision
    ALTER COLUMN payment_id DROP NOT NULL, ALTER COLUMN amount DROP NOT NULL, ALTER COLUMN currency DROP NOT NULL,
    ADD COLUMN attempt bigint NOT NULL DEFAULT -1,
    ADD COLUMN carried_out_by text NOT NULL DEFAULT 'service' CHECK (carried_out_by IN ('service', 'function'));
END
$migration$;
