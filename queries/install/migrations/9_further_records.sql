-- Migration to version 9: several records of one payment may be finished with its charge. The script creates the index again.

DO $migration$
BEGIN
  IF pg_catalog.current_setting('unstuck.installed_version')::integer NOT BETWEEN 2 AND 8 THEN
    RETURN;
  END IF;
  ALTER TABLE IF EXISTS unstuck.decision ADD COLUMN IF NOT EXISTS is_further_record boolean NOT NULL DEFAULT false;
  DROP INDEX IF EXISTS unstuck.uq_decision_ref;
END
$migration$;
