-- One operation in full: its record, its payment and the other payments of its order.
-- $1 text: scope; $2 text: key; $3 text: the order as a person or the provider named it, for an operation whose rows name none.
-- last_attempt_at is the last time a charge may have been sent: the latest charge call, or the
-- latest lease taken by anybody but an operator.
-- worker_lease is the lease in the service's own rows, regardless of any hold.
-- reads: single
WITH
-- if distributed
operations AS MATERIALIZED (SELECT $1::text AS scope, $2::text AS key),
{near_rows}
,
-- end
{own_rows}
shown_payment AS (
  SELECT p.* FROM (
    SELECT o.* FROM own_payments o
-- if current, payments, payments.last
    UNION ALL
    SELECT i.* FROM payments i
    WHERE i.id_raw = {(SELECT d.payment_id FROM decided d WHERE d.state = 'finished') as payments.id} AND NOT EXISTS (SELECT 1 FROM own_payments o)
-- end
  ) p
  ORDER BY p.urgency, p.created_at DESC, p.id_raw
  LIMIT 1
),
line AS MATERIALIZED (
  SELECT coalesce(k.created_at, pay.created_at) AS created_at, k.fingerprint, k.response_code::int AS response_code, pay.id AS own_payment,
    nullif(coalesce(k.provider_key, pay.provider_key), '') AS provider_key,
    greatest(k.created_at, k.locked_at, pay.locked_at, called.last_at, taken.last_at) AS last_attempt_at,
    lease.until AS worker_lease, k.is_open IS TRUE AS has_open_record, pay.step_columns,
  {record_columns}
  FROM own_key k
  FULL JOIN shown_payment pay ON true
  {its_history}
  WHERE k.key IS NOT NULL OR NOT pay.needs_record
),
-- The entries from here on name no row of the query around them, so each shard can answer them.
its AS MATERIALIZED (
  SELECT l.own_payment, l.provider,
    coalesce(l.order_id, $3::text
-- if current
      -- An approver works on the order that the plan was made for.
      , (
        SELECT r.order_id FROM unstuck.approval_request r
        WHERE r.scope = $1::text AND r.key = $2::text AND r.expires_at > now()
          AND NOT EXISTS (SELECT 1 FROM unstuck.approval_decision a WHERE a.request = r.id AND a.verdict <> 'approved')
        ORDER BY r.id DESC
        LIMIT 1
      )
-- end
      , (SELECT d.order_id FROM decided d)
    ) AS order_id,
    coalesce(l.provider_ref, (SELECT d.provider_ref FROM decided d WHERE d.state = 'finished' AND l.status = 'done')) AS provider_ref
  FROM line l
),
siblings AS MATERIALIZED (
  (SELECT p.id, p.status, p.amount, p.currency, p.provider_ref, p.scope, p.key, p.created_at
  FROM payments p
  WHERE p.order_id_raw = {(SELECT i.order_id FROM its i) as payments.order_id} AND p.id IS DISTINCT FROM (SELECT i.own_payment FROM its i)
  ORDER BY p.created_at, p.id_raw
  LIMIT 20)
-- if payments.last, idempotency_keys.order_id
  UNION ALL
  -- If the payment row is written last or never, another record of the order represents its
  -- payment.
  (SELECT 'of key ' || k.key, CASE WHEN k.is_open THEN 'unknown' ELSE 'succeeded' END, k.amount, k.currency, k.provider_ref, k.scope, k.key, k.created_at
  FROM idempotency_keys k
  WHERE k.order_id_raw = {(SELECT i.order_id FROM its i) as idempotency_keys.order_id} AND (k.scope, k.key) <> ($1::text, $2::text)
  -- if payments
    AND k.is_open
  -- else
    AND (k.is_open OR (k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299))
  -- end
  ORDER BY k.created_at, k.key
  LIMIT 20)
-- end
),
-- if orders
step_order AS MATERIALIZED (
  SELECT o.code,
  -- if orders.paid
    o.is_paid IS TRUE AS is_paid
  -- else
    NULL::boolean AS is_paid
  -- end
  FROM orders o WHERE o.id_raw = {(SELECT i.order_id FROM its i) as orders.id} LIMIT 1
),
-- else
step_order AS (
  SELECT NULL::text AS code, NULL::boolean AS is_paid WHERE false
),
-- end
carriers AS MATERIALIZED (
  SELECT p.id, p.created_at FROM payments p
  WHERE p.provider_ref_raw = {(SELECT i.provider_ref FROM its i) as payments.provider_ref}
    AND {p.provider may be (SELECT i.provider FROM its i)} AND p.id IS DISTINCT FROM (SELECT i.own_payment FROM its i)
-- if payments.last, not payments.record
    -- Nothing links a finished record to its payment, so the payment that stores its charge is its own.
    AND (SELECT l.has_open_record OR l.own_payment IS NOT NULL FROM line l)
-- end
)
SELECT l.created_at, l.fingerprint, l.response_code, l.provider_key, l.last_attempt_at, l.worker_lease, l.has_open_record,
  l.scope, l.key, i.order_id, l.own_payment AS payment_id, l.status, l.payment_status, l.recovery_point, l.lease_until, l.lease_holder, l.attempt,
  l.amount, l.currency, l.provider, i.provider_ref, l.first_key_use, l.changed_at, l.owner, l.version,
  (
    SELECT coalesce(jsonb_agg(jsonb_build_object('payment_id', o.id, 'status', o.status, 'amount', o.amount, 'currency', o.currency,
      'provider_ref', o.provider_ref, 'scope', o.scope, 'key', o.key) ORDER BY o.created_at, o.id), '[]'::jsonb)
    FROM siblings o
  ) AS siblings,
  l.step_columns, (SELECT o.code FROM step_order o) AS step_order_code, (SELECT o.is_paid FROM step_order o) AS is_order_paid,
  (SELECT c.id FROM carriers c ORDER BY c.created_at, c.id LIMIT 1) AS ref_owner
FROM line l, its i
LIMIT 1
