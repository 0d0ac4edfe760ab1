-- The sessions that hold the record, the payment or the order of some operations. The rows are read by their keys, and only while another
-- transaction is writing.
-- $1 jsonb: the operations, each with scope, key, payment_id and order_id.
-- A locked row has its holder's transaction id in xmax, and every user may see whose that is. A lock that several transactions share, or
-- that was taken in a savepoint which has since been released, has another id there and is not found.
-- roles: not distributed
WITH holders AS MATERIALIZED (
  SELECT l.transactionid::text AS xid, l.pid, a.usename::text AS login, nullif(a.application_name, '') AS application,
    coalesce(a.xact_start, x.prepared) AS since
  FROM pg_catalog.pg_locks l
  LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid
  LEFT JOIN pg_catalog.pg_prepared_xacts x ON x.transaction = l.transactionid
  WHERE l.locktype = 'transactionid' AND l.mode = 'ExclusiveLock' AND l.granted AND coalesce(a.datname, x.database) = current_database()
    AND a.application_name IS DISTINCT FROM 'unstuck'
),
asked AS MATERIALIZED (
  SELECT DISTINCT a.scope, a.key, a.payment_id, a.order_id
  FROM jsonb_to_recordset($1::jsonb) AS a (scope text, key text, payment_id text, order_id text)
  WHERE EXISTS (SELECT 1 FROM holders)
),
their_payments AS MATERIALIZED (
  SELECT a.scope, a.key, p.tenant, p.order_id, p.row_locker
  FROM asked a
  JOIN payments p ON p.id_raw = {a.payment_id as payments.id} AND p.scope = a.scope AND (p.order_id = a.order_id) IS NOT FALSE
),
touched AS MATERIALIZED (
  SELECT p.scope, p.key, p.row_locker FROM their_payments p
-- if idempotency_keys
  UNION
  SELECT a.scope, a.key, k.row_locker FROM asked a JOIN idempotency_keys k ON {idempotency_keys k of a.scope, a.key}
-- end
-- if orders
  UNION
  SELECT p.scope, p.key, o.row_locker FROM their_payments p JOIN orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant}
-- end
)
SELECT t.scope, t.key, h.pid, h.login, h.application, h.since
FROM touched t
JOIN holders h ON h.xid = t.row_locker
ORDER BY h.since, h.pid, t.scope, t.key
