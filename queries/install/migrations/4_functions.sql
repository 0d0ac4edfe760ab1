-- Migration to version 4. No table changes, and the script replaces every function. Only two internal ones have to go first.

DROP FUNCTION IF EXISTS unstuck.write_values(jsonb, unstuck.target, timestamptz);
DROP FUNCTION IF EXISTS unstuck.finish(jsonb, unstuck.target, text, text, text, bigint, timestamptz);
