-- The reference table, with the names that a mapping gives its own.
SELECT t.*, t.at AS at_raw, t.replayed AS is_replayed
FROM api_requests t
