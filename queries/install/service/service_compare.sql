-- Compares a settlement report with the service's rows. Each movement counts once, even if several
-- reports have it. A charge's amount is the sum of its captures, less amounts that were never
-- captured and debits that the bank returned.
-- $1 bigint: the load; $2 text: its provider; $3, $4 timestamptz: the period that it covers.
-- Returns the breaks, lines of the kind `not compared`, and one `total` of our payments per
-- currency.
-- roles: payments.succeeded, payments.amount, payments.currency
WITH said AS MATERIALIZED (SELECT x.* FROM unstuck.service_settlement_said($1::bigint, $2::text) x),
charges AS MATERIALIZED (
  SELECT s.charge, min(s.ref) AS ref, min(s.line) AS line, min(s.order_id) AS order_id, min(s.movement) AS movement, sum(s.amount)::bigint AS amount,
    min(s.currency) AS currency, min(s.at) AS at
  FROM said s GROUP BY s.charge
),
-- A provider has several ids for one charge, and ours may be among them. A prefix says what kind of
-- id each is.
ids AS MATERIALIZED (
  SELECT i.charge, i.id, replace(substring(i.id FROM '^[a-z]+_'), 'py_', 'ch_') AS names
  FROM (
    SELECT c.charge, c.ref AS id FROM charges c WHERE c.ref IS NOT NULL
    UNION
    SELECT s.charge, a.ref FROM said s JOIN unstuck.settlement_alias a ON a.load_id = $1::bigint AND a.line = s.line
  ) i
),
by_id AS MATERIALIZED (
  SELECT i.charge, q.id_raw AS payment, 1 AS nth FROM ids i JOIN payments q ON q.provider_ref_raw = {i.id as payments.provider_ref} AND {q.provider may be $2}
  UNION ALL
  SELECT i.charge, q.id_raw, 2
  FROM ids i
  JOIN idempotency_keys k ON k.provider_ref_raw = {i.id as idempotency_keys.provider_ref} AND {k.provider may be $2}
  JOIN payments q ON {payments q of k.scope, k.key} AND q.provider_ref IS NULL
),
-- Match by our payment id, then by the order, but only if the payment has no charge of its own that
-- a report could name. Otherwise a second charge of an order would be mistaken for the first.
rest AS MATERIALIZED (
  SELECT c.charge, c.ref, c.movement, c.order_id, c.amount, c.currency FROM charges c WHERE NOT EXISTS (SELECT 1 FROM by_id b WHERE b.charge = c.charge)
),
by_name AS (
  SELECT w.charge, q.id_raw AS payment, 3 AS nth
  FROM (SELECT c.charge, i.id FROM rest c JOIN ids i ON i.charge = c.charge UNION SELECT c.charge, c.order_id FROM rest c) w
  JOIN payments q ON q.id_raw = {w.id as payments.id}
  UNION ALL
  SELECT w.charge, q.id_raw, 4
  FROM (
    SELECT DISTINCT c.charge, o.name
    FROM rest c
    CROSS JOIN LATERAL (VALUES (c.order_id), (btrim(c.order_id, '# ')), ('#' || btrim(c.order_id, '# ')), (lower(c.order_id)), (upper(c.order_id))) AS o (name)
  ) w
  JOIN payments q ON q.order_id_raw = {w.name as payments.order_id}
),
by_order AS (
  SELECT n.charge, n.payment, n.nth
  FROM by_name n
  JOIN rest c ON c.charge = n.charge
  JOIN payments q ON q.id_raw = n.payment AND {q.provider may be $2} AND q.status IN ('succeeded', 'refunded')
    AND q.amount = c.amount AND upper(q.currency) = c.currency
  WHERE (q.provider_ref IS NULL OR NOT EXISTS (
      SELECT 1 FROM ids i
      WHERE i.charge = c.charge AND i.names IS NOT DISTINCT FROM replace(substring(q.provider_ref FROM '^[a-z]+_'), 'py_', 'ch_')))
    AND NOT EXISTS (SELECT 1 FROM unstuck.settlement_row x WHERE x.ref = q.provider_ref AND x.kind IN ('charge', 'refund', 'chargeback'))
    AND NOT EXISTS (SELECT 1 FROM unstuck.settlement_alias a WHERE a.ref = q.provider_ref)
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_row x JOIN unstuck.settlement_report f ON f.load_id = x.load_id
      WHERE lower(btrim(x.order_id, '# ')) = lower(btrim(q.order_id, '# ')) AND x.kind = 'charge' AND x.load_id <> $1::bigint AND f.provider = $2::text
        AND (x.ref = c.ref OR x.movement = c.movement) IS NOT TRUE)
),
ours AS MATERIALIZED (
  SELECT t.charge, q.id, q.scope, q.key, q.order_id, q.provider_ref, q.amount, q.currency
  FROM (
    SELECT DISTINCT ON (m.charge) m.charge, m.payment, m.nth, row_number() OVER (PARTITION BY m.payment ORDER BY m.nth, m.charge) AS place
    FROM (SELECT b.charge, b.payment, b.nth FROM by_id b UNION ALL SELECT b.charge, b.payment, b.nth FROM by_order b) m
    JOIN payments q ON q.id_raw = m.payment AND q.status IN ('succeeded', 'refunded')
    ORDER BY m.charge, m.nth, q.created_at, q.id_raw
  ) t
  JOIN payments q ON q.id_raw = t.payment
  WHERE t.nth < 3 OR t.place = 1
),
-- Everything any report says of the charge, and of others of the same payment.
total AS (
  SELECT m.charge, sum(m.amount)::bigint AS amount, count(*) FILTER (WHERE m.amount > 0) AS times, bool_or(m.part IS NOT NULL) AS partly
  FROM (
    SELECT DISTINCT ON (l.charge, coalesce(x.movement, x.load_id::text || ':' || x.line::text)) l.charge, x.amount, x.part
    FROM (
      SELECT n.charge, x.load_id, x.line FROM (SELECT c.charge, c.ref FROM charges c UNION SELECT o.charge, o.provider_ref FROM ours o) n
      JOIN unstuck.settlement_row x ON x.ref = n.ref AND x.kind IN ('charge', 'refund', 'chargeback')
      UNION
      SELECT o.charge, a.load_id, a.line FROM ours o JOIN unstuck.settlement_alias a ON a.ref = o.provider_ref
    ) l
    JOIN unstuck.settlement_row x ON x.load_id = l.load_id AND x.line = l.line
    JOIN unstuck.settlement_report f ON f.load_id = x.load_id AND f.provider = $2::text
    WHERE x.kind = 'charge' OR x.part = 'undone'
    ORDER BY l.charge, coalesce(x.movement, x.load_id::text || ':' || x.line::text), x.load_id, x.line
  ) m
  GROUP BY m.charge
),
judged AS MATERIALIZED (
  SELECT c.charge, c.line, c.ref, c.order_id, c.at, c.currency, coalesce(t.amount, c.amount) AS amount, o.id AS payment, o.scope, o.key, o.order_id AS ours_order,
    o.amount AS ours, upper(o.currency) AS ours_currency, row_number() OVER (PARTITION BY coalesce(o.id, c.charge) ORDER BY c.at DESC, c.line DESC) AS place,
    CASE
      WHEN o.id IS NULL AND coalesce(t.amount, c.amount) <= 0 THEN NULL
      WHEN o.id IS NULL AND c.ref IS NULL THEN 'not compared'
      WHEN o.id IS NULL THEN 'orphan'
      WHEN upper(o.currency) <> c.currency THEN 'currency'
      WHEN t.amount > o.amount AND t.times > 1 THEN 'duplicate'
      WHEN t.amount > o.amount OR t.amount <= 0 OR (t.amount < o.amount AND NOT t.partly AND t.times = 1) THEN 'amount'
    END AS kind
  FROM charges c LEFT JOIN ours o ON o.charge = c.charge LEFT JOIN total t ON t.charge = c.charge
),
-- A charge without a succeeded payment may still have its id stored on another payment or on a
-- record.
left_its_ref AS (
  SELECT u.charge, min(u.scope) AS scope, min(u.key) AS key, min(u.order_id) AS order_id
  FROM (
    SELECT b.charge, q.scope, q.key, q.order_id FROM by_id b JOIN payments q ON q.id_raw = b.payment
    UNION
    SELECT i.charge, k.scope, k.key, k.order_id FROM ids i JOIN idempotency_keys k ON k.provider_ref_raw = {i.id as idempotency_keys.provider_ref} AND {k.provider may be $2}
  ) u
  GROUP BY u.charge
  -- If two rows store the id, the owner is ambiguous.
  HAVING count(DISTINCT (u.scope, u.key)) = 1
),
findings AS (
  SELECT j.kind, j.line, j.ref, coalesce(j.scope, w.scope) AS scope, coalesce(j.key, w.key) AS key, coalesce(j.ours_order, w.order_id, j.order_id) AS order_id,
    j.payment, j.ours, j.ours_currency, j.amount, j.currency, j.at
  FROM judged j
  LEFT JOIN left_its_ref w ON w.charge = j.charge AND j.payment IS NULL
  WHERE j.kind = 'not compared' OR (j.kind IS NOT NULL AND j.place = 1)
  UNION ALL
  SELECT 'missing', NULL, p.provider_ref, p.scope, p.key, p.order_id, p.id, p.amount, upper(p.currency), NULL, NULL, p.created_at
  FROM payments p
  WHERE {p.provider may be $2} AND p.is_succeeded
    AND p.created_at_raw BETWEEN {$3 as payments.created_at} AND {$4 as payments.created_at}
    AND NOT EXISTS (SELECT 1 FROM judged j WHERE j.payment = p.id)
    -- A line that could not be compared may be this payment.
    AND NOT EXISTS (SELECT 1 FROM judged j WHERE j.kind = 'not compared' AND j.amount = p.amount AND j.currency = upper(p.currency))
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_row x JOIN unstuck.settlement_report f ON f.load_id = x.load_id
      WHERE x.ref = p.provider_ref AND x.kind = 'charge' AND f.provider = $2::text)
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_alias a JOIN unstuck.settlement_report f ON f.load_id = a.load_id
      WHERE a.ref = p.provider_ref AND f.provider = $2::text)
    -- A report that uses other charge ids than our database is matched by the order.
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_row x JOIN unstuck.settlement_report f ON f.load_id = x.load_id
      WHERE lower(btrim(x.order_id, '# ')) = lower(btrim(p.order_id, '# ')) AND x.kind = 'charge' AND x.amount = p.amount AND f.provider = $2::text
        AND (x.ref IS NULL OR p.provider_ref IS NULL
          OR replace(substring(x.ref FROM '^[a-z]+_'), 'py_', 'ch_') <> replace(substring(p.provider_ref FROM '^[a-z]+_'), 'py_', 'ch_')))
  UNION ALL
  SELECT 'total', NULL, NULL, NULL, NULL, NULL, NULL, sum(o.amount)::bigint, o.currency, NULL, NULL, NULL
  FROM (SELECT DISTINCT u.id, upper(u.currency) AS currency, u.amount FROM ours u) o
  WHERE o.currency IS NOT NULL
  GROUP BY o.currency
)
SELECT NULL::bigint, $1::bigint, f.kind, f.line, f.ref, f.scope, f.key, f.order_id, f.payment, f.ours, f.ours_currency, f.amount, f.currency, f.at
FROM findings f
