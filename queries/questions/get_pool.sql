-- The charges that no row records, as far as the database knows them, with the requests that state them.
-- $1 timestamptz: the beginning of the oldest payment that they are compared with; $2 bigint: the most charges to return.
-- `recorded` has the charges with which a resume has paid a payment.
WITH requested AS MATERIALIZED (
  SELECT r.plan -> 'expect' ->> 'provider_ref' AS ref, jsonb_agg(jsonb_build_object('scope', r.scope, 'key', r.key)) AS payments
  FROM unstuck.approval_request r
  LEFT JOIN unstuck.approval_decision d ON d.request = r.id
  WHERE r.plan -> 'expect' ? 'statement' AND r.action = 'adopt'
    AND CASE WHEN d.request IS NULL THEN r.expires_at > now() ELSE d.verdict = 'approved' AND d.at > now() - (
      SELECT interval '1 second' * l.act_window_s FROM unstuck.limits l) END
    AND NOT EXISTS (SELECT 1 FROM unstuck.approval_use u WHERE u.request = r.id)
  GROUP BY 1
)
SELECT jsonb_build_object(
  'charges', (
    SELECT coalesce(jsonb_agg(jsonb_build_object('provider', p.provider, 'charge', p.charge, 'is_reported', p.is_reported,
      'requested_for', coalesce(q.payments, '[]'::jsonb)) ORDER BY p.is_reported, p.charge -> 'has_rough_time', p.made_at, p.ref), '[]'::jsonb)
    FROM (SELECT x.* FROM unstuck.pool x WHERE (x.made_at < $1::timestamptz - interval '1 day') IS NOT TRUE LIMIT $2::bigint) p
    LEFT JOIN requested q ON q.ref = p.ref),
  'recorded', (
    SELECT coalesce(jsonb_object_agg(d.provider_ref, jsonb_build_object('scope', d.scope, 'key', d.key)), '{}'::jsonb) FROM unstuck.decision d
    WHERE d.action = 'adopt' AND d.state IN ('open', 'taken', 'finished') AND d.provider_ref IS NOT NULL AND d.at >= $1::timestamptz)
) AS pool
