-- After an entry `its` with one operation's `scope`, `key` and `order_id`: `order_standing` says what a resume may do with that order.
-- It has no row if the operation has no order. The values of `standing` are those of `OrderStatusCategory` in
-- crates/payments/src/terms/rows.rs. The plan and the installed function both read this part, so they agree.
-- if orders
order_row AS MATERIALIZED (
  SELECT o.id_raw, o.code, o.is_served, o.is_cancelled, o.is_waiting, coalesce(o.guarded_status, '') AS order_status,
    translate(lower(o.guarded_status), '_- ', '') AS letters,
  -- if orders.written
    encode(sha256(convert_to(o.row_version, 'UTF8')), 'hex') AS version
  -- else
    NULL::text AS version
  -- end
  FROM orders o WHERE o.id_raw = {(SELECT i.order_id FROM its i) as orders.id} LIMIT 1
),
order_meaning AS MATERIALIZED (
  SELECT s.*,
  {status_name}
  AS meaning
  FROM order_row s
),
order_standing AS MATERIALIZED (
  SELECT s.code, nullif(s.order_status, '') AS status, s.version, {has orders.served} AS must_be_paid,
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
      -- Any other status is judged by the orders around this one, and by those that were paid now and a week ago. They are found
      -- through the indexes on ids and times, because the status may have none.
      WHEN s.meaning IS NULL THEN (
        SELECT CASE
          WHEN 10 * count(*) FILTER (WHERE h.has_money) <= count(*) FILTER (WHERE NOT h.has_money) THEN 'unpaid'
          WHEN NOT {has orders.paid_by_status} OR NOT {has payments.once} THEN 'advanced'
          WHEN count(*) FILTER (WHERE h.has_money) >= greatest(5, 20 * count(*) FILTER (WHERE NOT h.has_money)) THEN 'later'
          ELSE 'unclear'
        END
        FROM (
          SELECT n.is_served IS TRUE
            OR EXISTS (SELECT 1 FROM payments p WHERE p.order_id_raw = {n.id as payments.order_id} AND p.is_succeeded) AS has_money
          FROM (
            (SELECT o.id, o.id_raw, o.guarded_status, o.is_served FROM orders o WHERE o.id_raw < s.id_raw ORDER BY o.id_raw DESC LIMIT 200)
            UNION
            (SELECT o.id, o.id_raw, o.guarded_status, o.is_served FROM orders o WHERE o.id_raw > s.id_raw ORDER BY o.id_raw LIMIT 200)
            UNION
            SELECT o.id, o.id_raw, o.guarded_status, o.is_served
            FROM (
              (SELECT p.order_id FROM payments p WHERE p.is_succeeded ORDER BY p.created_at_raw DESC LIMIT 100)
              UNION
              (SELECT p.order_id FROM payments p
              WHERE p.is_succeeded AND p.created_at_raw < {604800 seconds before payments.created_at} ORDER BY p.created_at_raw DESC LIMIT 100)
            ) p
            JOIN orders o ON o.id_raw = {p.order_id as orders.id}
          ) n
          WHERE n.guarded_status = s.order_status AND n.id_raw <> s.id_raw
        ) h)
  -- end
      ELSE 'unpaid'
    END AS standing,
  -- if orders.written
    -- Whether any other payment has paid the order or still may.
    EXISTS (
      SELECT 1 FROM payments p
      WHERE p.order_id_raw = {i.order_id as payments.order_id} AND p.status <> 'failed'
        AND (p.is_unfinished AND {payments p is i.scope, i.key}) IS NOT TRUE
    )
    -- if payments.last, idempotency_keys.order_id
    OR EXISTS (
      SELECT 1 FROM idempotency_keys k
      WHERE k.order_id_raw = {i.order_id as idempotency_keys.order_id} AND (k.scope, k.key) <> (i.scope, i.key)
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
  SELECT NULL::text AS code, NULL::text AS status, NULL::text AS version, false AS must_be_paid, false AS is_waiting,
    NULL::text AS standing, false AS has_other_payment
  WHERE false
)
-- end
