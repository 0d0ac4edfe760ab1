-- The signal counts: one row per signal and currency, with the oldest time and the database's
-- clock.
-- $1 bigint: seconds past the lease (or the creation of a payment, or the receipt of a webhook) before it counts; $2 bigint: outbox limit in seconds.
-- $3 jsonb: live reconciliation's results for open payments. Payments with no money at risk count
-- in no signal. Those that are late get their own rows (abandoned, processing, offline), if there
-- are any. Failed calls get such a row too, but also count as unknown.
-- An empty signal has one row with count 0 and no currency. A missing row means NOT KNOWN, never
-- zero.
-- unknown: payments and records whose outcome is stored as unknown. If payments have no such state,
-- every late unfinished payment counts.
-- stuck_only: the stuck records that `unknown` does not count. Together, the two cover every payment at risk
-- once, which is needed where the lists are too short to have them all. If unfinished payments are not linked to their records, stuck records add
-- nothing, because they may be the same operations. The same holds for as many records without a
-- payment as there are payments without a record, where the link may be written only at the finish.
-- Counts and sums are exact up to 20,000 rows. Beyond that, `more` is set, and only the amounts of
-- the 1,000 oldest stuck records are summed. Items without an amount get their own row. Amounts are
-- in minor units.
-- `webhooks` counts events, not deliveries. A second delivery of an event is not counted again, and
-- a forged delivery hides no event.
-- xmin: the oldest other transaction of this database. Its row is missing when sessions of other roles are hidden from us
-- (grant pg_read_all_stats to see them) and none of those we see is in a transaction.
WITH open_payments AS NOT MATERIALIZED (
  SELECT p.scope, p.key, p.currency, p.amount, p.created_at AS at,
-- if payments.unknown
    p.is_unknown OR (p.created_at_raw < {$1 seconds before payments.created_at} AND
    {is_failed_call}
    ) OR
    {record_says_unknown}
    AS is_unknown
  FROM {payments: open} p
  WHERE p.is_unfinished
-- else
    true AS is_unknown
  FROM {payments: open} p
  WHERE p.is_unfinished AND (p.created_at_raw < {$1 seconds before payments.created_at} OR
    {record_says_unknown}
  )
-- end
  -- As a CASE, the planner expects half of the rows to pass. It would expect almost none to be NULL.
  AND CASE WHEN nullif(
  {set_aside}
  , 'failed_call') IS NULL THEN true ELSE false END
  ORDER BY p.created_at_raw
  LIMIT 20001
),
open_sums AS MATERIALIZED (
  SELECT CASE WHEN p.is_unknown THEN 'unknown' WHEN p.at < (SELECT now() - interval '1 second' * $1::bigint) THEN 'pending' END AS signal,
    CASE WHEN p.amount IS NOT NULL THEN p.currency END AS currency, count(*) AS n, sum(p.amount) AS amount, max(p.amount) AS largest, min(p.at) AS oldest
  FROM (
    SELECT o.is_unknown, o.currency, o.amount, o.at FROM open_payments o
-- if idempotency_keys.unknown
    UNION ALL
    (SELECT true, k.currency, k.amount, k.created_at FROM {idempotency_keys: open} k WHERE
    {is_unknown_record}
    ORDER BY k.created_at_raw
    LIMIT 20001)
-- end
  ) p
  GROUP BY 1, 2
),
stuck AS NOT MATERIALIZED (
  SELECT k.scope, k.key, k.created_at AS at, k.is_unknown, k.currency, k.amount
  FROM {idempotency_keys: open} k
  WHERE
  {is_stuck}
  ORDER BY k.created_at_raw
  LIMIT 20001
),
waiting AS MATERIALIZED (
  SELECT b.payment_id, b.created_at AS at
  FROM outbox b
  WHERE b.is_unsent AND b.created_at_raw < {$2 seconds before outbox.created_at}
  ORDER BY b.created_at_raw
  LIMIT 20001
),
-- if distributed, webhook_events
unapplied_events AS MATERIALIZED (
  SELECT w.event_id_raw FROM webhook_events w WHERE w.applied_at_raw IS NULL AND w.is_verified
),
near_webhook_events AS MATERIALIZED (
  SELECT w.* FROM webhook_events w WHERE w.applied_at_raw IS NULL AND w.is_verified
  UNION ALL
  SELECT w.* FROM webhook_events w WHERE w.applied_at_raw IS NOT NULL AND w.event_id_raw IN (SELECT u.event_id_raw FROM unapplied_events u)
),
-- end
unapplied AS MATERIALIZED (
  SELECT w.received_at AS at
  FROM near_webhook_events w
  WHERE w.applied_at_raw IS NULL AND w.is_verified AND (w.received_at_raw < {$1 seconds before webhook_events.received_at}) IS NOT FALSE
    AND NOT EXISTS (
      SELECT 1 FROM near_webhook_events d WHERE d.event_id_raw = w.event_id_raw AND (d.provider, d.type) IS NOT DISTINCT FROM (w.provider, w.type)
        AND d.is_verified AND (d.applied_at IS NOT NULL OR d.id_raw < w.id_raw)
    )
  ORDER BY w.received_at_raw
  LIMIT 20001
),
-- if installed
{escalated}
-- end
-- The number of rows, and how many of them have their amount looked up.
counted AS MATERIALIZED (
  SELECT s.stuck, o.open, w.waiting, u.unapplied, CASE WHEN s.stuck > 20000 THEN 1000 ELSE 20000 END AS priced
  FROM (SELECT count(*) AS stuck FROM stuck) s
  CROSS JOIN (SELECT coalesce(sum(n), 0) AS open FROM open_sums) o
  CROSS JOIN (SELECT count(*) AS waiting FROM waiting) w
  CROSS JOIN (SELECT count(*) AS unapplied FROM unapplied) u
),
-- if payments.record, payments.unfinished
-- Most records have one open payment: grouping finds it, whatever the planner expects; the others are looked up.
keyed AS (
  SELECT b.scope, b.key, min(b.stuck_at) AS at, count(b.is_unknown) AS n, bool_or(b.is_unknown) AS is_unknown, bool_or(b.says_unknown) AS says_unknown,
    min(b.currency) AS currency, min(b.amount) AS amount
  FROM (
    (SELECT s.scope, s.key, s.at AS stuck_at, s.is_unknown AS says_unknown, NULL::boolean AS is_unknown, NULL::text AS currency, NULL::bigint AS amount
    FROM stuck s
    LIMIT (SELECT c.priced FROM counted c))
    UNION ALL
    (SELECT o.scope, o.key, NULL, NULL, o.is_unknown IS TRUE, o.currency, o.amount
    FROM open_payments o
    LIMIT (SELECT c.priced FROM counted c))
  ) b
  GROUP BY b.scope, b.key
  HAVING min(b.stuck_at) IS NOT NULL
),
-- if distributed
near_payments AS MATERIALIZED (
  SELECT p.* FROM keyed s JOIN payments p ON s.n <> 1 AND {payments p of s.scope, s.key}
),
-- end
-- if payments.scanned_for_link
operations AS (SELECT s.scope, s.key FROM keyed s WHERE s.n <> 1),
{gathered_rows}
,
-- end
priced AS MATERIALIZED (
  SELECT s.at, CASE WHEN s.n = 1 THEN s.is_unknown WHEN best.is_unfinished THEN best.is_unknown OR s.is_unknown ELSE s.says_unknown END AS is_unknown,
    CASE s.n WHEN 1 THEN s.currency ELSE best.currency END AS currency, CASE s.n WHEN 1 THEN s.amount ELSE best.amount END AS amount,
    s.n = 1 OR best.is_found IS TRUE AS has_payment,
-- if payments.record_key
    false
-- else
    -- A payment is counted with its first record.
    ((best.scope, best.key) <> (s.scope, s.key) AND (best.scope, best.key) IN (SELECT f.scope, f.key FROM keyed f)) IS TRUE
-- end
    AS is_further
  FROM keyed s
  LEFT JOIN LATERAL (
    SELECT true AS is_found, p.scope, p.key, p.is_unfinished, p.is_unknown, p.currency, p.amount
    FROM near_payments p
    WHERE s.n <> 1 AND {payments p of s.scope, s.key}
    ORDER BY p.urgency, p.created_at DESC, p.id_raw
    LIMIT 1
  ) best ON true
),
-- else
priced AS MATERIALIZED (
  SELECT s.at, s.is_unknown, s.currency, s.amount, false AS is_further FROM stuck s
),
-- end
seen AS (
  SELECT 'stuck' AS signal, s.currency, s.amount, s.at
  FROM priced s
-- if payments.record or not payments.unfinished
  UNION ALL
  SELECT 'stuck_only', s.currency, s.amount, s.at
  FROM priced s
  WHERE s.is_unknown IS NOT TRUE AND NOT s.is_further
  -- if payments.record_late, payments.unfinished
    AND s.has_payment
  UNION ALL
  (SELECT 'stuck_only', s.currency, s.amount, s.at
  FROM priced s
  WHERE s.is_unknown IS NOT TRUE AND NOT s.has_payment
  ORDER BY s.at
  -- A payment is not made before its record, but two servers' clocks may differ.
  OFFSET (
    SELECT count(*) FROM open_payments o
    WHERE o.is_unknown AND o.scope = 'payment' AND o.at > (SELECT min(k.at) - interval '1 minute' FROM priced k WHERE NOT k.has_payment)
  ))
  -- end
-- end
  UNION ALL
  SELECT 'outbox', p.currency, p.amount, b.at
  FROM waiting b
-- if outbox.succeeded
  -- if distributed
  LEFT JOIN (
    SELECT q.* FROM payments q WHERE q.id_raw IN (SELECT {w.payment_id as payments.id} FROM waiting w) OFFSET 0
  ) p ON p.id_raw = {b.payment_id as payments.id}
  -- else
  LEFT JOIN payments p ON p.id_raw = {b.payment_id as payments.id}
  -- end
-- else
  CROSS JOIN (SELECT NULL::text AS currency, NULL::bigint AS amount) p
-- end
  UNION ALL
  SELECT 'webhooks', NULL, NULL, w.at
  FROM unapplied w
-- if installed
  UNION ALL
  SELECT 'handed_over', e.currency, e.amount, e.at
  FROM escalated e
-- end
),
running AS (
  SELECT
    min(t.started) AS started,
    count(*) FILTER (WHERE t.hidden) AS hidden
  FROM (
    -- Of another role's session the server hides the type, too.
    SELECT a.xact_start AS started, (a.backend_type IS NULL AND a.usesysid IS NOT NULL) AS hidden
    FROM pg_catalog.pg_stat_activity a
    WHERE a.datname = current_database() AND a.pid <> pg_backend_pid()
      AND coalesce(a.backend_type, 'client backend') IN ('client backend', 'autovacuum worker', 'parallel worker')
    UNION ALL
    SELECT x.prepared, false
    FROM pg_catalog.pg_prepared_xacts x
    WHERE x.database = current_database()
  ) t
)
SELECT names.signal, g.currency, coalesce(g.n, 0) AS count, g.amount, g.largest, g.oldest, now() AS db_now,
  CASE names.signal WHEN 'stuck' THEN c.stuck WHEN 'unknown' THEN c.open WHEN 'pending' THEN c.open WHEN 'outbox' THEN c.waiting
    WHEN 'stuck_only' THEN c.stuck
    WHEN 'webhooks' THEN c.unapplied ELSE 0 END > 20000 AS more
