-- A payment as an action is checked against it. Its parts are those of type unstuck.target.
-- $1 text: scope, `payment`; $2 text: the payment's id; $3 text: the id that the plan names.
-- roles: payments, payments.amount, payments.currency, payments.unfinished
SELECT 'payment'::text AS scope, p.id::text AS key, CASE WHEN p.is_unfinished THEN 'processing' ELSE 'done' END::text AS status, p.order_id::text AS record_order,
  p.provider_ref::text AS stored_ref, p.provider_key AS provider_key, (-1)::bigint AS attempt, NULL::text AS locked_by, NULL::timestamptz AS locked_until,
  p.created_at AS first_use, NULL::timestamptz AS last_attempt, encode(sha256(convert_to(p.row_text, 'UTF8')), 'hex') AS version,
  CASE WHEN p.id::text = $3::text THEN p.id::text END AS payment_id, p.order_id::text AS order_id, p.status::text AS payment_status,
  CASE
    WHEN NOT p.is_major THEN p.amount::numeric
    WHEN p.amount::numeric * {minor units} = round(p.amount::numeric * {minor units}) THEN p.amount::numeric * {minor units}
  END::bigint AS amount,
  upper(p.currency)::text AS currency, p.provider AS provider, p.provider_ref::text AS provider_ref
FROM payments p
WHERE p.id = {$2 as payments.id} AND $1::text = 'payment'
LIMIT 1
