-- The reference table, with the names that a mapping gives its own.
SELECT t.*, t.at AS at_raw, t.outcome = 'timeout' AS is_timed_out, t.outcome = 'error' AS is_failed
FROM provider_calls t
