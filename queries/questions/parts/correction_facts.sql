-- After an entry `shown_payment` with one payment: `correction_facts` has a row if that payment is final. `obstacle` says what shows
-- that its state is meant, or that the customer has moved on. The plan and the installed function both read this part, so they agree.
-- Other rows are read only where a correction is possible.
-- if distributed, payments.corrected
near_refunds_by_correction AS MATERIALIZED (
  SELECT r.* FROM shown_payment c JOIN refunds r ON r.payment_id_raw = {c.id as refunds.payment_id} AND {refunds r in own tenant}
),
near_transitions_by_correction AS MATERIALIZED (
  SELECT t.* FROM shown_payment c JOIN transitions t ON t.payment_id_raw = {c.id as transitions.payment_id} AND {transitions t in own tenant}
),
final_payment AS MATERIALIZED (
  SELECT c.* FROM shown_payment c WHERE c.status IN ('failed', 'succeeded')
),
near_payments_by_correction AS MATERIALIZED (
  SELECT p.* FROM final_payment c JOIN payments p ON {payments p of c.scope, c.key} AND {payments p in own tenant}
  UNION ALL
  SELECT p.* FROM final_payment c JOIN payments p ON p.order_id_raw = {c.order_id as payments.order_id} AND {payments p ordered in own tenant}
  UNION ALL
  SELECT p.* FROM final_payment c JOIN payments p ON p.amount = c.amount AND {payments p ordered in own tenant}
  WHERE p.created_at_raw >= {(SELECT f.created_at - interval '72 hours' FROM final_payment f) as payments.created_at}
),
near_orders_by_correction AS MATERIALIZED (
  SELECT o.* FROM orders o
  WHERE EXISTS (SELECT 1 FROM near_payments_by_correction p WHERE o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant})
    AND {orders o in own tenant}
),
-- end
correction_facts AS MATERIALIZED (
  SELECT CASE WHEN c.status = 'failed' THEN left(said.reason, 200) END AS failure_reason,
    CASE
-- if payments.corrected, refunds
      WHEN EXISTS (SELECT 1 FROM near_refunds_by_correction r WHERE r.payment_id_raw = {c.id as refunds.payment_id} AND {refunds r in c.tenant})
        THEN format('Your rows have a refund of payment %s.', c.id)
-- end
-- if payments.corrected, orders.served, payments.once
      -- Only a paid payment whose order waits is compared. After 20 hours, a customer who had also paid this amount before is renewing.
      WHEN c.status <> 'failed' AND EXISTS (
        SELECT 1 FROM near_orders_by_correction o WHERE o.id_raw = {c.order_id as orders.id} AND {orders o in c.tenant} AND o.is_served IS NOT TRUE
      ) THEN (
        SELECT format('The same customer began payment %s of the same amount afterwards, and may have bought the same thing again.',
          min(p.id) FILTER (WHERE p.created_at > c.created_at))
        FROM near_payments_by_correction p
        WHERE p.created_at_raw >= {(c.created_at - interval '72 hours') as payments.created_at}
          AND p.created_at_raw <= {(c.created_at + interval '72 hours') as payments.created_at}
          AND p.amount = c.amount AND p.currency IS NOT DISTINCT FROM c.currency AND {payments p ordered in c.tenant}
          AND p.order_id <> c.order_id AND p.status NOT IN ('failed', 'refunded') AND (
          {same_customer}
          )
        HAVING bool_or(p.created_at > c.created_at AND p.created_at < c.created_at + interval '20 hours')
          OR (bool_or(p.created_at > c.created_at) AND NOT bool_or(p.created_at < c.created_at - interval '20 hours')))
-- end
      WHEN c.status <> 'failed' THEN NULL
      WHEN c.changed_at < now() - interval '72 hours' THEN format('Payment %s failed more than 72 hours ago.', c.id)
      WHEN said.words ~ 'fraud|stolen|lost.?card|pick.?up.?card|blocked|(black|block|deny).?list|sanction|suspici|abuse|complian|\m(risk|radar|aml\M)'
        THEN format('The failure of payment %s points to fraud.', c.id)
      WHEN said.words ~ 'manual|staff|back.?office|\m(admin|support|review)\M|\mby (the |an? )?(admin|merchant|seller|shop|agent|operator)'
        THEN format('The failure of payment %s points to a decision of your staff.', c.id)
-- if payments.corrected
      ELSE coalesce(
        (SELECT format('Payment %s has the same key, so the record may belong to that retry.', p.id)
        FROM near_payments_by_correction p
        WHERE {payments p of c.scope, c.key} AND p.id <> c.id
        ORDER BY p.id_raw LIMIT 1),
  -- if payments.once
        (SELECT format('The order has another payment, %s, which is %s.', p.id, p.status)
        FROM near_payments_by_correction p
        WHERE p.order_id_raw = {c.order_id as payments.order_id} AND {payments p ordered in c.tenant} AND p.status <> 'failed'
        ORDER BY p.id_raw LIMIT 1),
  -- end
        -- A later attempt counts in every state, because it may have been booked as wrongly as this one.
        (SELECT format('The same customer began payment %s of the same amount afterwards, and may have bought the same thing again.', p.id)
  -- if distributed
        FROM near_payments_by_correction p
  -- else
        FROM {payments: later} p
  -- end
        WHERE p.created_at_raw >= {c.created_at as payments.created_at} AND p.id <> c.id
          AND p.amount = c.amount AND p.currency IS NOT DISTINCT FROM c.currency AND {payments p ordered in c.tenant}
          AND CASE WHEN p.order_id = c.order_id THEN NOT {has payments.once} ELSE
            {same_customer}
          END
        ORDER BY p.created_at_raw LIMIT 1))
-- end
    END AS obstacle
  FROM shown_payment c
-- if payments.corrected, transitions
  LEFT JOIN LATERAL (
    SELECT t.reason, t.actor FROM near_transitions_by_correction t
    WHERE t.payment_id_raw = {c.id as transitions.payment_id} AND {transitions t in c.tenant} AND t.to_status = 'failed'
    ORDER BY t.place DESC LIMIT 1
  ) failing ON true
-- else
  CROSS JOIN (SELECT NULL::text AS reason, NULL::text AS actor) failing
-- end
  CROSS JOIN LATERAL (
    SELECT coalesce(nullif(c.failure_reason, ''), failing.reason) AS reason,
      translate(lower(concat_ws(', ', c.status_word, c.failure_reason, failing.reason, failing.actor)), '_-', '  ') AS words
  ) said
  WHERE c.status IN ('failed', 'succeeded')
)
