-- Migration to version 9: `uq_action_log_intent` takes the place of this index.

DROP INDEX IF EXISTS unstuck.uq_action_log_outcome;
