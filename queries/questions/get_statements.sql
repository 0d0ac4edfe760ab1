-- The statements on which payments were finished, newest first. One that a later decision has corrected is left out.
-- $1 jsonb: only these operations, [{"scope": "…", "key": "…"}], or null for all; $2 bigint: the row limit.
-- `reports` has the periods of the provider's loaded settlement reports.
SELECT d.scope, d.key, d.provider, d.at, left(d.operator, 500) AS operator, left(d.reason, 4000) AS reason,
  CASE WHEN d.action = 'adopt' THEN d.provider_ref END AS charge,
  jsonb_path_query_first(e.steps, '$[*].statement.period') AS period,
  (
    SELECT jsonb_agg(jsonb_build_object('from', r.from_at, 'to', r.to_at)) FROM unstuck.settlement_report r
    WHERE d.action <> 'adopt' AND r.provider = d.provider AND r.from_at <= d.at AND r.withdrawal IS NULL
  ) AS reports
FROM unstuck.decision d
JOIN unstuck.approval_request a ON a.id = d.approval AND a.plan -> 'expect' ? 'statement'
JOIN unstuck.evidence e ON e.id = d.evidence_id
WHERE d.state = 'finished'
  AND ($1::jsonb = 'null' OR $1::jsonb @> jsonb_build_array(jsonb_build_object('scope', d.scope, 'key', d.key)))
  AND NOT EXISTS (SELECT 1 FROM unstuck.decision n WHERE n.scope = d.scope AND n.key = d.key AND n.id > d.id AND n.state = 'finished')
ORDER BY d.id DESC
LIMIT $2::bigint
