-- The statements on which payments were finished, newest first. One that a later decision has corrected is left out.
-- $1 jsonb: only these operations, [{"scope": "…", "key": "…"}], or null for all; $2 bigint: the row limit.
-- `reports` has the periods of the provider's loaded settlement reports, unless one of them has a charge that a `none` may have denied.
SELECT d.scope, d.key, d.provider, d.at, left(d.operator, 500) AS operator, left(d.reason, 4000) AS reason,
  CASE WHEN d.action = 'adopt' THEN d.provider_ref END AS charge,
  d.payment_id, d.amount, d.currency, s.checked -> 'period' AS period, (s.checked ->> 'late_until')::timestamptz AS late_until,
  d.action <> 'adopt' AND (
    SELECT n.observed @> '[{"class": "open"}]' FROM unstuck.evidence n
    WHERE n.scope = d.scope AND n.key = d.key AND n.outcome <> 'unreachable' ORDER BY n.id DESC LIMIT 1
  ) IS TRUE AS has_checkout,
  (
    SELECT jsonb_agg(jsonb_build_object('from', r.from_at, 'to', r.to_at)) FROM unstuck.settlement_report r
    WHERE d.action <> 'adopt' AND r.provider = d.provider AND r.from_at <= d.at AND r.withdrawal IS NULL AND denied.ref IS NULL
  ) AS reports, denied.ref AS denied_charge
FROM unstuck.decision d
JOIN unstuck.approval_request a ON a.id = d.approval AND a.plan -> 'expect' ? 'statement'
JOIN unstuck.evidence e ON e.id = d.evidence_id
CROSS JOIN LATERAL jsonb_path_query_first(e.steps, '$[*].statement') AS s (checked)
LEFT JOIN LATERAL (
  SELECT b.ref FROM unstuck.settlement_break b JOIN unstuck.settlement_report f ON f.load_id = b.load_id AND f.withdrawal IS NULL
  WHERE d.action <> 'adopt' AND b.kind = 'orphan' AND f.provider = d.provider AND b.theirs_amount = d.amount AND b.theirs_currency = d.currency
    AND (b.at NOT BETWEEN (s.checked -> 'period' ->> 'from')::timestamptz - interval '1 day' AND d.at + interval '2 days') IS NOT TRUE
    AND NOT EXISTS (SELECT 1 FROM unstuck.decision p WHERE p.action = 'adopt' AND p.state = 'finished' AND p.provider_ref = b.ref)
  ORDER BY abs(extract(epoch FROM b.at - (s.checked -> 'period' ->> 'from')::timestamptz))
  LIMIT 1
) denied ON true
WHERE d.state = 'finished'
  AND ($1::jsonb = 'null' OR $1::jsonb @> jsonb_build_array(jsonb_build_object('scope', d.scope, 'key', d.key)))
  AND NOT EXISTS (SELECT 1 FROM unstuck.decision n WHERE n.scope = d.scope AND n.key = d.key AND n.id > d.id AND n.state = 'finished')
ORDER BY d.id DESC
LIMIT $2::bigint
