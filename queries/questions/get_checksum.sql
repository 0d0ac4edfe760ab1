-- A checksum of the rows that get_pulse counts. It joins nothing, and so costs a fraction of that query.
-- $1, $2 bigint: as in get_pulse. $3 bigint: the age in seconds from which an unfinished payment is included. It is less than $1, so
-- that a payment which ends just before it would be late does not stay on a list.
SELECT concat_ws(' ',
  (SELECT concat(count(*), ':', sum(hashtext(k.key)), ':', max(k.changed_at)) FROM {idempotency_keys: open} k WHERE
  {is_stuck}
  ),
-- if idempotency_keys.unknown
  (SELECT concat(count(*), ':', sum(hashtext(k.key))) FROM {idempotency_keys: open} k
   WHERE k.is_unknown AND k.is_open AND (k.lease_until > now()) IS NOT TRUE),
-- end
  (SELECT concat(count(*), ':', count(*) FILTER (WHERE p.is_unknown), ':',
     count(*) FILTER (WHERE p.created_at_raw < {$1 seconds before payments.created_at}), ':',
     sum(hashtext(p.id)), ':', sum(p.amount), ':', max(p.changed_at))
   FROM {payments: open} p
   WHERE p.is_unfinished AND CASE WHEN p.is_unknown THEN true ELSE p.created_at_raw < {$3 seconds before payments.created_at} END),
  (SELECT count(*) FROM outbox b WHERE b.is_unsent AND b.created_at_raw < {$2 seconds before outbox.created_at}),
-- if installed
  (SELECT max(l.id) FROM unstuck.action_log l),
-- end
  (SELECT count(*) FROM webhook_events w
   WHERE w.applied_at_raw IS NULL AND w.is_verified AND (w.received_at_raw < {$1 seconds before webhook_events.received_at}) IS NOT FALSE)
) AS checksum
