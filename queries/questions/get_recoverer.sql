-- The last run of the service's recoverer, and its next one.
-- No parameters. Always one row. NULL means that no run was recorded, not that the recoverer is not
-- running.
-- roles: service_events
SELECT last.at AS last_at, last.what AS last_what, last.next_at
FROM (VALUES (1)) AS one(n)
LEFT JOIN LATERAL (
  SELECT e.at, e.what, e.next_at
  FROM service_events e
  WHERE e.kind = 'recoverer'
  ORDER BY e.at_raw DESC, e.id_raw DESC
  LIMIT 1
) last ON one.n = 1
ORDER BY one.n
LIMIT 1
