-- id: I14
-- sentence: No payment is marked as failed only because the provider did not respond.
-- severity: critical
-- cadence: 10s
-- next: Look each payment up at the provider, because the charge may have succeeded. The service treats timeouts as failures. Escalate that to its team.
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2.
-- A failure needs evidence: a response to a call, a provider id of the charge, or an operator's
-- lookup.
-- roles: payments.failed, provider_calls.payment_id
-- if distributed
WITH near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.is_failed AND p.provider_ref IS NULL AND {$1 touched payments.changed_at}
),
near_provider_calls AS MATERIALIZED (
  -- if provider_calls.record, payments.record
  SELECT c.* FROM (SELECT DISTINCT n.scope, n.key FROM near_payments n) p JOIN provider_calls c ON {provider_calls c of p.scope, p.key}
  -- else
  SELECT c.* FROM provider_calls c WHERE c.payment_id_raw IN (SELECT {p.id as provider_calls.payment_id} FROM near_payments p)
  -- end
),
near_transitions AS MATERIALIZED (
  SELECT t.* FROM transitions t WHERE t.payment_id_raw IN (SELECT {p.id as transitions.payment_id} FROM near_payments p)
)
-- end
SELECT
  p.scope,
  p.key,
  p.order_id,
  p.id AS payment_id,
  p.provider_ref AS ref,
  p.amount,
  p.currency,
  p.changed_at AS at,
  concat('failed, though the charge request got no response', ' in ' || silent.timeout_ms::text || ' ms') AS detail
-- if distributed
FROM near_payments p
-- else
FROM {payments: changed} p
-- end
{timed_out_call}
WHERE p.is_failed AND p.provider_ref IS NULL AND {$1 touched payments.changed_at}
ORDER BY p.changed_at DESC, p.id
LIMIT 10000
