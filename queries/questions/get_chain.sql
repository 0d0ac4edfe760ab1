-- One page of the audit log, with every column that the hash chain covers, ordered by row number.
-- $1 bigint: the row number to continue after. $2 bigint: the row limit; fewer are returned if they
-- are long.
-- `data` is the exact text that unstuck.log_text hashes. Hashes are returned as stored, and the
-- console verifies them. An oversized row is truncated, so that a huge note cannot hide the rest of
-- the log. Its column `whole` has the hash of the full row (the console reads in UTC).
WITH page AS MATERIALIZED (
  SELECT l.id, l.at, l.entry, l.action, l.scope, l.key, l.operator, l.session_role, l.application, l.environment, l.plan_hash, l.reason, l.ticket,
    l.result, l.detail, l.intent_id, l.evidence_id, l.data, l.prev_hash, l.hash,
    coalesce(length(l.scope), 0) + coalesce(length(l.key), 0) + coalesce(length(l.operator), 0) + coalesce(length(l.plan_hash), 0)
      + coalesce(length(l.reason), 0) + coalesce(length(l.ticket), 0) + coalesce(length(l.result), 0)
      + coalesce(length(l.detail), 0) + coalesce(length(l.data::text), 0) AS size
  FROM unstuck.action_log l
  WHERE l.id > $1::bigint
  ORDER BY l.id
  LIMIT $2::bigint
),
-- Rows with the same number, which only tampering can produce, stay on one page.
sized AS (
  SELECT p.id, coalesce(sum(p.size) OVER (ORDER BY p.id RANGE BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), 0) AS before
  FROM page p
)
SELECT
  l.id,
  l.at,
  left(l.entry, m.most) AS entry,
  left(l.action, m.most) AS action,
  left(l.scope, m.most) AS scope,
  left(l.key, m.most) AS key,
  left(l.operator, m.most) AS operator,
  left(l.session_role, m.most) AS "session_user",
  left(l.application, m.most) AS application,
  left(l.environment, m.most) AS environment,
  left(l.plan_hash, m.most) AS plan_hash,
  left(l.reason, m.most) AS reason,
  left(l.ticket, m.most) AS ticket,
  left(l.result, m.most) AS result,
  left(l.detail, m.most) AS detail,
  l.intent_id,
  l.evidence_id,
  CASE WHEN l.size > 1000000 THEN '{"too_long": ' || l.size || '}' ELSE l.data::text END AS data,
  encode(l.prev_hash, 'hex') AS prev_hash,
  encode(l.hash, 'hex') AS hash,
  CASE WHEN l.size > 1000000 THEN encode(sha256(l.prev_hash || convert_to(jsonb_build_array(
    l.id, to_char(l.at, 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'), l.entry, l.action, l.scope, l.key, l.operator,
    l.session_role, l.application, l.environment, l.plan_hash, l.reason, l.ticket, l.result, l.detail, l.intent_id, l.evidence_id, l.data
  )::text, 'UTF8')), 'hex') END AS whole
FROM page l
LEFT JOIN LATERAL (SELECT CASE WHEN l.size > 1000000 THEN 4000 ELSE 1000000 END AS most) m ON true
WHERE l.id <= (SELECT max(z.id) FROM sized z WHERE z.before < 4000000)
ORDER BY l.id
LIMIT $2::bigint
