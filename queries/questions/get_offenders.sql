-- The sources of 409 and 422 responses by scope, route and key, most frequent first. The rows add up to all of these responses: the keys
-- that do not fit are summed for each of nine scopes, and for all other scopes together.
-- $1 timestamptz: responses since then; $2 bigint: the row limit.
-- The range has two bounds, so that a cached plan assumes a short range and uses the index.
-- roles: api_requests
WITH by_key AS MATERIALIZED (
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
),
ranked AS (
  SELECT b.*,
    row_number() OVER (ORDER BY b.key IS NOT NULL AND b.mismatches >= 5 DESC, b.conflicts + b.mismatches DESC, b.scope, b.route, b.key)
      <= $2::bigint - 10 AS is_listed
  FROM by_key b
),
main_scopes AS (
  SELECT b.scope FROM by_key b GROUP BY b.scope ORDER BY sum(b.conflicts + b.mismatches) DESC, b.scope LIMIT 9
)
SELECT
  CASE WHEN b.is_listed OR m.scope IS NOT NULL THEN b.scope ELSE '(others)' END AS scope,
  CASE WHEN b.is_listed THEN b.route ELSE '-' END AS route,
  CASE WHEN b.is_listed THEN b.key END AS key,
  sum(b.conflicts)::bigint AS conflicts,
  sum(b.mismatches)::bigint AS mismatches,
  max(b.last_at) AS last_at
FROM ranked b
LEFT JOIN main_scopes m ON m.scope = b.scope
GROUP BY 1, 2, 3
ORDER BY sum(b.conflicts + b.mismatches) DESC, 1, 2, 3
LIMIT $2::bigint
