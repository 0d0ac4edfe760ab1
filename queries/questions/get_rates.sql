-- Responses per minute since a watermark, and the watermark for the next poll.
-- $1 bigint: last id already counted; $2 bigint: the most ids to read. No row when there is nothing new.
-- Ids are assigned before commit, so a lower id may still appear. Rows are therefore read in id
-- order, only up to the first one that is newer than the horizon. The horizon is two seconds ago or
-- the start of the oldest writing transaction, but at most thirty seconds ago, so that one long
-- batch cannot freeze the panel. A later poll reads the rest, and nothing is counted twice. A row
-- dated in the future by a wrong clock does not delay the others.
-- Each route has its own row. Parts of a path with a digit are ids, apart from a version such as v1.
-- roles: api_requests
WITH horizon AS (
-- if distributed
  -- The coordinator does not see which transactions write on the workers.
  SELECT now() - interval '30 seconds' AS at
-- else
  SELECT greatest(now() - interval '30 seconds', least(now() - interval '2 seconds', min(a.xact_start))) AS at
  FROM pg_catalog.pg_stat_activity a
  WHERE a.datname = current_database() AND a.pid <> pg_backend_pid() AND a.backend_xid IS NOT NULL
-- end
),
batch AS (
  SELECT r.id, r.at, r.status, r.is_replayed IS TRUE AS replayed, r.method, r.route
  FROM api_requests r
  WHERE r.id > $1::bigint
  ORDER BY r.id
  LIMIT $2::bigint
),
edge AS (
  SELECT min(b.id) AS id
  FROM batch b, horizon h
  WHERE b.at > h.at AND b.at <= now()
),
settled AS (
  SELECT b.id, b.at, b.status, b.replayed, b.method,
    regexp_replace(split_part(b.route, '?', 1), '/(?!v[0-9](/|$))[^/]*[0-9][^/]*', '/*', 'g') AS route
  FROM batch b, edge e
  WHERE e.id IS NULL OR b.id < e.id
)
SELECT
  date_trunc('minute', s.at) AS minute,
  count(*) AS requests,
  count(*) FILTER (WHERE NOT s.replayed AND s.status BETWEEN 200 AND 299) AS ok,
  count(*) FILTER (WHERE NOT s.replayed AND s.status = 409) AS conflict,
  count(*) FILTER (WHERE NOT s.replayed AND s.status = 422) AS mismatch,
  count(*) FILTER (WHERE s.replayed) AS replayed,
  count(*) FILTER (WHERE NOT s.replayed AND s.status = 503) AS unavailable,
  count(*) FILTER (WHERE NOT s.replayed AND s.status >= 500 AND s.status <> 503) AS failed,
  (SELECT max(m.id)::bigint FROM settled m) AS next_id,
  s.method,
  s.route
FROM settled s
GROUP BY date_trunc('minute', s.at), s.method, s.route
ORDER BY minute, s.method, s.route
LIMIT $2::bigint
