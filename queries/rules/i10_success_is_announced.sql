-- id: I10
-- sentence: Every succeeded payment has an outbox event, and every event is published in time.
-- severity: caution
-- cadence: 10s
-- next: An order is not shipped without its event. Check the outbox relay. If it is running and the event is still unpublished, escalate it.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2. $3 jsonb: policy.
-- Published events may have been pruned, so payments older than the oldest remaining event are not
-- checked, unless the policy has `just_finished`, which the check of a run's first change adds. Every
-- unpublished event counts, whatever its age, because waiting does not change its row.
-- Without a limit, an event has 60 seconds, as in the count of unpublished events. The outbox may then be
-- one that deletes each event once it is published, so a payment is checked only if a published event
-- that is a minute older is still there.
-- roles: payments.succeeded, outbox.payment_id, outbox.succeeded
WITH
-- if distributed
near_payments_by_time AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.is_succeeded AND {$1 touched payments.changed_at}
),
near_outbox AS MATERIALIZED (
  SELECT b.* FROM outbox b WHERE b.payment_id_raw IN (SELECT {p.id as outbox.payment_id} FROM near_payments_by_time p)
),
-- end
-- This is joined, because with a scalar subquery in its place Citus 13.2.0 only warns, and finds no silent payment.
oldest_event AS MATERIALIZED (
  SELECT b.created_at, b.is_unsent IS NOT TRUE AS is_sent FROM outbox b WHERE $3::jsonb -> 'just_finished' IS NULL ORDER BY b.place LIMIT 1
),
silent AS (
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.changed_at AS at
-- if distributed
  FROM near_payments_by_time p
-- else
  FROM {payments: changed} p
-- end
  LEFT JOIN oldest_event e ON true
  WHERE p.is_succeeded AND {$1 touched payments.changed_at}
    AND p.changed_at >= coalesce(e.created_at, '-infinity'::timestamptz)
    AND ($3::jsonb ->> 'outbox_limit_s' IS NOT NULL OR (e.is_sent AND p.created_at >= e.created_at + interval '60 seconds'))
    AND NOT EXISTS (SELECT 1 FROM near_outbox b WHERE b.payment_id_raw = {p.id as outbox.payment_id} AND b.is_succeeded)
),
late AS (
  SELECT b.id, b.payment_id, b.type, b.created_at
  FROM outbox b
  WHERE b.is_unsent AND b.created_at_raw < {(coalesce($3::jsonb ->> 'outbox_limit_s', '60')) seconds before outbox.created_at}
  ORDER BY b.created_at_raw
  LIMIT 10000
)
-- if distributed
, near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.id_raw IN (SELECT {l.payment_id as payments.id} FROM late l)
)
-- end
SELECT
  f.scope, f.key, f.order_id, f.payment_id, f.ref, f.amount, f.currency, f.at, f.detail
FROM (
  SELECT s.scope, s.key, s.order_id, s.id AS payment_id, s.provider_ref AS ref, s.amount, s.currency, s.at, 'the payment succeeded but has no outbox event' AS detail
  FROM silent s
  UNION ALL
  SELECT p.scope, p.key, p.order_id, l.payment_id, p.provider_ref, p.amount, p.currency, l.created_at,
    'event ' || l.id || coalesce(' (' || l.type || ')', '') || ' was not published in ' || round(extract(epoch FROM now() - l.created_at))::text || ' s'
  FROM late l
  LEFT JOIN near_payments p ON p.id_raw = {l.payment_id as payments.id}
) f
ORDER BY f.at, f.payment_id, f.detail
LIMIT 10000
