-- The sources of 409 and 422 responses by scope, route and key, most frequent first.
-- $1 timestamptz: responses since then; $2 bigint: the row limit.
-- The range has two bounds, so that a cached plan assumes a short range and uses the index.
-- roles: api_requests
SELECT
  coalesce(r.scope, '-') AS scope,
  coalesce(r.route, '-') AS route,
  r.key,
  count(*) FILTER (WHERE r.status = 409) AS conflicts,
  count(*) FILTER (WHERE r.status = 422) AS mismatches,
  max(r.at) AS last_at
FROM api_requests r
WHERE r.at_raw >= {$1 as api_requests.at} AND r.at_raw < {$1 as api_requests.at} + interval '1 year'
  AND r.status IN (409, 422) AND r.is_replayed IS NOT TRUE
GROUP BY r.scope, r.route, r.key
ORDER BY count(*) DESC, r.scope, r.route, r.key
LIMIT $2::bigint
