-- id: I11
-- sentence: A webhook event is applied only once.
-- severity: critical
-- cadence: 10s
-- next: Check what the duplicate did to the payment, then escalate it. The service does not recognise events that it has already applied.
-- proof: webhook_events (provider, event_id) WHERE applied_at IS NOT NULL
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- roles: webhook_events
WITH applied AS (
  SELECT DISTINCT w.provider, w.event_id_raw
  FROM webhook_events w
  WHERE w.applied_at_raw {> $1 as webhook_events.applied_at} AND w.applied_at_raw <= {$2 as webhook_events.applied_at}
),
twice AS (
  SELECT w.provider, w.event_id, count(*) AS n, max(w.applied_at) AS at, w.type, max(w.provider_ref) AS ref
  FROM applied t
  JOIN webhook_events w ON w.event_id_raw = t.event_id_raw AND w.provider IS NOT DISTINCT FROM t.provider
  WHERE w.applied_at IS NOT NULL
  GROUP BY w.provider, w.event_id, w.type
  HAVING count(*) > 1
)
-- if distributed
, near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.provider_ref_raw IN (SELECT {t.ref as payments.provider_ref} FROM twice t)
)
-- end
SELECT
  p.scope,
  p.key,
  p.order_id,
  p.id AS payment_id,
  t.ref,
  p.amount,
  p.currency,
  t.at,
  concat_ws(' ', 'event', t.event_id, 'of ' || t.provider, '(' || t.type || ')', 'was applied', t.n::text, 'times') AS detail
FROM twice t
LEFT JOIN LATERAL (
  SELECT q.scope, q.key, q.order_id, q.id, q.amount, q.currency
  FROM near_payments q
  WHERE q.provider_ref_raw = {t.ref as payments.provider_ref} AND {q.provider may be t.provider}
  ORDER BY q.created_at, q.id_raw
  LIMIT 1
) p ON true
ORDER BY t.at DESC, t.provider, t.event_id
LIMIT 10000
