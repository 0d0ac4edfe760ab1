-- The query of service_objection.sql. The holders of a charge are the rows that store its id.
-- if orders.total, payments.once
WITH
{order_parts}
-- end
SELECT coalesce(
-- if holders
  (SELECT format('Charge %s already belongs to payment %s, and a charge can pay for only one payment. Open triage for order %s.', $2, o.id, ($1).order_id)
  FROM payments o
  WHERE o.provider_ref_raw = {$2 as payments.provider_ref} AND {o.provider may be ($1).provider}
    AND (o.id IS DISTINCT FROM ($1).payment_id OR o.tenant <> ($1).tenant)
  ORDER BY o.id_raw LIMIT 1),
-- end
-- if payments.tenant
  (SELECT format('Several tenants have a payment %s. Name it as TENANT/%1$s.', o.id)
  FROM payments o
  WHERE {payments o is ($1).scope, ($1).key} AND o.tenant <> ($1).tenant
  LIMIT 1),
-- end
-- if holders, payments.record or payments.last
  (SELECT format('Charge %s is stored with record %s %s. Open triage for order %s.', $2, r.scope, r.key, ($1).order_id)
  FROM idempotency_keys r
  WHERE r.provider_ref_raw = {$2 as idempotency_keys.provider_ref} AND {r.provider may be ($1).provider} AND (r.scope, r.key) <> (($1).scope, ($1).key)
  ORDER BY r.scope, r.key LIMIT 1),
-- end
  (SELECT format('Payment %s has the same key as %s, so it is not known which of them the charge belongs to. Escalate it.', o.id, ($1).payment_id)
  FROM payments o
  WHERE {payments o of ($1).scope, ($1).key} AND o.id <> ($1).payment_id AND o.status <> 'failed'
    -- A retry may have left an unfinished row of the same purchase. It does not compete for a charge that is tied to this one. It can
    -- hide another charge only if it was sent with another provider key.
    AND (o.is_unfinished AND o.provider_ref IS NULL AND $2::text IS NOT NULL AND o.order_id IS NOT DISTINCT FROM ($1).order_id
      AND ($3::text = 'succeeded' OR coalesce(o.provider_key, ($1).provider_key) = ($1).provider_key)) IS NOT TRUE
  ORDER BY o.id_raw LIMIT 1),
  (SELECT format('Settlement report %s includes charge %s, so the charge did not fail. Look the payment up again, then escalate it.', s.report, $2)
  FROM settlement_lines s
  WHERE $3::text = 'failed' AND s.provider_ref_raw = {$2 as settlement_lines.provider_ref} AND {s.provider may be ($1).provider} AND s.type = 'charge'
  ORDER BY s.id_raw LIMIT 1),
  (SELECT format('Order %s was already paid by payment %s. Recording charge %s would make it paid twice. Open triage, and refund one of the charges first.',
    ($1).order_id, other.id, coalesce(($1).payment_id, $2))
  FROM (
    {other_payer}
  ) other (id)
  WHERE $3::text = 'succeeded' AND {has payments.once}
-- if orders.total, payments.once
    -- A charge that exists may be the missing part of the total. A retry, which has none, is still refused.
    AND ($2::text IS NOT NULL AND (SELECT x.completes FROM order_parts x)) IS NOT TRUE
-- end
  ))
