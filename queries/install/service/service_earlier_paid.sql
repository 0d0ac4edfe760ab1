-- The ids of the last five payments that the service completed before an operation's payment, by the names of their placeholders.
-- A table that lacks the row of any of them counts as pruned, so a missing row there may have been written.
-- $1 unstuck.target.
-- roles: payments.finished_here
WITH own AS MATERIALIZED (
  SELECT p.created_at AS until FROM payments p WHERE p.id_raw = {($1).payment_id as payments.id} AND {payments p in ($1).tenant} LIMIT 1
),
-- A BRIN index cannot return the newest rows first, so a busy shop is searched for one day only.
period AS MATERIALIZED (
  SELECT c.until, c.until - CASE WHEN EXISTS (
    SELECT 1 FROM payments p
    WHERE p.created_at_raw > {(SELECT o.until - interval '1 day' FROM own o) as payments.created_at}
      AND p.created_at_raw <= {(SELECT o.until FROM own o) as payments.created_at}
    OFFSET 2000) THEN interval '1 day' ELSE interval '1 year' END AS since
  FROM own c
)
-- if distributed
,
near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p
  WHERE p.is_succeeded AND p.created_at_raw > {(SELECT d.since FROM period d) as payments.created_at}
    AND p.created_at_raw <= {(SELECT d.until FROM period d) as payments.created_at}
  ORDER BY p.created_at_raw DESC
  LIMIT 2000
),
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM near_payments p JOIN idempotency_keys k ON {idempotency_keys k of p.scope, p.key} AND k.is_open
),
near_orders AS MATERIALIZED (
  SELECT o.* FROM near_payments p JOIN orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant}
)
-- end
SELECT jsonb_agg(jsonb_build_object('payment', e.id, 'ref', e.provider_ref, 'scope', e.scope, 'key', e.key, 'order', e.order_id))
FROM (
  SELECT p.id, p.provider_ref, p.scope, p.key, p.order_id FROM near_payments p
  WHERE p.is_succeeded AND p.id <> ($1).payment_id AND {p.provider may be ($1).provider}
    AND p.created_at_raw > {(SELECT d.since FROM period d) as payments.created_at}
    AND p.created_at_raw <= {(SELECT d.until FROM period d) as payments.created_at}
    AND NOT EXISTS (SELECT 1 FROM near_idempotency_keys k WHERE {idempotency_keys k of p.scope, p.key} AND k.is_open)
-- if orders.served
    -- The victims of the same incident lack their rows too.
    AND NOT EXISTS (
      SELECT 1 FROM near_orders o
      WHERE o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant} AND o.is_served IS NOT TRUE AND (o.is_waiting OR (
        SELECT
        {status_name}
        FROM (SELECT coalesce(o.guarded_status, '') AS order_status, translate(lower(o.guarded_status), '_- ', '') AS letters) s
      ) IN ('unpaid', 'first_status')))
-- end
  ORDER BY p.created_at_raw DESC
  LIMIT 5
) e
