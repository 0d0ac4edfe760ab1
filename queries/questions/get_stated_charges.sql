-- The newest reading of each charge that somebody has stated, even if that statement was refused. A charge with which a payment
-- was finished is left out.
-- $1 timestamptz: only readings since then; $2 bigint: the row limit.
SELECT DISTINCT ON (e.provider, s.charge ->> 'ref') e.provider, s.charge
FROM unstuck.evidence e
CROSS JOIN LATERAL jsonb_path_query_first(e.steps, '$[*].statement.charge') AS s (charge)
WHERE e.at >= $1::timestamptz AND s.charge IS NOT NULL
  AND NOT EXISTS (SELECT 1 FROM unstuck.decision d WHERE d.action = 'adopt' AND d.state = 'finished' AND d.provider_ref = s.charge ->> 'ref')
ORDER BY e.provider, s.charge ->> 'ref', e.id DESC
LIMIT $2::bigint
