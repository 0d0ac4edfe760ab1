-- The reference table, with the names that a mapping gives its own.
SELECT t.id, t.at, t.scope, t.key, t.payment_id, t.provider, t.purpose, t.provider_key, t.timeout_ms,
  t.finished_at, t.outcome, t.http_status, t.provider_ref, t.pod,
  t.at AS at_raw, t.outcome = 'timeout' AS is_timed_out, t.outcome = 'error' AS is_failed
FROM provider_calls t
