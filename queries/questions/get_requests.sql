-- Records handed back to the service's recoverer, of the last day, newest first, and what became of each.
-- $1 bigint: how many at most. Since: 2.
-- state: waiting, unanswered (nobody took it in time), taken, finished, refused, withdrawn, expired (past not_after without an end).
WITH handed AS (
-- if reference
  SELECT q.*, coalesce(ended.event, taken.event, 'open') AS state, coalesce(ended.at, taken.at, q.at) AS state_at,
    coalesce(ended.worker, taken.worker) AS worker, ended.detail
  FROM unstuck.resume_request q
  LEFT JOIN unstuck.resume_event taken ON taken.request = q.id AND taken.event = 'taken'
  LEFT JOIN unstuck.resume_event ended ON ended.request = q.id AND ended.event <> 'taken'
-- else
  SELECT q.*, 0::bigint AS attempt FROM unstuck.decision q WHERE q.action = 'hand_back'
-- end
)
SELECT d.id, d.at, d.scope, d.key, d.order_id, d.amount, d.currency, d.attempt, d.version, d.plan_hash, d.approval, left(d.operator, 500) AS operator,
  left(d.reason, 4000) AS reason, left(d.ticket, 500) AS ticket,
  d.not_after,
  CASE
    WHEN d.state IN ('finished', 'refused', 'withdrawn', 'expired') THEN d.state
    WHEN d.not_after < now() THEN 'expired'
    WHEN d.state = 'taken' THEN 'taken'
    WHEN d.at + interval '1 second' * l.resume_answer_s < now() THEN 'unanswered'
    ELSE 'waiting'
  END AS state,
  CASE WHEN d.state IN ('open', 'taken') AND d.not_after < now() THEN d.not_after ELSE d.state_at END AS state_at,
  left(d.worker, 500) AS worker,
  left(d.detail, 4000) AS detail
FROM handed d
JOIN unstuck.limits l ON l.one
WHERE d.at > now() - interval '1 day'
ORDER BY d.id DESC
LIMIT $1::bigint
