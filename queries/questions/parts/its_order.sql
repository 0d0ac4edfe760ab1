-- After own_rows.sql: the order `me` of the operation, and the payments `of_order` of the operation or of that order.
-- $4 is the order as a person or the provider named it, for an operation whose rows name none.
me AS MATERIALIZED (
  SELECT coalesce(
    (SELECT k.order_id FROM own_key k),
    (SELECT min(p.order_id) FROM own_payments p),
-- if payments.last, payments.provider_ref, idempotency_keys.provider_ref
    (SELECT min(p.order_id) FROM payments p WHERE p.provider_ref_raw = {(SELECT k.provider_ref FROM own_key k) as payments.provider_ref}),
-- end
    {order_of_finished_record}
    , $4::text,
    (SELECT d.order_id FROM decided d)
  ) AS order_id
),
of_order AS (
  SELECT p.id, p.tenant, p.order_id, p.scope, p.key, p.has_record, p.customer_id, p.status, p.status_word, p.amount, p.currency, p.provider,
    p.provider_ref, p.failure_reason, p.created_at, p.changed_at,
  {buyer}
    AS buyer
  FROM payments p
  WHERE {payments p is $1, $2}
    OR (p.order_id_raw = {(SELECT me.order_id FROM me) as payments.order_id} AND {payments p ordered in own tenant})
),
