-- Migration to version 4. The script replaces every function. Only two internal ones have to go first.

DROP FUNCTION IF EXISTS unstuck.write_values(jsonb, unstuck.target, timestamptz);
DROP FUNCTION IF EXISTS unstuck.finish(jsonb, unstuck.target, text, text, text, bigint, timestamptz);

-- An installation keeps its stored value, because only its owner may loosen a limit.
DO $migration$
BEGIN
  IF pg_catalog.to_regclass('unstuck.limits') IS NOT NULL THEN
    ALTER TABLE unstuck.limits ALTER COLUMN act_window_s SET DEFAULT 1800;
  END IF;
END
$migration$;
