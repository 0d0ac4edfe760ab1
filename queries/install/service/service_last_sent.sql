-- The latest time a charge may have been sent. A lookup that began earlier may be out of date.
-- This equals last_attempt_at in get_record.sql.
-- $1 text: scope; $2 text: key.
SELECT greatest(
  (SELECT max(k.locked_at) FROM idempotency_keys k WHERE {idempotency_keys k of $1, $2}),
  (SELECT max(p.locked_at) FROM payments p WHERE {payments p is $1, $2}),
  (SELECT max(c.at) FROM provider_calls c WHERE {provider_calls c of $1, $2} AND c.is_charge),
  (SELECT max(a.started_at) FROM attempts a WHERE {attempts a of $1, $2} AND starts_with(a.worker, 'operator:') IS NOT TRUE))
