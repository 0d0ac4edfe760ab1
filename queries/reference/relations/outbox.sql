-- The reference table, with the names that a mapping gives its own.
SELECT t.id, t.payment_id, t.type, t.published_at, t.created_at, t.created_at AS created_at_raw, t.published_at IS NULL AS is_unsent
FROM outbox t
