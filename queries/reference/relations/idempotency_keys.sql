-- The reference table, with the names that a mapping gives its own.
SELECT t.scope, t.key, t.fingerprint, t.status, t.recovery_point, t.locked_until, t.locked_by, t.attempt, t.order_id,
  t.provider, t.provider_key, t.provider_ref, t.response_code, t.response_body, t.created_at, t.updated_at,
  t.locked_until AS lease_until, t.created_at AS created_at_raw, t::text AS row_text,
  t.status = 'processing' AS is_in_progress, t.status = 'done' AS is_done, false AS is_failed
FROM idempotency_keys t
