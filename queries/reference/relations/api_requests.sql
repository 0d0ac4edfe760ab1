-- The reference table, with the names that a mapping gives its own.
SELECT t.id, t.at, t.scope, t.key, t.method, t.route, t.order_id, t.amount, t.currency,
  t.fingerprint, t.status, t.replayed, t.answered_scope, t.answered_payment, t.pod, t.duration_ms,
  t.at AS at_raw, t.replayed AS is_replayed
FROM api_requests t
