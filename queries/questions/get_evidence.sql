-- The stored lookups of one record, newest first. An oversized lookup counts as no response.
-- $1 text: scope; $2 text: key; $3 bigint: the row limit.
SELECT
  e.id,
  e.at,
  left(e.operator, 500) AS operator,
  left(e.provider, 500) AS provider,
  e.started_at,
  CASE WHEN long.characters > 1000000 THEN 'unreachable' ELSE e.outcome END AS outcome,
  e.definitive AND long.characters <= 1000000 AS definitive,
  CASE
    WHEN long.characters > 1000000 THEN 'this lookup has ' || long.characters || ' characters and cannot be read (its outcome is ' || e.outcome || '). Dispute it, or escalate the record'
    ELSE left(e.why, 4000)
  END AS why,
  CASE WHEN long.characters > 1000000 THEN '[]'::jsonb ELSE e.observed END AS observed,
  CASE WHEN long.characters > 1000000 THEN '[]'::jsonb ELSE e.steps END AS steps,
  d.operator || ' (' || d.ticket || '): ' || d.reason AS disputed
FROM unstuck.evidence e
LEFT JOIN unstuck.evidence_dispute d ON d.evidence_id = e.id
LEFT JOIN LATERAL (SELECT length(e.observed::text) + length(e.steps::text) AS characters) long ON true
WHERE e.scope = $1::text AND e.key = $2::text
ORDER BY e.id DESC
LIMIT $3::bigint
