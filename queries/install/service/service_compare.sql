-- Compares a settlement report with the service's rows. Each movement counts once, even if several
-- reports have it. A charge's amount is the sum of its captures, less amounts that were never
-- captured and debits that the bank returned.
-- $1 bigint: the load; $2 text: its provider; $3, $4 timestamptz: the period that it covers.
-- Returns the breaks, lines of the kind `not compared`, and one `total` of our payments per
-- currency.
-- The time must be linear although the planner knows nothing about a fresh report. Intermediate
-- results are therefore combined only by FULL JOIN, which is never a nested loop, and nothing that
-- is joined with the service's tables is filtered first, which would make it look like one row.
-- roles: payments.succeeded, payments.amount, payments.currency
WITH said AS MATERIALIZED (SELECT x.* FROM unstuck.service_settlement_said($1::bigint, $2::text) x),
charges AS MATERIALIZED (
  SELECT s.charge, min(s.ref) AS ref, min(s.line) AS line, min(s.order_id) AS order_id, min(s.movement) AS movement, sum(s.amount)::bigint AS amount,
    min(s.currency) AS currency, min(s.at) AS at
  FROM said s GROUP BY s.charge
),
aliased AS MATERIALIZED (
  SELECT s.charge, a.ref
  FROM said s FULL JOIN (SELECT v.line, v.ref FROM unstuck.settlement_alias v WHERE v.load_id = $1::bigint) a ON a.line = s.line
),
-- A provider has several ids for one charge, and ours may be among them. A prefix says what kind of
-- id each is.
ids AS MATERIALIZED (
  SELECT i.charge, i.id, replace(substring(i.id FROM '^[a-z]+_'), 'py_', 'ch_') AS prefix
  FROM (SELECT c.charge, c.ref AS id FROM charges c UNION SELECT a.charge, a.ref FROM aliased a) i
  WHERE i.charge IS NOT NULL AND i.id IS NOT NULL
),
records AS MATERIALIZED (
  SELECT i.charge, k.scope, k.key, k.order_id
  FROM ids i JOIN idempotency_keys k ON k.provider_ref_raw = {i.id as idempotency_keys.provider_ref} AND {k.provider may be $2}
),
by_id AS MATERIALIZED (
  SELECT i.charge, 1 AS nth, q.id_raw, q.id, q.scope, q.key, q.order_id, q.provider_ref, q.amount, upper(q.currency) AS currency, q.status, q.created_at
  FROM ids i JOIN payments q ON q.provider_ref_raw = {i.id as payments.provider_ref} AND {q.provider may be $2}
  UNION ALL
  SELECT i.charge, 2, q.id_raw, q.id, q.scope, q.key, q.order_id, q.provider_ref, q.amount, upper(q.currency), q.status, q.created_at
  FROM ids i
  JOIN idempotency_keys k ON k.provider_ref_raw = {i.id as idempotency_keys.provider_ref} AND {k.provider may be $2}
  JOIN payments q ON {payments q of k.scope, k.key} AND CASE WHEN q.provider_ref IS NULL THEN true ELSE false END
),
-- Match by our payment id, then by the order, but only if the payment has no charge of its own that
-- a report could name. Otherwise a second charge of an order would be mistaken for the first.
-- A charge that was found by its id gets no names to search for.
rest AS MATERIALIZED (
  SELECT c.charge, c.ref, c.movement, c.amount, c.currency, i.prefixes,
    CASE WHEN b.charge IS NULL THEN array_append(i.ids, c.order_id) END AS payment_names,
    CASE WHEN b.charge IS NULL AND c.order_id IS NOT NULL THEN
      ARRAY[c.order_id, btrim(c.order_id, '# '), '#' || btrim(c.order_id, '# '), lower(c.order_id), upper(c.order_id)]
    END AS order_names
  FROM charges c
  FULL JOIN (SELECT v.charge, array_agg(v.id) AS ids, array_agg(v.prefix) AS prefixes FROM ids v GROUP BY v.charge) i ON i.charge = c.charge
  FULL JOIN (SELECT DISTINCT v.charge FROM by_id v) b ON b.charge = c.charge
),
payment_names AS MATERIALIZED (
  SELECT DISTINCT c.charge, c.ref, c.movement, c.amount, c.currency, c.prefixes, unnest(c.payment_names) AS name FROM rest c
),
order_names AS MATERIALIZED (
  SELECT DISTINCT c.charge, c.ref, c.movement, c.amount, c.currency, c.prefixes, unnest(c.order_names) AS name FROM rest c
),
by_name AS MATERIALIZED (
  SELECT w.charge, 3 AS nth, q.id_raw, q.id, q.scope, q.key, q.order_id, q.provider_ref, q.amount, upper(q.currency) AS currency, q.status, q.created_at,
    w.ref, w.movement, w.prefixes, q.amount = w.amount AND upper(q.currency) = w.currency AS has_the_amount
  FROM payment_names w JOIN payments q ON q.id_raw = {w.name as payments.id} AND {q.provider may be $2}
  UNION ALL
  SELECT w.charge, 4, q.id_raw, q.id, q.scope, q.key, q.order_id, q.provider_ref, q.amount, upper(q.currency), q.status, q.created_at,
    w.ref, w.movement, w.prefixes, q.amount = w.amount AND upper(q.currency) = w.currency
  FROM order_names w JOIN payments q ON q.order_id_raw = {w.name as payments.order_id} AND {q.provider may be $2}
),
by_name_in_reports AS MATERIALIZED (
  SELECT n.*, r.asked IS NOT NULL AS is_reported, o.refs AS order_refs, o.movements AS order_movements
  FROM by_name n
  FULL JOIN (
    SELECT DISTINCT x.asked FROM unstuck.service_settlement_of_charges(ARRAY(SELECT v.provider_ref FROM by_name v)) x
  ) r ON r.asked = n.provider_ref
  FULL JOIN (
    SELECT x.asked, array_agg(x.ref) AS refs, array_agg(x.movement) AS movements
    FROM unstuck.service_settlement_of_orders(ARRAY(SELECT v.order_id FROM by_name v), $2::text) x
    WHERE x.load_id <> $1::bigint
    GROUP BY x.asked
  ) o ON o.asked = n.order_id
),
by_order AS MATERIALIZED (
  SELECT n.* FROM by_name_in_reports n
  WHERE n.has_the_amount AND NOT n.is_reported
    AND (n.provider_ref IS NULL OR array_position(n.prefixes, replace(substring(n.provider_ref FROM '^[a-z]+_'), 'py_', 'ch_')) IS NULL)
    AND NOT EXISTS (
      SELECT 1 FROM unnest(n.order_refs, n.order_movements) AS x (ref, movement) WHERE (x.ref = n.ref OR x.movement = n.movement) IS NOT TRUE)
),
ours AS MATERIALIZED (
  SELECT t.charge, t.id, t.scope, t.key, t.order_id, t.provider_ref, t.amount, t.currency
  FROM (
    SELECT DISTINCT ON (m.charge) m.*, row_number() OVER (PARTITION BY m.id_raw ORDER BY m.nth, m.charge) AS place
    FROM (
      SELECT b.* FROM by_id b
      UNION ALL
      SELECT b.charge, b.nth, b.id_raw, b.id, b.scope, b.key, b.order_id, b.provider_ref, b.amount, b.currency, b.status, b.created_at FROM by_order b
    ) m
    WHERE m.status IN ('succeeded', 'refunded')
    ORDER BY m.charge, m.nth, m.created_at, m.id_raw
  ) t
  WHERE t.nth < 3 OR t.place = 1
),
-- Everything any report says of the charge, and of others of the same payment. An alias counts only
-- when it is the id that we store.
names AS MATERIALIZED (
  SELECT c.charge, c.ref, false AS is_ours FROM charges c WHERE c.ref IS NOT NULL
  UNION ALL
  SELECT o.charge, o.provider_ref, true FROM ours o WHERE o.provider_ref IS NOT NULL
),
reported AS MATERIALIZED (
  SELECT n.charge, n.is_ours OR x.ref = n.ref AS names_it, x.*
  FROM names n FULL JOIN unstuck.service_settlement_of_charges(ARRAY(SELECT v.ref FROM names v)) x ON x.asked = n.ref
),
-- A line without an id of its own is the same movement as a line of another report with the same
-- amount in the same minute. Spreadsheets drop the seconds.
total AS MATERIALIZED (
  SELECT m.charge, sum(m.amount)::bigint AS amount, count(*) FILTER (WHERE m.amount > 0) AS times, bool_or(m.is_part) AS partly
  FROM (
    SELECT e.charge, e.amount, bool_or(e.part IS NOT NULL) AS is_part
    FROM (
      SELECT d.*, row_number() OVER (PARTITION BY d.charge, d.amount, d.minute, CASE WHEN d.movement IS NULL THEN d.load_id END) AS nth
      FROM (
        SELECT DISTINCT ON (x.charge, coalesce(x.movement, concat_ws(':', x.load_id, x.line)))
          x.charge, x.load_id, x.movement, x.amount, x.part, date_trunc('minute', x.at) AS minute
        FROM reported x
        WHERE x.names_it AND x.provider = $2::text AND (x.kind = 'charge' OR x.part = 'undone')
        ORDER BY x.charge, coalesce(x.movement, concat_ws(':', x.load_id, x.line)), x.load_id, x.line
      ) d
    ) e
    GROUP BY e.charge, e.amount, e.minute, e.nth
  ) m
  GROUP BY m.charge
),
-- A charge without a succeeded payment may still have its id stored on another payment or on a
-- record.
left_its_ref AS MATERIALIZED (
  SELECT u.charge, min(u.scope) AS scope, min(u.key) AS key, min(u.order_id) AS order_id
  FROM (SELECT b.charge, b.scope, b.key, b.order_id FROM by_id b UNION SELECT k.charge, k.scope, k.key, k.order_id FROM records k) u
  GROUP BY u.charge
  -- If two rows store the id, the owner is ambiguous.
  HAVING count(DISTINCT (u.scope, u.key)) = 1
),
judged AS MATERIALIZED (
  SELECT c.line, c.ref, c.at, c.currency, coalesce(t.amount, c.amount) AS amount, o.id AS payment,
    CASE WHEN o.id IS NULL THEN w.scope ELSE o.scope END AS scope, CASE WHEN o.id IS NULL THEN w.key ELSE o.key END AS key,
    coalesce(CASE WHEN o.id IS NULL THEN w.order_id ELSE o.order_id END, c.order_id) AS order_id,
    o.amount AS ours, o.currency AS ours_currency, row_number() OVER (PARTITION BY coalesce(o.id, c.charge) ORDER BY c.at DESC, c.line DESC) AS place,
    CASE
      WHEN o.id IS NULL AND coalesce(t.amount, c.amount) <= 0 THEN NULL
      WHEN o.id IS NULL AND c.ref IS NULL THEN 'not compared'
      WHEN o.id IS NULL THEN 'orphan'
      WHEN o.currency <> c.currency THEN 'currency'
      WHEN t.amount > o.amount AND t.times > 1 THEN 'duplicate'
      WHEN t.amount > o.amount OR t.amount <= 0 OR (t.amount < o.amount AND NOT t.partly AND t.times = 1) THEN 'amount'
    END AS kind
  FROM charges c FULL JOIN ours o ON o.charge = c.charge FULL JOIN total t ON t.charge = c.charge FULL JOIN left_its_ref w ON w.charge = c.charge
),
paid AS MATERIALIZED (
  SELECT p.id, p.scope, p.key, p.order_id, p.provider_ref, p.amount, upper(p.currency) AS currency, p.created_at
  FROM payments p
  WHERE {p.provider may be $2} AND p.is_succeeded
    AND p.created_at_raw BETWEEN {$3 as payments.created_at} AND {$4 as payments.created_at}
),
-- A line that could not be compared may be any payment of its amount.
unmatched AS MATERIALIZED (
  SELECT p.*
  FROM paid p
  FULL JOIN (SELECT DISTINCT v.id FROM ours v) o ON o.id = p.id
  FULL JOIN (SELECT DISTINCT v.amount, v.currency FROM judged v WHERE v.kind = 'not compared') j ON j.amount = p.amount AND j.currency = p.currency
  WHERE o.id IS NULL AND j.amount IS NULL
),
unmatched_in_reports AS MATERIALIZED (
  SELECT p.*, r.asked IS NOT NULL AS is_reported, o.refs AS order_refs
  FROM unmatched p
  FULL JOIN (
    SELECT DISTINCT x.asked FROM unstuck.service_settlement_of_charges(ARRAY(SELECT v.provider_ref FROM unmatched v)) x
    WHERE x.provider = $2::text AND (x.kind = 'charge' OR x.ref IS DISTINCT FROM x.asked)
  ) r ON r.asked = p.provider_ref
  FULL JOIN (
    SELECT x.asked, x.amount, array_agg(x.ref) AS refs
    FROM unstuck.service_settlement_of_orders(ARRAY(SELECT v.order_id FROM unmatched v), $2::text) x
    GROUP BY x.asked, x.amount
  ) o ON o.asked = p.order_id AND o.amount = p.amount
),
findings AS (
  SELECT j.kind, j.line, j.ref, j.scope, j.key, j.order_id, j.payment, j.ours, j.ours_currency, j.amount, j.currency, j.at
  FROM judged j
  WHERE j.kind = 'not compared' OR (j.kind IS NOT NULL AND j.place = 1)
  UNION ALL
  SELECT 'missing', NULL, p.provider_ref, p.scope, p.key, p.order_id, p.id, p.amount, p.currency, NULL, NULL, p.created_at
  FROM unmatched_in_reports p
  WHERE p.id IS NOT NULL AND NOT p.is_reported
    -- A report that uses other charge ids than our database is matched by the order.
    AND NOT EXISTS (
      SELECT 1 FROM unnest(p.order_refs) AS x (ref)
      WHERE x.ref IS NULL OR p.provider_ref IS NULL
        OR replace(substring(x.ref FROM '^[a-z]+_'), 'py_', 'ch_') <> replace(substring(p.provider_ref FROM '^[a-z]+_'), 'py_', 'ch_'))
  UNION ALL
  SELECT 'total', NULL, NULL, NULL, NULL, NULL, NULL, sum(o.amount)::bigint, o.currency, NULL, NULL, NULL
  FROM (SELECT DISTINCT u.id, u.currency, u.amount FROM ours u) o
  WHERE o.currency IS NOT NULL
  GROUP BY o.currency
)
SELECT NULL::bigint, $1::bigint, f.kind, f.line, f.ref, f.scope, f.key, f.order_id, f.payment, f.ours, f.ours_currency, f.amount, f.currency, f.at
FROM findings f
