-- After an entry `booked_rows` of payments, with `id`, `order_id`, `status`, `amount`, `changed_at` and `buyer`: `books` has what other
-- tables say about each. `facts` holds the fields of `Books` in crates/payments/src/balance/purchase.rs.
booked_refunds AS MATERIALIZED (
-- if refunds
  SELECT r.payment_id, sum(abs(r.amount))::bigint AS amount, (sum(abs(r.amount)) FILTER (WHERE r.provider_ref IS NOT NULL))::bigint AS with_id,
    max(r.created_at) AS at
  FROM refunds r
  WHERE r.payment_id_raw IN (SELECT {b.id as refunds.payment_id} FROM booked_rows b WHERE b.status IN ('succeeded', 'refunded')) AND r.is_booked
  GROUP BY r.payment_id
-- else
  SELECT NULL::text AS payment_id, NULL::bigint AS amount, NULL::bigint AS with_id, NULL::timestamptz AS at WHERE false
-- end
),
{shared_order_ids}
,
books AS MATERIALIZED (
  SELECT b.id, jsonb_strip_nulls(jsonb_build_object(
    'refund_booking', CASE WHEN {has refunds} THEN 'any' WHEN {has payments.refunded} THEN 'whole' ELSE 'none' END,
    'refunded', CASE WHEN r.payment_id IS NOT NULL THEN coalesce(r.amount, b.amount) END,
    'refunded_with_id', r.with_id,
    'refunded_at', coalesce(r.at, CASE WHEN b.status = 'refunded' THEN b.changed_at END),
    'buyer', CASE WHEN s.order_id IS NOT NULL AND b.buyer IS NOT NULL THEN dense_rank() OVER (PARTITION BY b.order_id ORDER BY b.buyer) END
  )) AS facts
  FROM booked_rows b
  LEFT JOIN booked_refunds r ON r.payment_id = b.id
  LEFT JOIN shared_order_ids s ON s.order_id = b.order_id
)
