-- All that the database holds about some purchases. Findings, tickets and plans read it here, and nowhere else.
-- It follows an entry `wanted` with `payment_id`, `order_id`, their `tenant`, and `since`, the time at which the operation began.
-- Each may be NULL.
-- `purchase_rows` has those payments and the payments of those orders, each once. `stored_rows` adds to each its `document`, a `StoredRow`.
-- `purchases` has one `document`: a `StoredPurchases` of crates/payments/src/balance/stored.rs.
purchase_payments AS MATERIALIZED (
  SELECT
  {purchase_columns}
  FROM payments p WHERE EXISTS (SELECT 1 FROM wanted w WHERE p.id_raw = {w.payment_id as payments.id} AND {payments p in w.tenant})
    AND {payments p in own shard}
-- if payments.order_id
  UNION
  SELECT
  {purchase_columns}
  FROM payments p
  WHERE EXISTS (SELECT 1 FROM wanted w WHERE p.order_id_raw = {w.order_id as payments.order_id} AND {payments p ordered in w.tenant})
    AND p.order_id IS NOT NULL AND {payments p ordered in own shard}
-- end
),
-- An order keeps 500 rows and those that were asked for. Failed attempts are the first to be left out.
purchase_rows AS MATERIALIZED (
  SELECT r.* FROM (
    SELECT p.*, row_number() OVER (PARTITION BY p.order_id, p.order_tenant, p.scope ORDER BY p.status = 'failed', p.is_unfinished, p.created_at DESC, p.id) AS nth_of_order,
      p.order_id IS NOT NULL AND count(*) FILTER (WHERE p.status <> 'failed') OVER (PARTITION BY p.order_id, p.order_tenant, p.scope) > 500 AS is_order_cut
    FROM purchase_payments p
  ) r
  WHERE r.nth_of_order <= 500 OR r.id IN (SELECT w.payment_id FROM wanted w)
),
listed_ids AS (
  SELECT b.id FROM purchase_rows b
),
{shared_payment_ids}
,
booked_refunds AS MATERIALIZED (
-- if refunds
  -- The sums are in the table's own unit, because only the payment may know the currency.
  SELECT r.payment_id, r.tenant, sum(abs(r.amount_raw)) AS stored, sum(abs(r.amount_raw)) FILTER (WHERE r.provider_ref IS NOT NULL) AS stored_with_id,
    min(r.currency) AS currency,
    max(r.created_at) AS at
  FROM refunds r
  WHERE EXISTS (SELECT 1 FROM purchase_rows b WHERE r.payment_id_raw = {b.id as refunds.payment_id} AND {refunds r in b.tenant}) AND r.is_booked
    AND {refunds r ordered in own shard}
  GROUP BY r.payment_id, r.tenant
-- else
  SELECT NULL::text AS payment_id, NULL::text AS tenant, NULL::numeric AS stored, NULL::numeric AS stored_with_id, NULL::text AS currency,
    NULL::timestamptz AS at
  WHERE false
-- end
),
{shared_order_ids}
,
-- An id that several orders have says nothing about any of them.
purchase_orders AS MATERIALIZED (
  SELECT o.id_raw, o.tenant, min(o.total_raw) AS total_raw, min(o.currency) AS currency, bool_or(o.is_paid) AS is_paid, bool_or(o.is_cancelled) AS is_cancelled,
    bool_or(
    {is_not_placed}
    ) AS is_not_placed
  FROM orders o
  WHERE EXISTS (
    SELECT 1 FROM (SELECT b.order_id, b.tenant FROM purchase_rows b UNION SELECT w.order_id, w.tenant FROM wanted w) b
    WHERE o.id_raw = {b.order_id as orders.id} AND {orders o in b.tenant})
    AND {orders o in own shard}
  GROUP BY o.id_raw, o.tenant HAVING count(*) = 1
),
-- if orders.paid, payments.order_id
paid_rows AS MATERIALIZED (
  SELECT b.id, b.tenant, b.order_id, b.amount, b.currency, b.created_at, b.changed_at FROM purchase_rows b WHERE b.status = 'succeeded'
),
{order_states}
,
-- else
order_states AS (
  SELECT NULL::text AS id, NULL::text AS tenant, NULL::text AS order_id, NULL::text AS order_state, NULL::text AS order_status WHERE false
),
-- end
stored_rows AS MATERIALIZED (
  SELECT p.*, jsonb_build_object(
    'payment', p.id, 'tenant', p.purchase_tenant, 'order', p.order_id, 'operation', jsonb_build_object('scope', p.scope, 'key',
    {operation_key}
    ),
    'method', lower(coalesce(p.provider, '')), 'account', nullif(p.provider_account, ''), 'provider_ref', p.provider_ref,
    'money', CASE WHEN p.amount IS NOT NULL AND p.currency IS NOT NULL THEN jsonb_build_object('minor', p.amount, 'currency', upper(btrim(p.currency))) END,
    'created_at', p.created_at, 'changed_at', p.changed_at,
    'state',
    {row_state}
    ,
    'order_state', coalesce(u.order_state, CASE WHEN p.status NOT IN ('succeeded', 'refunded') AND o.is_cancelled THEN 'cancelled' ELSE 'served' END),
    'placement', CASE
      WHEN p.status IN ('succeeded', 'failed', 'refunded') OR o.is_not_placed THEN 'none'
      WHEN
      {says_hold}
      THEN 'hold_recorded'
      WHEN p.is_unfinished AND o.is_paid THEN 'order_placed'
      ELSE 'none'
    END,
    'books', jsonb_strip_nulls(jsonb_build_object(
      'refund_booking', CASE WHEN {has refunds} THEN 'any' WHEN {has payments.refunded} THEN 'whole' ELSE 'none' END,
      'refunded', CASE WHEN r.payment_id IS NOT NULL THEN coalesce({refund of r.stored in coalesce(r.currency, p.currency)}, p.amount) END,
      'refunded_with_id', {refund of r.stored_with_id in coalesce(r.currency, p.currency)},
      'refunded_at', coalesce(r.at, CASE WHEN p.status = 'refunded' THEN p.changed_at END),
      'buyer', CASE WHEN s.order_id IS NOT NULL AND p.buyer IS NOT NULL THEN dense_rank() OVER (PARTITION BY p.order_id, p.order_tenant ORDER BY p.buyer) END,
-- if orders.total
      'order_total', {total of o in p.currency},
-- end
-- if payments.changes_by_day
      'changes_by_day', true,
-- end
      'is_id_shared', nullif(p.id IN (SELECT d.id FROM shared_payment_ids d), false),
      'is_order_cut', nullif(p.is_order_cut, false)))
  ) AS document
  FROM purchase_rows p
  LEFT JOIN booked_refunds r ON r.payment_id = p.id AND (r.tenant = p.tenant) IS NOT FALSE
  LEFT JOIN shared_order_ids s ON s.order_id = p.order_id
  LEFT JOIN purchase_orders o ON o.id_raw = {p.order_id as orders.id} AND (o.tenant = p.tenant) IS NOT FALSE
  LEFT JOIN (
    SELECT x.id, x.tenant, x.order_id, min(x.order_state) AS order_state FROM order_states x
    WHERE x.order_state IN ('unpaid', 'cancelled', 'missing') GROUP BY x.id, x.tenant, x.order_id
  ) u ON u.id = p.id AND u.order_id = p.order_id AND (u.tenant = p.tenant) IS NOT FALSE
),
purchases AS MATERIALIZED (
  SELECT jsonb_strip_nulls(jsonb_build_object(
    'rows', (SELECT jsonb_agg(s.document ORDER BY s.created_at, s.id_raw) FROM stored_rows s WHERE s.id IS NOT NULL),
    'decisions', jsonb_build_object(
-- if installed
      -- An acknowledgement names a charge, which no row may store, so the balance picks its own. The day allows for a wrong time zone.
      'acknowledged', (
        SELECT jsonb_agg(a.key) FROM unstuck.action_log a
        WHERE a.scope = 'finding' AND a.action = 'acknowledge' AND a.entry = 'outcome' AND a.result = 'done'
          AND a.at + interval '1 day' > least((SELECT min(b.created_at) FROM purchase_rows b), (SELECT min(w.since) FROM wanted w)))
      -- crates/store/src/comparing/choices.rs writes these ids.
      , 'keep', (
        SELECT jsonb_agg(split_part(i.id, ' ', 1)) FROM unstuck.live_item i
        WHERE i.subject = 'keep' AND substr(i.id, strpos(i.id, ' ') + 1) IN (
          SELECT coalesce(b.order_id, b.id) FROM purchase_rows b UNION SELECT w.order_id FROM wanted w))
-- end
    ))) AS document
)
