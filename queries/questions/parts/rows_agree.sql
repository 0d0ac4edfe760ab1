-- Whether the service's rows agree with the decision `d` (`agreement.holds`), whoever wrote them, and why they never will
-- (`agreement.obstacle`, NULL if they still may).
-- Checked only where `d.is_asked`.
LEFT JOIN LATERAL (
  SELECT k.* FROM near_idempotency_keys k WHERE d.is_asked AND {idempotency_keys k of d.scope, d.key} LIMIT 1
) k ON true
-- if payments.rowless, payments.provider_ref, not distributed
-- A webhook handler may store any id of the charge, and inserts the row of a charge that has none.
CROSS JOIN LATERAL (
  SELECT d.scope = 'charge' AND d.key = d.provider_ref AND d.payment_id IS NULL AS is_rowless, (
    SELECT p.id
    FROM unstuck.evidence e
    CROSS JOIN LATERAL jsonb_array_elements(e.observed) AS h (charge)
    CROSS JOIN LATERAL (SELECT coalesce(h.charge -> 'aliases', '[]'::jsonb) || (h.charge -> 'ref') AS refs) c
    CROSS JOIN LATERAL jsonb_array_elements(c.refs) AS a (ref)
    JOIN payments p ON p.provider_ref_raw = {(a.ref ->> 0) as payments.provider_ref}
    WHERE d.is_asked AND e.id = d.evidence_id AND c.refs @> to_jsonb(d.provider_ref)
    ORDER BY p.status <> 'succeeded', p.id_raw
    LIMIT 1) AS stored_by
) resent
-- It may also replace the row that it marks as paid.
CROSS JOIN LATERAL (
  SELECT CASE
    WHEN resent.is_rowless THEN resent.stored_by
    WHEN d.action <> 'adopt' OR d.payment_id IS NULL OR resent.stored_by IS NULL THEN d.payment_id
    WHEN EXISTS (SELECT 1 FROM near_payments p WHERE p.id_raw = {d.payment_id as payments.id}) THEN d.payment_id
    ELSE resent.stored_by
  END AS payment_id
) target
-- else
CROSS JOIN (SELECT false AS is_rowless, NULL::text AS stored_by) resent
CROSS JOIN LATERAL (SELECT d.payment_id) target
-- end
LEFT JOIN LATERAL (
  SELECT p.* FROM near_payments p
  WHERE d.is_asked AND (p.id_raw = {target.payment_id as payments.id} OR (d.payment_id IS NULL AND {payments p of d.scope, d.key}))
-- if payments.tenant
  -- Another tenant may use the same id.
  ORDER BY ({payments p is d.scope, d.key}) IS NOT TRUE, p.urgency
-- else
  ORDER BY p.urgency
-- end
  LIMIT 1
) pay ON true
CROSS JOIN LATERAL (
  SELECT
    CASE
      WHEN NOT d.is_asked OR d.action = 'hand_back' THEN NULL
      WHEN pay.id IS NULL AND NOT resent.is_rowless AND (d.payment_id IS NOT NULL OR k.key IS NULL) THEN 'its row is gone'
      WHEN d.action = 'adopt' AND pay.status = 'refunded' THEN 'the payment was refunded'
    END AS obstacle,
  (
    CASE WHEN k.key IS NULL THEN pay.id IS NOT NULL ELSE k.is_open IS NOT TRUE AND (k.is_done OR k.is_failed) END
    AND CASE
      WHEN d.action = 'hand_back' THEN pay.is_unfinished IS NOT TRUE
      WHEN pay.id IS NOT NULL AND d.action = 'adopt' THEN pay.status IN ('succeeded', 'refunded')
      WHEN pay.id IS NOT NULL THEN pay.status IN ('failed', 'refunded')
      WHEN d.payment_id IS NOT NULL THEN false
      WHEN d.action = 'adopt' THEN k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299
      ELSE coalesce(k.response_code, 400) NOT BETWEEN 200 AND 299
    END
    AND (d.action <> 'adopt' OR coalesce(pay.provider_ref, k.provider_ref, d.provider_ref) = d.provider_ref OR pay.id = resent.stored_by)
-- if payments.corrected
    -- The record of a payment that had failed must not replay that failure.
    AND (d.action <> 'adopt' OR k.key IS NULL OR (k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299))
-- end
-- if orders.paid
    AND (d.action <> 'adopt' OR NOT EXISTS (
      SELECT 1
      FROM near_orders o
      CROSS JOIN LATERAL (SELECT o.status AS order_status, translate(lower(o.status), '_- ', '') AS letters) s
      WHERE o.id_raw = {coalesce(pay.order_id, d.order_id) as orders.id} AND (o.tenant = coalesce(pay.tenant, k.tenant)) IS NOT FALSE
        AND o.is_paid IS NOT TRUE AND ({has orders.paid_by_status} AND
      {status_name}
      = 'later_status') IS NOT TRUE))
-- end
  ) IS TRUE AS holds
) agreement
