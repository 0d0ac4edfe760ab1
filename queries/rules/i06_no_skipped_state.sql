-- id: I6
-- sentence: No payment leaves a final state or skips a state.
-- severity: critical
-- cadence: 10s
-- next: Open the payment's timeline to see who made the invalid state change. If the payment left a final state, look it up at the provider.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- Allowed transitions: (new) to created; created to pending; pending to succeeded, failed or
-- unknown; unknown to succeeded or failed. A service without the state `created` starts with
-- pending or with the outcome. A refund may follow a success, and two statuses that map to the same
-- unfinished state may follow each other. A correction takes a payment out of the state failed.
-- roles: transitions.from_status
-- if distributed
WITH touched AS MATERIALIZED (
  SELECT DISTINCT t.payment_id FROM transitions t WHERE t.at_raw {> $1 as transitions.at} AND t.at_raw <= {$2 as transitions.at}
),
near_transitions AS MATERIALIZED (
  SELECT t.* FROM transitions t WHERE t.payment_id_raw IN (SELECT {m.payment_id as transitions.payment_id} FROM touched m)
),
near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.id_raw IN (SELECT {m.payment_id as payments.id} FROM touched m)
)
-- end
SELECT
  p.scope,
  p.key,
  p.order_id,
  t.payment_id,
  p.provider_ref AS ref,
  p.amount,
  p.currency,
  t.at,
  concat_ws(' ', coalesce(t.from_status, '(new)'), 'to', t.to_status, 'by', t.actor,
    CASE WHEN before.to_status IS DISTINCT FROM t.from_status AND before.to_status IS NOT NULL THEN 'though it was ' || before.to_status END) AS detail
FROM near_transitions t
LEFT JOIN LATERAL (
  SELECT b.to_status
  FROM near_transitions b
  WHERE b.payment_id_raw = t.payment_id_raw AND b.place < t.place
  ORDER BY b.place DESC
  LIMIT 1
) before ON true
LEFT JOIN near_payments p ON p.id_raw = {t.payment_id as payments.id}
WHERE t.at_raw {> $1 as transitions.at} AND t.at_raw <= {$2 as transitions.at}
  AND (
    (coalesce(t.from_status, ''), t.to_status) NOT IN (('', 'created'), ('created', 'pending'), ('pending', 'succeeded'), ('pending', 'failed'),
      ('pending', 'unknown'), ('unknown', 'succeeded'), ('unknown', 'failed'), ('succeeded', 'refunded'), ('refunded', 'refunded'))
-- if not payments.created
      AND t.from_status IS NOT NULL
-- end
      AND NOT t.is_renaming
-- if installed, not distributed
      -- The service's clock may be behind the database's.
      AND CASE WHEN t.from_status = 'failed' THEN NOT EXISTS (
        SELECT 1 FROM unstuck.decision d
        WHERE d.scope = p.scope AND d.key = p.key AND d.payment_id = t.payment_id AND d.correction = 'failed_row'
          AND d.state <> 'withdrawn' AND t.at > d.at - interval '1 minute') ELSE true END
-- end
    OR (before.to_status IS NOT NULL AND before.to_status IS DISTINCT FROM t.from_status)
  )
ORDER BY t.at DESC, t.place DESC
LIMIT 10000
