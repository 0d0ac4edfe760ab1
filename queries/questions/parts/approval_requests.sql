-- The approval requests that the parameters select.
-- The approvals of one plan stay valid while others of that plan are being given, and once its run
-- has begun. Those to retry end when a retry contradicts its plan. Both are as in unstuck.approval_valid_until.
-- attempt: NULL if the schema does not count attempts (-1).
-- state: waiting, approved (usable until act_until), refused, withdrawn, expired (no decision in
-- time), lapsed (approved but not used in time) or used.
-- plan: a megabyte of text is never compressed to 3,000 bytes, so smaller plans are not measured.
SELECT r.id, r.at, r.action, r.scope, r.key, r.order_id, r.amount, r.currency, left(r.operator, 500) AS operator,
  r.session_role AS "session_user", left(r.reason, 4000) AS reason, left(r.ticket, 500) AS ticket,
  r.plan_hash, r.version, CASE WHEN r.attempt >= 0 THEN r.attempt END AS attempt, r.evidence_id, r.expires_at,
  CASE
    WHEN u.request IS NOT NULL THEN 'used'
    WHEN d.verdict IN ('refused', 'withdrawn') THEN d.verdict
    WHEN d.verdict = 'approved' AND valid.until >= now() THEN 'approved'
    WHEN d.verdict = 'approved' THEN 'lapsed'
    WHEN r.expires_at < now() THEN 'expired'
    ELSE 'waiting'
  END AS state,
  d.operator AS decided_by,
  d.session_role AS decided_session,
  d.at AS decided_at,
  left(d.reason, 4000) AS decided_reason,
  CASE WHEN d.verdict = 'approved' THEN valid.until END AS act_until,
  CASE WHEN r.action = 'adopt' AND r.plan -> 'expect' ->> 'correction' IS NULL AND NOT r.plan -> 'expect' ? 'statement'
    THEN r.at + interval '1 second' * l.break_glass_after_s END AS break_glass_from,
  CASE WHEN pg_column_size(r.plan) > 3000 AND length(r.plan::text) > 1000000 THEN '{}'::jsonb ELSE r.plan END AS plan
FROM unstuck.approval_request r
-- Without the limit, a table that was never analysed counts as thousands of rows, and the query is planned anew for each record.
CROSS JOIN (SELECT v.approval_wait_s, v.act_window_s, v.break_glass_after_s FROM unstuck.limits v LIMIT 1) l
LEFT JOIN unstuck.approval_decision d ON d.request = r.id
LEFT JOIN unstuck.approval_use u ON u.request = r.id
LEFT JOIN LATERAL (
  SELECT least(greatest(d.at, CASE WHEN r.reason LIKE '% [plan %]' THEN least(d.at + interval '1 second' * l.approval_wait_s, greatest(
    (SELECT x.at FROM unstuck.approval_decision x
     WHERE x.at >= d.at AND (
       SELECT x.verdict = 'approved' AND q.reason = r.reason AND q.session_role = r.session_role FROM unstuck.approval_request q WHERE q.id = x.request)
     ORDER BY x.at DESC LIMIT 1),
    (SELECT 'infinity'::timestamptz FROM unstuck.approval_use x
     WHERE x.at >= d.at AND (
       SELECT NOT x.break_glass AND q.reason = r.reason AND q.session_role = r.session_role FROM unstuck.approval_request q WHERE q.id = x.request)
     ORDER BY x.at DESC LIMIT 1)
  )) END) + interval '1 second' * CASE WHEN r.action IN ('hand_back', 'not_charged') THEN least(l.act_window_s, 120) ELSE l.act_window_s END, (
    SELECT min(x.at) FROM unstuck.action_log x
    WHERE r.action = 'hand_back' AND x.result = 'contradicted' AND x.at >= d.at AND x.data ->> 'step' = 'hand_back')) AS until
  WHERE d.verdict = 'approved'
  OFFSET 0
) valid ON true
WHERE r.at > now() - interval '1 day'
-- if single
  AND r.scope = $2::text AND r.key = $3::text
-- else
  AND ($2::text IS NULL OR (r.scope = $2::text AND r.key = $3::text))
  AND ($4::text IS NULL OR substring(r.reason FROM length(r.reason) - length($4::text) + 1) = $4::text)
  AND ($5::text IS NULL OR r.reason NOT LIKE '% [plan %]' OR r.id IN (
    SELECT coalesce(max(q.id) FILTER (WHERE x.request IS NULL), max(q.id))
    FROM unstuck.approval_request q LEFT JOIN unstuck.approval_decision x ON x.request = q.id
    WHERE q.at > now() - interval '1 day'
    GROUP BY q.reason, q.session_role))
-- end
ORDER BY r.id DESC
LIMIT $1::bigint
