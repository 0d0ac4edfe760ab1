-- The decisions of the last day that were left to the service, newest first, with their state.
-- $1 bigint: the row limit; $2, $3 text: only those of this scope and key, or NULL for all.
-- state: waiting, unanswered (a retry that nobody claimed in time), taken, finished, refused,
-- withdrawn or expired (still open after not_after). An unclaimed decision is finished as soon as
-- the rows agree with it, and refused as soon as its row is gone or its charge is refunded, as in
-- unstuck.decision_obstacle. The rows also finish a retry that retry_command has taken.
WITH latest AS MATERIALIZED (
  SELECT q.*, (q.worker IS NULL AND q.state IN ('open', 'expired'))
    OR (q.action = 'hand_back' AND q.worker IS NOT DISTINCT FROM 'your command' AND q.state IN ('taken', 'expired')) AS is_asked
  FROM unstuck.decision q
  WHERE q.at > now() - interval '1 day' AND q.carried_out_by = 'service'
    AND ($2::text IS NULL OR (q.scope = $2::text AND q.key = $3::text))
  ORDER BY q.state IN ('open', 'taken') DESC, q.id DESC
  LIMIT $1::bigint
)
-- if distributed
,
{decided_rows}
-- end
SELECT d.id, d.at, d.action, d.scope, d.key, d.order_id, d.provider_ref, d.amount, d.currency, greatest(d.attempt, 0) AS attempt, d.version, d.plan_hash,
  d.approval, left(d.operator, 500) AS operator, left(d.reason, 4000) AS reason, left(d.ticket, 500) AS ticket,
  d.not_after,
  CASE
    WHEN agreement.holds THEN 'finished'
    WHEN ended.because IS NOT NULL THEN 'refused'
    WHEN d.state IN ('finished', 'refused', 'withdrawn', 'expired') THEN d.state
    WHEN d.not_after < now() THEN 'expired'
    WHEN d.state = 'taken' THEN 'taken'
    WHEN d.action = 'hand_back' AND d.at + interval '1 second' * l.resume_answer_s < now() THEN 'unanswered'
    ELSE 'waiting'
  END AS state,
  CASE
    WHEN agreement.holds THEN greatest(d.at, k.changed_at, pay.changed_at)
    WHEN d.state IN ('open', 'taken') AND d.not_after < now() THEN d.not_after
    ELSE d.state_at
  END AS state_at,
  left(d.worker, 500) AS worker,
  CASE WHEN agreement.holds THEN 'the rows agree with the decision' ELSE coalesce(ended.because, left(d.detail, 4000)) END AS detail
FROM latest d
JOIN unstuck.limits l ON l.one
{rows_agree}
CROSS JOIN LATERAL (
  SELECT coalesce(agreement.obstacle, (
    SELECT 'the charge was refunded'
    FROM unstuck.evidence e CROSS JOIN LATERAL jsonb_array_elements(e.observed) AS h (one)
    WHERE d.is_asked AND d.action = 'adopt' AND e.scope = d.scope AND e.key = d.key AND e.id > d.evidence_id
      AND h.one ->> 'class' IN ('reversed', 'refunding', 'charged_back')
      AND (h.one ->> 'ref' = d.provider_ref OR h.one -> 'aliases' @> to_jsonb(d.provider_ref))
    LIMIT 1)) AS because
) ended
ORDER BY d.id DESC
