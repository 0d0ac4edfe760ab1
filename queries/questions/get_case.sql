-- The rows of a support case: everything that our database holds about one record's order, by
-- source.
-- $1 text: scope; $2 text: key; $3 bigint: the row limit per source; $4 text: see its_order.sql.
-- source: request, record, payment, transition, webhook, settlement. data: one row in the fields of a case (`crates/triage/src/case.rs`);
-- payment: its `stored` is the row of purchases.sql, which the balance judges;
-- purchases: the document of purchases.sql, for the decisions and the rows of other scopes;
-- nearby: payments with the same customer and amount, for other purchases: paid within a day, or begun within minutes;
-- retention: how long keys are actually kept, from the latest config event ("keys are kept for 5
-- seconds"). The promised time may be longer.
-- A line of a loaded report counts unless the service has imported the same line.
-- NULL marks a source that exists, whether or not it has rows. Only `purchases` has the order's payments of other scopes.
-- The requests of other scopes are read if their response contained this scope's data.
-- roles: payments or idempotency_keys
WITH
{own_rows}
{its_order}
-- if distributed
near_payments_by_order AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.order_id_raw IN (SELECT {me.order_id as payments.order_id} FROM me)
),
-- end
wanted AS MATERIALIZED (
  SELECT p.id AS payment_id, NULL::text AS order_id, p.tenant, p.created_at AS since FROM own_payments p
  UNION ALL
  SELECT NULL, me.order_id, x.tenant, (SELECT k.created_at FROM own_key k) FROM me, own_tenant x
),
{purchases}
,
pays AS (
  SELECT p.* FROM stored_rows p WHERE p.scope = $1::text OR NOT p.has_record OR $1::text = 'payment'
),
its_code AS MATERIALIZED (
-- if orders.code
  SELECT min(o.code) AS code FROM orders o WHERE o.id_raw = {(SELECT me.order_id FROM me) as orders.id} AND {orders o in own tenant}
-- else
  SELECT NULL::text AS code
-- end
),
-- if payments.amount, payments.customer_id or payments.email or orders.email
buyer AS MATERIALIZED (
  SELECT p.id, p.order_id, nullif(p.customer_id, '0') AS customer_id, lower(p.email) AS email, p.amount, p.currency, p.created_at
  FROM payments p WHERE {payments p is $1, $2} ORDER BY p.created_at DESC, p.id_raw LIMIT 1
),
same_day AS NOT MATERIALIZED (
  SELECT p.* FROM payments p
  WHERE p.created_at_raw BETWEEN {(SELECT b.created_at - interval '24 hours' FROM buyer b) as payments.created_at}
      AND {(SELECT b.created_at + interval '24 hours' FROM buyer b) as payments.created_at}
    AND p.amount = (SELECT b.amount FROM buyer b) AND p.currency IS NOT DISTINCT FROM (SELECT b.currency FROM buyer b)
    AND (p.is_succeeded OR abs(extract(epoch FROM p.created_at - (SELECT b.created_at FROM buyer b))) <= 900)
    AND coalesce(p.order_id <> (SELECT b.order_id FROM buyer b), p.id <> (SELECT b.id FROM buyer b))
    AND (p.scope = $1::text OR NOT p.has_record OR $1::text = 'payment') AND {payments p ordered in own tenant}
),
  -- if orders.email
buyer_email AS MATERIALIZED (
  SELECT min(lower(o.email)) AS email FROM orders o WHERE o.id_raw = {(SELECT b.order_id FROM buyer b) as orders.id} AND {orders o in own tenant}
),
same_price AS MATERIALIZED (
  SELECT p.order_id FROM same_day p WHERE (SELECT coalesce(b.customer_id, b.email) FROM buyer b) IS NULL
),
buyer_orders AS MATERIALIZED (
  SELECT o.id FROM same_price p JOIN orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in own tenant}
  WHERE lower(o.email) = (SELECT nullif(e.email, '') FROM buyer_email e)
),
  -- end
