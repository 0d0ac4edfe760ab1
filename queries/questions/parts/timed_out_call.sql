-- The last charge call `silent` of a payment `p` that timed out, unless a later call got a response
-- or an operator marked the payment as failed.
JOIN LATERAL (
  SELECT c.at, c.timeout_ms
  FROM near_provider_calls c
  WHERE c.payment_id_raw = {p.id as provider_calls.payment_id} AND c.is_charge AND c.is_timed_out
-- if provider_calls.record, payments.record
    AND {provider_calls c of p.scope, p.key}
-- end
  ORDER BY c.at DESC
  LIMIT 1
) silent ON NOT EXISTS (
    SELECT 1 FROM near_provider_calls a
    WHERE a.at > silent.at AND (a.is_succeeded OR a.is_declined)
-- if provider_calls.record, payments.record
      AND {provider_calls a of p.scope, p.key} AND (a.payment_id = p.id) IS NOT FALSE
-- else
      AND a.payment_id_raw = {p.id as provider_calls.payment_id}
-- end
  )
  AND NOT EXISTS (
    SELECT 1 FROM near_transitions t
    WHERE t.payment_id_raw = {p.id as transitions.payment_id} AND t.to_status = 'failed' AND starts_with(t.actor, 'operator:')
  )
-- if installed
  AND NOT EXISTS (SELECT 1 FROM unstuck.decision d WHERE d.scope = p.scope AND d.key = p.key AND d.payment_id = p.id AND d.action <> 'hand_back')
-- end
