-- After an entry `its` with one operation's `scope`, `key` and `order_id`: `other_attempts` has the order's payments of other
-- operations, and `purchase_version` changes with the order and with each of them. The plan and the installed function both read this
-- part, so they agree.
payments_of_order AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.order_id_raw = {(SELECT i.order_id FROM its i) as payments.order_id} AND {payments p ordered in own tenant}
),
-- A new key may have its record before its payment, and a client's retry may lease the record of a failed payment again.
records_of_order AS MATERIALIZED (
-- if idempotency_keys.order_id
  SELECT k.* FROM idempotency_keys k
  WHERE k.order_id_raw = {(SELECT i.order_id FROM its i) as idempotency_keys.order_id} AND {idempotency_keys k ordered in own tenant}
-- else
  SELECT k.* FROM payments_of_order p JOIN idempotency_keys k ON {idempotency_keys k of p.scope, p.key}
-- end
),
other_attempts AS MATERIALIZED (
  SELECT p.id, p.provider_ref, p.amount, p.currency, p.is_succeeded AS is_paid, p.is_unfinished OR p.lease_until > now() AS is_open, p.changed_at,
    p.row_version
  FROM payments_of_order p, its i WHERE ({payments p is i.scope, i.key}) IS NOT TRUE
  UNION ALL
  SELECT 'of key ' || k.key, k.provider_ref, k.amount, k.currency,
    NOT {has payments} AND k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299, k.is_open OR k.lease_until > now(), k.changed_at,
    k.row_version
  FROM records_of_order k, its i WHERE (k.scope, k.key) <> (i.scope, i.key)
),
-- if orders
attempted_order AS MATERIALIZED (
  SELECT o.* FROM orders o WHERE o.id_raw = {(SELECT i.order_id FROM its i) as orders.id} AND {orders o in own tenant} LIMIT 1
),
-- end
purchase_version AS (
  SELECT encode(sha256(convert_to(concat_ws('|', string_agg(a.row_version, '|' ORDER BY a.id)
-- if orders
    , (SELECT o.row_version FROM attempted_order o)
-- end
  ), 'UTF8')), 'hex') AS version
  FROM other_attempts a
)
