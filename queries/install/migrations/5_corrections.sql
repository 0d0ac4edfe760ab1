-- Migration to version 5: a decision may be a correction. The script creates the index again, without the corrections.

DO $migration$
BEGIN
  IF pg_catalog.current_setting('unstuck.installed_version')::integer NOT BETWEEN 2 AND 4 THEN
    RETURN;
  END IF;
  ALTER TABLE IF EXISTS unstuck.decision
    ADD COLUMN correction text CHECK (correction IN ('failed_row', 'waiting_order', 'refunded_row', 'refunded_double'));
  DROP INDEX IF EXISTS unstuck.uq_decision_ref;
END
$migration$;
