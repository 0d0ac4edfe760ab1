-- After an entry `paid_rows` of succeeded payments, each with its `tenant`: `order_states` has those whose order is not in the state `paid`.
-- The values of `order_state` are those of `OrderStateAfterSuccessfulPayment` in crates/triage/src/case.rs.
-- if distributed
near_orders AS MATERIALIZED (
  SELECT o.* FROM orders o WHERE EXISTS (SELECT 1 FROM paid_rows p WHERE o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant})
    AND {orders o in own shard}
),
-- end
unserved AS MATERIALIZED (
  SELECT p.*, o.id_raw AS order_key, coalesce(o.status, '') AS order_status, o.is_cancelled IS TRUE AS is_cancelled,
    o.is_waiting IS TRUE AS is_waiting
  FROM paid_rows p
  LEFT JOIN near_orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant}
  WHERE o.is_paid IS NOT TRUE AND p.order_id IS NOT NULL AND (p.amount > 0) IS NOT FALSE
),
-- if distributed, refunds
near_refunds AS MATERIALIZED (
  SELECT r.* FROM refunds r WHERE r.payment_id_raw IN (SELECT {u.id as refunds.payment_id} FROM unserved u) AND {refunds r ordered in own shard}
),
-- end
-- The mapping lists only the paid statuses. Common names decide first, because in an incident many
-- paid orders are cancelled, and in a new shop only one is shipped.
status_names AS MATERIALIZED (
  SELECT s.order_status, s.order_key, s.tenant, s.created_at,
    CASE WHEN named.meaning IN ('expired', 'payment_failed') THEN 'cancelled' ELSE named.meaning END AS meaning
  FROM (
    SELECT DISTINCT ON (u.order_status) u.order_status, u.order_key, u.tenant, u.created_at,
      translate(lower(u.order_status), '_- ', '') AS letters
    FROM unserved u
    ORDER BY u.order_status, u.created_at DESC
  ) s
  CROSS JOIN LATERAL (
    SELECT
    {status_name}
    AS meaning
  ) named
),
-- Any other status is judged by the orders around the newest one that has it. They are found through
-- the indexes on ids and times, because the status may have none.
status_meanings AS MATERIALIZED (
-- if distributed or not orders.status
  SELECT s.order_status, CASE WHEN s.meaning = 'first_status' THEN 'unpaid' ELSE coalesce(s.meaning, 'unknown_status') END AS meaning
  FROM status_names s
-- else
  SELECT s.order_status, s.meaning FROM status_names s WHERE s.meaning <> 'first_status'
  UNION ALL
  SELECT s.order_status, (
    SELECT
      CASE
        -- Paid orders have this status too, so `paid` depends on another column.
        WHEN bool_or(h.is_paid AND h.status = s.order_status) THEN 'unpaid'
        -- Some shops leave an order in its first status until they ship it.
        WHEN s.meaning = 'first_status' AND bool_and(h.status ~* 'ship|deliver|dispatch|fulfil|refund') FILTER (WHERE h.is_paid) THEN 'unknown_status'
        WHEN s.meaning = 'first_status' THEN 'unpaid'
        WHEN count(*) FILTER (WHERE h.has_money) >= greatest(5, 20 * count(*) FILTER (WHERE NOT h.has_money)) THEN 'later_status'
        WHEN count(*) FILTER (WHERE NOT h.has_money) >= greatest(2, count(*) FILTER (WHERE h.has_money)) THEN 'unpaid'
        ELSE 'unknown_status'
      END
    FROM (
      SELECT n.status, n.is_paid, CASE WHEN n.status = s.order_status THEN count(p.id) > 0 END AS has_money
      FROM (
        (SELECT o.id, o.tenant, o.status, o.is_paid FROM orders o
        WHERE o.id_raw <= s.order_key AND {orders o in s.tenant} ORDER BY o.id_raw DESC LIMIT 200)
        UNION
        (SELECT o.id, o.tenant, o.status, o.is_paid FROM orders o
        WHERE o.id_raw > s.order_key AND {orders o in s.tenant} ORDER BY o.id_raw LIMIT 200)
        UNION
        SELECT o.id, o.tenant, o.status, o.is_paid
        FROM (
          SELECT p.order_id, p.tenant FROM payments p
          WHERE p.created_at_raw <= {s.created_at as payments.created_at} ORDER BY p.created_at_raw DESC LIMIT 200
        ) p
        JOIN orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant}
      ) n
      LEFT JOIN payments p ON p.order_id_raw = {n.id as payments.order_id} AND {payments p ordered in n.tenant} AND p.is_succeeded
      GROUP BY n.id, n.tenant, n.status, n.is_paid
    ) h)
  FROM status_names s
  WHERE s.meaning IS NULL OR s.meaning = 'first_status'
-- end
),
order_states AS MATERIALIZED (
  SELECT u.*,
    CASE
      WHEN m.meaning IN ('later_status', 'partly_paid', 'refunded') THEN m.meaning
-- if refunds
      -- A shop may keep a fee when it cancels an order.
      WHEN (
        SELECT count(*) > 0 AND (m.meaning = 'cancelled' OR (sum(abs({refund of r.amount_raw in coalesce(r.currency, u.currency)})) >= u.amount) IS NOT FALSE)
        FROM near_refunds r
        WHERE r.payment_id_raw = {u.id as refunds.payment_id} AND {refunds r in u.tenant} AND r.is_booked
      ) THEN 'refunded'
-- end
-- if not refunds, not payments.refunded
      -- These tables cannot show a refund, so every cancellation of the past would be a violation.
      WHEN m.meaning = 'cancelled' AND u.changed_at < now() - interval '30 days' THEN 'undecided'
-- end
      -- The order may be filtered out, or archived.
      WHEN u.order_key IS NULL AND ({has orders.only} OR u.changed_at < now() - interval '30 days') THEN 'undecided'
      WHEN u.order_key IS NULL THEN 'missing'
      WHEN m.meaning = 'not_placed' THEN 'unpaid'
-- if not payments.once
      -- A cancelled subscription keeps its payments, and a deposit leaves its order unpaid.
      WHEN m.meaning IN ('cancelled', 'unknown_status') THEN 'undecided'
      WHEN m.meaning = 'unpaid' THEN 'partly_paid'
-- end
      ELSE m.meaning
    END AS order_state
  FROM unserved u
  JOIN status_meanings named ON named.order_status = u.order_status
  CROSS JOIN LATERAL (SELECT CASE WHEN u.is_cancelled THEN 'cancelled' WHEN u.is_waiting THEN 'unpaid' ELSE named.meaning END AS meaning) m
)
