//! What became of decisions, as the action log records it.

/// A subquery with one row for each time a decision was taken or ended: `id`, `decision`, `event`, `worker`, `session_role`, `detail`.
/// Running out of time is not among them.
pub const STEPS: &str = "(SELECT id, (data ->> 'resume_id')::bigint AS decision, session_role, \
      CASE action WHEN 'withdraw' THEN 'withdrawn' ELSE result END AS event, \
      CASE action WHEN 'withdraw' THEN 'operator:' || operator ELSE operator END AS worker, \
      CASE action WHEN 'withdraw' THEN nullif(reason, '') WHEN 'recoverer_take' THEN NULL ELSE detail END AS detail \
    FROM unstuck.action_log \
    WHERE action = 'recoverer_close' \
      OR (action, result) IN (('recoverer_take', 'taken'), ('withdraw', 'done'), ('decision_closed', 'finished')))";
