-- The reference table, with the names that a mapping gives its own.
SELECT t.id, t.order_id, t.scope, t.key, t.customer_id, t.provider, t.status, t.amount, t.currency,
  t.provider_ref, t.created_at, t.updated_at,
  t.key AS idempotency_key, t.status AS status_word, t.created_at AS created_at_raw, t.updated_at AS changed_at,
  t.updated_at AS changed_at_raw, t::text AS row_text,
  t.status IN ('created', 'pending', 'unknown') AS is_unfinished, t.status = 'unknown' AS is_unknown, t.status = 'succeeded' AS is_succeeded,
  coalesce(t.status, '') NOT IN ('created', 'pending', 'succeeded', 'failed', 'unknown') AS is_unnamed, false AS is_major
FROM payments t