FROM counted c
CROSS JOIN (
  VALUES (NULL)
-- if idempotency_keys.unfinished
  , ('stuck')
-- end
-- if payments.unfinished or idempotency_keys.unknown
  , ('unknown')
-- end
-- if payments.unfinished or idempotency_keys.unknown or payments.record
  , ('stuck_only')
-- end
-- if payments.unknown
  , ('pending')
-- end
-- if outbox
  , ('outbox')
-- end
-- if webhook_events
  , ('webhooks')
-- end
-- if installed
  , ('handed_over')
-- end
) AS names (signal)
LEFT JOIN (
  SELECT s.signal, CASE WHEN s.amount IS NOT NULL THEN s.currency END AS currency, count(*) AS n,
    sum(s.amount) AS amount, max(s.amount) AS largest,
    min(s.at) AS oldest
  FROM seen s
  GROUP BY s.signal, CASE WHEN s.amount IS NOT NULL THEN s.currency END
  UNION ALL
  SELECT o.signal, o.currency, o.n, o.amount, o.largest, o.oldest FROM open_sums o
-- if payments.record, payments.unfinished
  UNION ALL
  SELECT 'stuck', NULL, r.stuck - r.priced, NULL, NULL, NULL FROM counted r WHERE r.stuck > r.priced
-- end
) g ON g.signal = names.signal
WHERE names.signal IS NOT NULL
-- if payments.unfinished
UNION ALL
SELECT a.reason, a.currency, count(*), sum(a.amount), max(a.amount), min(a.at), now(), false
FROM (
  SELECT CASE WHEN p.amount IS NOT NULL THEN p.currency END AS currency, p.amount, p.created_at AS at,
  {set_aside}
  AS reason
  FROM {payments: open} p
  WHERE $3::jsonb -> 'methods' IS NOT NULL AND p.is_unfinished AND p.created_at_raw < {$1 seconds before payments.created_at}
) a
WHERE a.reason IS NOT NULL
GROUP BY a.reason, a.currency
-- end
UNION ALL
SELECT 'xmin', NULL, CASE WHEN r.started IS NULL THEN 0 ELSE 1 END::bigint, NULL, NULL, r.started, now(), false
FROM running r
WHERE r.started IS NOT NULL OR r.hidden = 0
ORDER BY signal, currency NULLS FIRST
LIMIT 200
