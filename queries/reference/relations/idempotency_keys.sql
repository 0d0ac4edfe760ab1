-- The reference table, with the names that a mapping gives its own.
SELECT t.*, t.locked_until AS lease_until, t.created_at AS created_at_raw, t::text AS row_text,
  t.status = 'processing' AS is_in_progress, t.status = 'done' AS is_done, false AS is_failed
FROM idempotency_keys t
