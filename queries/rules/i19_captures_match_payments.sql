-- id: I19
-- sentence: The captures, failed captures and chargebacks in Adyen's events agree with the payments.
-- severity: critical
-- cadence: 60s
-- next: Find the PSP reference in the provider's dashboard. Record the payment or its reversal in your application, or refund the charge.
-- $1, $2 timestamptz: checks events applied five minutes before a time after $1 and up to $2. $3 jsonb: policy.
-- Adyen has no lookup, so its events take the place of live reconciliation. A check of the present also
-- reads the 1,000 newest events of the last three days. An event that was never applied has its own alarm.
-- roles: webhook_events.captured_minor, payments.succeeded, payments.provider_ref
WITH due AS MATERIALIZED (
  SELECT w.provider_ref, w.type, w.is_verified
  FROM webhook_events w
  WHERE w.applied_at_raw {> ($1::timestamptz - interval '5 minutes') as webhook_events.applied_at}
    AND w.applied_at_raw <= {($2::timestamptz - interval '5 minutes') as webhook_events.applied_at}
    AND w.type IN ('CAPTURE', 'CAPTURE_FAILED', 'CAPTURE_REFUSED', 'CHARGEBACK')
  UNION
  (SELECT w.provider_ref, w.type, w.is_verified
  FROM webhook_events w
  WHERE $2::timestamptz > now() - interval '1 second' * (180 + coalesce(($3::jsonb ->> 'grace_s')::bigint, 0))
    AND w.applied_at_raw > {(now() - interval '3 days') as webhook_events.applied_at}
    AND w.applied_at_raw <= {($2::timestamptz - interval '5 minutes') as webhook_events.applied_at}
  ORDER BY w.applied_at_raw DESC
  LIMIT 1000)
),
refs AS MATERIALIZED (
  SELECT DISTINCT d.provider_ref FROM due d WHERE d.is_verified AND d.type IN ('CAPTURE', 'CAPTURE_FAILED', 'CAPTURE_REFUSED', 'CHARGEBACK')
),
charges AS MATERIALIZED (
  SELECT w.provider_ref, max(w.received_at) AS at,
    max(w.captured_minor) FILTER (WHERE w.type = 'CAPTURE') AS amount,
    max(w.currency) AS currency,
    bool_or(w.type IN ('REFUND', 'CANCELLATION', 'CANCEL_OR_REFUND')) AS is_returned,
    -- A refused request changes nothing, so it counts only if there is no other event. In the mappings that `init` wrote up to
    -- 0.4.0 it has the type of a capture that failed later, and only its event id tells the two apart.
    (array_agg(w.type ORDER BY (w.type = 'CAPTURE_REFUSED' OR (w.type = 'CAPTURE_FAILED' AND w.event_id LIKE '%:CAPTURE')) IS TRUE, w.received_at DESC)
      FILTER (WHERE w.type IN ('CAPTURE', 'CAPTURE_FAILED', 'CAPTURE_REFUSED', 'CHARGEBACK', 'CHARGEBACK_REVERSED', 'SECOND_CHARGEBACK')))[1] AS latest
  FROM webhook_events w
  WHERE w.is_verified AND w.provider_ref_raw IN (SELECT {r.provider_ref as webhook_events.provider_ref} FROM refs r)
  GROUP BY w.provider_ref
),
storing AS MATERIALIZED (
  SELECT DISTINCT ON (p.provider_ref) p.provider_ref, p.scope, p.key, p.order_id, p.id, p.amount, p.currency, p.status
  FROM payments p
  WHERE p.provider_ref_raw IN (SELECT {r.provider_ref as payments.provider_ref} FROM refs r)
  ORDER BY p.provider_ref, p.status IN ('succeeded', 'refunded') DESC, p.id
)
SELECT p.scope, p.key, p.order_id, p.id AS payment_id, c.provider_ref AS ref,
  coalesce(c.amount, p.amount)::bigint AS amount, coalesce(c.currency, p.currency) AS currency, c.at,
  CASE
    WHEN p.status = 'succeeded' THEN 'the payment is paid, but the latest event of its charge is ' || c.latest
    ELSE 'an event shows that the charge was captured, but no paid payment stores it'
  END AS detail
FROM charges c
LEFT JOIN storing p ON p.provider_ref = c.provider_ref
WHERE CASE
    WHEN c.latest IN ('CAPTURE', 'CHARGEBACK_REVERSED') THEN NOT c.is_returned AND c.amount IS DISTINCT FROM 0
      AND coalesce(p.status, '') NOT IN ('succeeded', 'refunded')
    ELSE p.status = 'succeeded'
  END
ORDER BY c.at DESC, c.provider_ref
LIMIT 10000