-- A guest has no customer id, and is known by the e-mail address.
nearby AS MATERIALIZED (
  SELECT p.id, p.order_id, p.scope, p.key, p.status, p.amount, p.currency, p.provider, p.provider_ref, p.created_at, p.changed_at
  FROM (
    SELECT m.* FROM same_day m WHERE m.customer_id_raw = {(SELECT b.customer_id FROM buyer b) as payments.customer_id}
  -- if payments.email
    UNION ALL
    SELECT m.* FROM same_day m WHERE (SELECT b.customer_id FROM buyer b) IS NULL AND lower(m.email) = (SELECT nullif(b.email, '') FROM buyer b)
  -- end
  -- if orders.email
    UNION ALL
    SELECT m.* FROM same_day m WHERE m.order_id_raw IN (SELECT {o.id as payments.order_id} FROM buyer_orders o)
  -- end
  ) p
  ORDER BY abs(extract(epoch FROM p.created_at - (SELECT b.created_at FROM buyer b))), p.id
  LIMIT 5
),
nearby_codes AS MATERIALIZED (
  -- if orders.code
  SELECT o.id, o.code FROM nearby n JOIN orders o ON o.id_raw = {n.order_id as orders.id} AND {orders o in own tenant}
  -- else
  SELECT NULL::text AS id, NULL::text AS code
  -- end
),
-- end
keys AS (
  SELECT $2::text AS key
  UNION
  SELECT p.key FROM pays p
  UNION
  SELECT k.key FROM me JOIN idempotency_keys k ON k.order_id_raw = {me.order_id as idempotency_keys.order_id} AND k.scope = $1::text
),
records AS (
  SELECT k.* FROM keys JOIN idempotency_keys k ON {idempotency_keys k of $1, keys.key}
),
timed_out AS MATERIALIZED (
  SELECT c.key FROM keys JOIN provider_calls c ON {provider_calls c of $1, keys.key} WHERE c.is_timed_out
),
refs AS (
  SELECT p.provider, p.provider_ref AS ref FROM pays p WHERE p.provider_ref IS NOT NULL
  UNION
  SELECT k.provider, k.provider_ref FROM records k WHERE k.provider_ref IS NOT NULL
  UNION
  SELECT c.provider, c.provider_ref FROM keys JOIN provider_calls c ON {provider_calls c of $1, keys.key} WHERE c.provider_ref IS NOT NULL
-- if installed
  UNION
  -- Events and reports may name a charge by another id, which a lookup has provided.
  SELECT e.provider, other.ref #>> '{}' FROM unstuck.evidence e JOIN keys ON keys.key = e.key,
    LATERAL jsonb_array_elements(e.observed) AS hit(charge), LATERAL jsonb_array_elements(coalesce(hit.charge -> 'aliases', '[]'::jsonb)) AS other(ref)
  WHERE e.scope = $1::text
-- end
  UNION
  -- For a charge that is not in our database, the provider is used as the scope and the charge's id
  -- as the key.
  SELECT $1::text, $2::text
  WHERE NOT EXISTS (SELECT 1 FROM pays) AND NOT EXISTS (SELECT 1 FROM own_key)
-- if installed
),
-- The lines of loaded reports for these charges, under any of their ids, and for the order. A
-- charge that none of our rows stores counts as this order's, unless another scope has an order
-- with the same id or the charge belongs to somebody else.
order_names AS (
  SELECT lower(btrim(me.order_id, '# ')) AS name FROM me
  WHERE NOT EXISTS (SELECT 1 FROM near_payments_by_order q WHERE q.order_id_raw = {me.order_id as payments.order_id} AND q.has_record AND q.scope <> $1::text)
  UNION
  SELECT lower(btrim(c.code, '# ')) FROM its_code c
  UNION
  -- Some services send the payment's id where others send the order. A row number is as likely another order's.
  SELECT lower(btrim(p.id, '# ')) FROM pays p WHERE p.order_id IS NULL OR btrim(p.id, '0123456789') <> ''
  UNION
  SELECT lower(btrim(r.order_id, '# ')) FROM refs JOIN unstuck.settlement_row r ON r.ref = refs.ref AND r.kind IN ('charge', 'refund', 'chargeback')
  JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL
  WHERE NOT EXISTS (SELECT 1 FROM me WHERE me.order_id IS NOT NULL)
),
-- if distributed
reported AS MATERIALIZED (
  SELECT r.ref, r.load_id, r.line FROM order_names JOIN unstuck.settlement_row r ON lower(btrim(r.order_id, '# ')) = order_names.name
),
reported_refs AS MATERIALIZED (
  SELECT r.ref FROM reported r UNION SELECT a.ref FROM reported r JOIN unstuck.settlement_alias a ON a.load_id = r.load_id AND a.line = r.line
),
near_payments_by_ref AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.provider_ref_raw IN (SELECT {r.ref as payments.provider_ref} FROM reported_refs r)
),
near_idempotency_keys_by_ref AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE k.provider_ref_raw IN (SELECT {r.ref as idempotency_keys.provider_ref} FROM reported_refs r)
),
-- end
charges AS (
  SELECT refs.provider, refs.ref FROM refs
  UNION
  SELECT f.provider, r.ref
  FROM order_names
  JOIN unstuck.settlement_row r ON lower(btrim(r.order_id, '# ')) = order_names.name AND r.kind IN ('charge', 'refund', 'chargeback')
  JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL
  WHERE r.ref IS NOT NULL AND NOT EXISTS (SELECT 1 FROM near_payments_by_ref q WHERE q.provider_ref_raw = {r.ref as payments.provider_ref})
    AND NOT EXISTS (SELECT 1 FROM near_idempotency_keys_by_ref k WHERE k.provider_ref_raw = {r.ref as idempotency_keys.provider_ref})
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_alias a JOIN near_payments_by_ref q ON q.provider_ref_raw = {a.ref as payments.provider_ref} WHERE a.load_id = r.load_id AND a.line = r.line)
),
told AS (
  SELECT x.load_id, x.line, max(x.ref) AS ref
  FROM (
    SELECT r.load_id, r.line, c.ref FROM charges c JOIN unstuck.settlement_row r ON r.ref = c.ref AND r.kind IN ('charge', 'refund', 'chargeback')
    JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL AND {f.provider may be c.provider}
    UNION ALL
    SELECT a.load_id, a.line, c.ref FROM charges c JOIN unstuck.settlement_alias a ON a.ref = c.ref
    JOIN unstuck.settlement_report f ON f.load_id = a.load_id AND f.withdrawal IS NULL AND {f.provider may be c.provider}
    UNION ALL
    -- A line that does not name its charge does not count as a second charge.
    SELECT r.load_id, r.line, r.movement FROM order_names JOIN unstuck.settlement_row r ON lower(btrim(r.order_id, '# ')) = order_names.name
    WHERE r.kind IN ('charge', 'refund', 'chargeback') AND r.ref IS NULL AND NOT EXISTS (SELECT 1 FROM pays p WHERE p.provider_ref IS NOT NULL)
    UNION ALL
    SELECT r.load_id, r.line, r.movement FROM refs JOIN unstuck.settlement_row r ON r.movement = refs.ref WHERE r.ref IS NULL
  ) x
  GROUP BY x.load_id, x.line
),
-- A movement that is in two reports counts once, by its id. Without an id, two equal refunds count
-- twice within one report and once across two reports.
moved AS (
  SELECT d.provider, d.ref, d.own, d.kind, d.part, d.amount, d.currency, d.at, d.order_id, d.movement, d.load_id, d.line,
    row_number() OVER (PARTITION BY d.provider, d.ref, d.kind, abs(d.amount), d.currency ORDER BY d.at, d.load_id, d.line) AS nth
  FROM (
    SELECT DISTINCT ON (x.provider, x.ref, x.kind, x.same) x.provider, x.ref, x.own, x.kind, x.part, x.amount, x.currency, x.at, x.order_id, x.movement, x.load_id, x.line
    FROM (
      SELECT f.provider, t.ref, r.ref AS own, r.kind, r.part, r.amount, r.currency, r.at, r.order_id, r.movement, r.load_id, r.line,
        coalesce(r.movement, concat_ws(' ', abs(r.amount), r.currency,
          row_number() OVER (PARTITION BY r.load_id, r.ref, r.kind, abs(r.amount), r.currency ORDER BY r.at, r.line))) AS same
      FROM told t
      JOIN unstuck.settlement_row r ON r.load_id = t.load_id AND r.line = t.line
      JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL
      WHERE r.kind IN ('charge', 'refund', 'chargeback')
    ) x
    ORDER BY x.provider, x.ref, x.kind, x.same, x.at, x.load_id, x.line
  ) d
-- end
),
-- if distributed, installed
near_settlement_lines AS MATERIALIZED (
  SELECT s.* FROM settlement_lines s WHERE s.provider_ref_raw IN (SELECT {m.ref as settlement_lines.provider_ref} FROM moved m)
),
-- end
there AS (
  SELECT s.source, 0 AS nth, NULL::timestamptz AS at, NULL::text AS id, NULL::jsonb AS data
  FROM (
    VALUES (NULL::text, false)
-- if payments.record
    , ('payment', true)
-- else
  -- if payments
    -- Without a link, the payments of a record are known only through its order.
    , ('payment', NOT EXISTS (SELECT 1 FROM own_key) OR ({has payments.order_id} AND EXISTS (SELECT 1 FROM me WHERE me.order_id IS NOT NULL)))
  -- end
-- end
-- if idempotency_keys
    , ('record', $1::text <> 'payment')
-- end
-- if api_requests.record
    , ('request', $1::text <> 'payment')
-- end
-- if webhook_events, payments.provider_ref
    , ('webhook', true)
-- end
-- if transitions
    , ('transition', true)
-- end
-- if settlement_lines
    , ('settlement', true)
-- end
  ) AS s (source, is_there)
  WHERE s.is_there
),
seen AS (
  SELECT t.source, t.nth, t.at, t.id, t.data FROM there t
  UNION ALL
  SELECT 'purchases', 1, NULL, NULL, k.document FROM purchases k
  UNION ALL
  (SELECT 'payment', 1, p.created_at, p.id, jsonb_build_object('stored', p.document, 'orderless', p.order_id IS NULL, 'key', p.key,
-- if payments.record
      'scope', $1::text,
-- else
      'scope', p.scope,
-- end
      'customer', p.customer_id, 'status', p.status, 'provider', p.provider,
      'incomplete_amount', CASE WHEN p.amount IS NULL OR p.currency IS NULL THEN jsonb_build_object('minor', p.amount, 'currency', p.currency) END,
      'order_code', (SELECT c.code FROM its_code c),
-- if orders.paid
      'order_state', (SELECT min(s.order_state) FROM order_states s WHERE s.id = p.id),
      'order_status', (SELECT nullif(min(s.order_status), '') FROM order_states s WHERE s.id = p.id),
-- end
      'timed_out', (lower(p.failure_reason) LIKE '%time%out%' OR p.key IN (SELECT t.key FROM timed_out t)) IS TRUE)
   FROM pays p ORDER BY p.created_at DESC, p.id LIMIT $3::bigint)
-- if payments.amount, payments.customer_id or payments.email or orders.email
  UNION ALL
  SELECT 'nearby', 1, n.created_at, n.id, jsonb_build_object('id', n.id, 'order', n.order_id, 'scope', n.scope, 'key', n.key,
    'order_code', (SELECT min(c.code) FROM nearby_codes c WHERE c.id = n.order_id), 'status', n.status, 'amount', n.amount,
    'currency', n.currency, 'provider', n.provider, 'provider_ref', n.provider_ref, 'created_at', n.created_at, 'updated_at', n.changed_at)
  FROM nearby n
-- end
  UNION ALL
  (SELECT 'webhook', 1, min(w.received_at), w.event_id, jsonb_build_object('event', w.event_id, 'type', w.type, 'ref', w.provider_ref,
      'at', min(w.received_at), 'applied_at', min(w.applied_at), 'times_applied', count(w.applied_at),
      'amount', w.captured_minor, 'currency', w.currency)
   FROM webhook_events w
   WHERE w.is_verified AND EXISTS (SELECT 1 FROM refs WHERE w.provider_ref_raw = {refs.ref as webhook_events.provider_ref} AND {refs.provider may be w.provider})
   GROUP BY w.event_id, w.provider, w.provider_ref, w.type, w.captured_minor, w.currency, CASE WHEN w.event_id IS NULL THEN w.id END
   ORDER BY min(w.received_at) DESC, w.event_id LIMIT $3::bigint)
-- if api_requests.record
  UNION ALL
  (SELECT 'request', 1, r.at, r.id::text, jsonb_build_object('at', r.at, 'scope', coalesce(r.scope, $1::text), 'key', r.key, 'method', r.method, 'path', r.route,
      'order', r.order_id, 'amount', r.amount, 'currency', r.currency, 'fingerprint', r.fingerprint, 'status', r.status, 'replayed', r.is_replayed,
      'answered_scope', r.answered_scope, 'answered_payment', r.answered_payment)
   FROM (
     SELECT r.* FROM keys JOIN api_requests r ON {api_requests r of $1, keys.key}
  -- if api_requests.answered_scope
     UNION ALL
     SELECT r.* FROM keys JOIN api_requests r ON r.key_raw = {keys.key as api_requests.key} WHERE r.scope <> $1::text AND r.answered_scope = $1::text
  -- end
   ) r
   ORDER BY r.at DESC, r.id DESC LIMIT $3::bigint)
-- end
  UNION ALL
  (SELECT 'record', 1, k.created_at, k.key, jsonb_build_object('scope', k.scope, 'key', k.key, 'order', k.order_id, 'fingerprint', k.fingerprint,
      'status', CASE WHEN k.is_open THEN 'processing' WHEN k.is_done THEN 'done' ELSE k.status END,
      'recovery_point', k.recovery_point, 'locked_until', k.lease_until, 'attempt', k.attempt, 'response_code', k.response_code,
      'provider_ref', k.provider_ref, 'created_at', k.created_at)
   FROM records k
   ORDER BY k.created_at DESC, k.key LIMIT $3::bigint)
  UNION ALL
  (SELECT 'transition', 1, t.at, t.id, jsonb_build_object('payment', t.payment_id, 'from', t.from_status, 'to', t.to_status, 'at', t.at,
      'by', t.actor, 'reason', left(t.reason, 200))
   FROM pays p JOIN transitions t ON t.payment_id_raw = {p.id as transitions.payment_id} AND {transitions t in p.tenant}
   ORDER BY t.at DESC, t.id_raw DESC LIMIT $3::bigint)
  UNION ALL
  (SELECT 'settlement', 1, s.at, s.id, jsonb_build_object('provider', s.provider, 'ref', s.provider_ref, 'type', s.type,
      'amount', s.amount, 'currency', s.currency, 'at', s.at)
   FROM settlement_lines s
   WHERE EXISTS (SELECT 1 FROM refs WHERE s.provider_ref_raw = {refs.ref as settlement_lines.provider_ref} AND {refs.provider may be s.provider})
   ORDER BY s.at DESC, s.id_raw DESC LIMIT $3::bigint)
  -- if installed
  UNION ALL
  (SELECT 'settlement', 2, m.at, m.load_id::text || ':' || m.line::text, jsonb_build_object('provider', m.provider, 'ref', m.ref, 'type', m.kind, 'part', m.part,
      'amount', m.amount, 'currency', m.currency, 'at', m.at, 'order', m.order_id, 'movement', m.movement, 'aliases', (
        SELECT coalesce(jsonb_agg(i.ref), '[]'::jsonb)
        FROM (SELECT a.ref FROM unstuck.settlement_alias a WHERE a.load_id = m.load_id AND a.line = m.line UNION SELECT m.own) i
        WHERE i.ref <> m.ref))
   FROM moved m
   WHERE m.nth > (SELECT count(*) FROM near_settlement_lines s
     WHERE s.provider_ref_raw = {m.ref as settlement_lines.provider_ref} AND {s.provider may be m.provider}
       AND s.type = m.kind AND abs(s.amount) = abs(m.amount) AND s.currency = m.currency)
   ORDER BY m.at DESC, m.load_id, m.line LIMIT $3::bigint)
  -- end
  UNION ALL
  (SELECT 'retention', 1, e.at, e.id, jsonb_build_object('s', substring(e.what, '^keys are kept for ([0-9]{1,9}) seconds')::bigint)
   FROM service_events e WHERE e.kind = 'config' AND e.what LIKE 'keys are kept for %'
   ORDER BY e.at DESC, e.id_raw DESC LIMIT 1)
)
SELECT s.source, s.data
FROM seen s
ORDER BY s.source, s.nth, s.at, s.id
LIMIT 10 * $3::bigint
