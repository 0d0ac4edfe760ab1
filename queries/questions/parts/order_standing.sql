-- After an entry `its` with one operation's `scope`, `key` and `order_id`: `order_standing` says what a resume may do with that order.
-- It has no row if the operation has no order. The values of `standing` are those of `OrderStatusCategory` in
-- crates/payments/src/record/rows.rs. The plan and the installed function both read this part, so they agree.
-- if orders
order_row AS MATERIALIZED (
  SELECT o.id_raw, o.tenant, o.code, o.is_served, o.is_cancelled, o.is_waiting, coalesce(o.guarded_status, '') AS order_status,
    translate(lower(o.guarded_status), '_- ', '') AS letters,
  -- if orders.written
    encode(sha256(convert_to(o.row_version, 'UTF8')), 'hex') AS version
  -- else
    NULL::text AS version
  -- end
  FROM orders o WHERE o.id_raw = {(SELECT i.order_id FROM its i) as orders.id} AND {orders o in own tenant} LIMIT 1
),
order_meaning AS MATERIALIZED (
  SELECT s.*,
  {status_name}
  AS meaning
  FROM order_row s
),
  -- if orders.finished_here
-- A status without a usual meaning is judged by the orders around this one, and by those that were paid now and a week ago.
-- They are found through the indexes on ids and times, because the status may have none. On Citus, only the first count,
-- because the others would be searched in every shard for every payment.
unusual AS MATERIALIZED (
  SELECT s.id_raw, s.tenant, s.order_status FROM order_meaning s
  WHERE s.meaning IS NULL AND s.is_served IS NOT TRUE AND s.is_waiting IS NOT TRUE AND s.is_cancelled IS NOT TRUE
),
    -- if not distributed
paid_lately AS MATERIALIZED (
  (SELECT p.order_id, p.tenant FROM payments p WHERE p.is_succeeded AND EXISTS (SELECT 1 FROM unusual) ORDER BY p.created_at_raw DESC LIMIT 100)
  UNION
  (SELECT p.order_id, p.tenant FROM payments p
  WHERE p.is_succeeded AND EXISTS (SELECT 1 FROM unusual) AND p.created_at_raw < {604800 seconds before payments.created_at}
  ORDER BY p.created_at_raw DESC LIMIT 100)
),
    -- end
same_status AS MATERIALIZED (
  SELECT n.id, n.tenant, n.is_served
  FROM (
    (SELECT o.id, o.id_raw, o.tenant, o.guarded_status, o.is_served FROM orders o
    WHERE o.id_raw < (SELECT u.id_raw FROM unusual u) AND {orders o in own tenant} ORDER BY o.id_raw DESC LIMIT 200)
    UNION
    (SELECT o.id, o.id_raw, o.tenant, o.guarded_status, o.is_served FROM orders o
    WHERE o.id_raw > (SELECT u.id_raw FROM unusual u) AND {orders o in own tenant} ORDER BY o.id_raw LIMIT 200)
    -- if not distributed
    UNION
    SELECT o.id, o.id_raw, o.tenant, o.guarded_status, o.is_served
    FROM paid_lately p JOIN orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant}
    -- end
  ) n
  JOIN unusual u ON n.guarded_status = u.order_status AND (n.id_raw <> u.id_raw OR n.tenant <> u.tenant)
),
    -- if distributed
near_payments_by_status AS MATERIALIZED (
  SELECT p.* FROM same_status n JOIN payments p ON p.order_id_raw = {n.id as payments.order_id} AND {payments p ordered in own tenant}
),
    -- end
  -- end
  -- if distributed, orders.written
near_payments_by_standing AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.order_id_raw = {(SELECT i.order_id FROM its i) as payments.order_id} AND {payments p ordered in own tenant}
),
    -- if payments.last, idempotency_keys.order_id
near_idempotency_keys_by_standing AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k
  WHERE k.order_id_raw = {(SELECT i.order_id FROM its i) as idempotency_keys.order_id} AND {idempotency_keys k ordered in own tenant}
),
    -- end
  -- end
order_standing AS MATERIALIZED (
  SELECT s.code, s.tenant, nullif(s.order_status, '') AS status, s.version, {has orders.served} AS must_be_paid,
    (s.is_waiting OR s.meaning IN ('unpaid', 'first_status')) IS TRUE AS is_waiting,
    CASE
      WHEN s.id_raw IS NULL THEN 'missing'
      WHEN s.is_cancelled THEN 'cancelled'
      WHEN s.is_served THEN 'paid'
      WHEN s.is_waiting THEN 'unpaid'
      WHEN s.meaning IN ('cancelled', 'refunded') THEN 'cancelled'
      WHEN s.meaning = 'expired' THEN 'expired'
      WHEN s.meaning = 'later_status' AND {has orders.paid_by_status} THEN 'later'
      WHEN s.meaning IN ('later_status', 'partly_paid') THEN 'advanced'
  -- if orders.finished_here
      WHEN s.meaning IS NULL THEN (
        SELECT CASE
          WHEN 10 * count(*) FILTER (WHERE h.has_money) <= count(*) FILTER (WHERE NOT h.has_money) THEN 'unpaid'
          WHEN NOT {has orders.paid_by_status} OR NOT {has payments.once} THEN 'advanced'
          WHEN count(*) FILTER (WHERE h.has_money) >= greatest(5, 20 * count(*) FILTER (WHERE NOT h.has_money)) THEN 'later'
          ELSE 'unclear'
        END
        FROM (
          SELECT n.is_served IS TRUE OR EXISTS (
            SELECT 1 FROM near_payments_by_status p
            WHERE p.order_id_raw = {n.id as payments.order_id} AND {payments p ordered in n.tenant} AND p.is_succeeded) AS has_money
          FROM same_status n
        ) h)
  -- end
      ELSE 'unpaid'
    END AS standing,
  -- if orders.written
    -- Whether any other payment has paid the order or still may.
    EXISTS (
      SELECT 1 FROM near_payments_by_standing p
      WHERE p.order_id_raw = {i.order_id as payments.order_id} AND {payments p ordered in own tenant} AND p.status <> 'failed'
        AND (p.is_unfinished AND {payments p is i.scope, i.key}) IS NOT TRUE
    )
    -- if payments.last, idempotency_keys.order_id
    OR EXISTS (
      SELECT 1 FROM near_idempotency_keys_by_standing k
      WHERE k.order_id_raw = {i.order_id as idempotency_keys.order_id} AND {idempotency_keys k ordered in own tenant}
        AND (k.scope, k.key) <> (i.scope, i.key)
        AND (k.is_open OR (k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299 AND NOT {has payments}))
    )
    -- end
  -- else
    false
  -- end
    AS has_other_payment
  FROM its i
  LEFT JOIN order_meaning s ON true
  WHERE i.order_id IS NOT NULL
)
-- else
order_standing AS (
  SELECT NULL::text AS code, NULL::text AS tenant, NULL::text AS status, NULL::text AS version, false AS must_be_paid, false AS is_waiting,
    NULL::text AS standing, false AS has_other_payment
  WHERE false
)
-- end
