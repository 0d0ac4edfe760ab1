-- The id to start the tail of requests from, so that the first read is bounded.
-- $1 bigint: how many minutes back. Always one row; with no request in that time, the newest id (or 0).
-- It sorts by time so that the index on `at` is used. Sorting by id would scan the whole history.
-- roles: api_requests
SELECT coalesce(
  (SELECT r.id - 1 FROM api_requests r WHERE r.at_raw >= {60*$1 seconds before api_requests.at} ORDER BY r.at_raw, r.id LIMIT 1),
  (SELECT n.id FROM api_requests n ORDER BY n.id DESC LIMIT 1),
  0
)::bigint AS start_id
ORDER BY start_id
LIMIT 1
