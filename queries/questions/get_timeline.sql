-- The timeline of one record. It includes its order's requests without a key, the order's other
-- keys and payments, their events, and the checkout.
-- $1 text: scope; $2 text: key; $3 bigint: the row limit (the latest are kept); $4 text: see its_order.sql.
-- amount (minor units) and currency are set on lines about money.
-- Lanes: client, api, record, provider, webhook, settlement, operator. ref is the key, payment or provider id that a line is about.
-- lane, what and detail are only shown. event has the facts that the program reads, as a `TimelineEvent`, or is NULL.
WITH
{own_rows}
{its_order}
keys AS (
  SELECT $1::text AS scope, $2::text AS key
  UNION
  SELECT p.scope, p.key FROM of_order p
),
records AS (
  SELECT k.* FROM keys JOIN idempotency_keys k ON {idempotency_keys k of keys.scope, keys.key} AND {idempotency_keys k ordered in own shard}
),
calls AS (
  SELECT c.*, row_number() OVER (ORDER BY c.id_raw) AS place FROM keys JOIN provider_calls c ON {provider_calls c of keys.scope, keys.key}
),
refs AS (
  SELECT p.provider, p.provider_ref AS ref FROM of_order p WHERE p.provider_ref IS NOT NULL
  UNION
  SELECT k.provider, k.provider_ref FROM records k WHERE k.provider_ref IS NOT NULL
  UNION
  SELECT c.provider, c.provider_ref FROM calls c WHERE c.provider_ref IS NOT NULL
-- if installed
),
-- The lines of loaded reports for these charges, under any of their ids. A movement that is in two
-- reports counts once.
loaded AS (
  SELECT r.at, r.kind, f.provider, f.name, refs.ref, r.amount, r.currency, r.movement, r.line
  FROM refs JOIN unstuck.settlement_row r ON r.ref = refs.ref JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL AND {f.provider may be refs.provider}
  WHERE r.kind IN ('charge', 'refund', 'chargeback') AND r.at IS NOT NULL
  UNION
  SELECT r.at, r.kind, f.provider, f.name, refs.ref, r.amount, r.currency, r.movement, r.line
  FROM refs JOIN unstuck.settlement_alias a ON a.ref = refs.ref JOIN unstuck.settlement_row r ON r.load_id = a.load_id AND r.line = a.line
  JOIN unstuck.settlement_report f ON f.load_id = r.load_id AND f.withdrawal IS NULL AND {f.provider may be refs.provider}
  WHERE r.kind IN ('charge', 'refund', 'chargeback') AND r.at IS NOT NULL
-- end
),
-- if distributed
near_settlement_lines AS MATERIALIZED (
  SELECT s.* FROM settlement_lines s WHERE s.provider_ref_raw IN (SELECT {refs.ref as settlement_lines.provider_ref} FROM refs)
),
near_webhook_events AS MATERIALIZED (
  SELECT w.* FROM webhook_events w WHERE w.provider_ref_raw IN (SELECT {refs.ref as webhook_events.provider_ref} FROM refs)
),
near_outbox AS MATERIALIZED (
  SELECT o.* FROM outbox o WHERE o.payment_id_raw IN (SELECT {p.id as outbox.payment_id} FROM of_order p) AND {outbox o ordered in own shard}
),
near_api_requests AS MATERIALIZED (
  SELECT r.* FROM me JOIN api_requests r ON r.key_raw IS NULL AND r.order_id_raw = {me.order_id as api_requests.order_id}
),
-- end
seen AS (
  SELECT p.created_at AS at, 'record' AS lane, 'payment created' AS what, NULL::text AS detail, p.id AS ref, p.amount, p.currency, 3 AS nth, 0::bigint AS id,
    NULL::jsonb AS event
  FROM of_order p
-- if webhook_events
  UNION ALL
  SELECT e.at, 'webhook',
    coalesce(w.type, 'event') || e.what, concat_ws(', ', w.provider, 'event ' || w.event_id,
    CASE WHEN w.is_verified IS NOT TRUE THEN 'signature not valid' END), w.provider_ref, NULL, NULL, 9, row_number() OVER (ORDER BY w.id_raw, e.what DESC),
    jsonb_build_object('kind', 'webhook', 'name', w.type, 'is_verified', w.is_verified IS TRUE)
  FROM near_webhook_events w
  JOIN refs ON w.provider_ref_raw = {refs.ref as webhook_events.provider_ref} AND {refs.provider may be w.provider}
  CROSS JOIN LATERAL (VALUES (w.received_at, ' received'), (w.applied_at, ' applied')) AS e (at, what)
-- end
-- if api_requests.record
  UNION ALL
  SELECT r.at - interval '1 millisecond' * coalesce(r.duration_ms, 0), 'client', concat_ws(' ', 'sent', r.method, r.route),
    'fingerprint ' || left(r.fingerprint, 12), r.key, r.amount, r.currency, 1, r.id::bigint,
    jsonb_build_object('kind', 'request', 'target', concat_ws(' ', r.method, r.route), 'pod', r.pod)
  FROM keys JOIN api_requests r ON {api_requests r of keys.scope, keys.key}
  UNION ALL
  SELECT r.at, 'api', concat_ws(' ', 'answered', r.status::text, CASE WHEN r.is_replayed THEN '(replayed)' END),
    concat_ws(', ', r.pod, r.duration_ms::text || ' ms', 'of another scope: ' || nullif(r.answered_scope, r.scope)),
    coalesce(r.answered_payment, r.key), NULL, NULL, 7, r.id::bigint,
    jsonb_build_object('kind', 'response', 'status', r.status::bigint, 'is_replayed', r.is_replayed IS TRUE, 'pod', r.pod)
  FROM keys JOIN api_requests r ON {api_requests r of keys.scope, keys.key}
  -- if api_requests.order_id
  UNION ALL
  SELECT e.at, e.lane, e.what, e.detail, r.order_id, e.amount, e.currency, e.nth, r.id::bigint, e.event
  FROM me
  JOIN near_api_requests r ON r.key_raw IS NULL AND coalesce(r.scope, $1::text) = $1::text AND r.order_id_raw = {me.order_id as api_requests.order_id}
  CROSS JOIN LATERAL (
    VALUES (r.at - interval '1 millisecond' * coalesce(r.duration_ms, 0), 'client', concat_ws(' ', 'sent', r.method, r.route), 'without a key',
        r.amount, r.currency, 1, jsonb_build_object('kind', 'request', 'target', concat_ws(' ', r.method, r.route), 'pod', r.pod)),
      (r.at, 'api', concat_ws(' ', 'answered', r.status::text), concat_ws(', ', r.pod, r.duration_ms::text || ' ms'), NULL, NULL, 7,
        jsonb_build_object('kind', 'response', 'status', r.status::bigint, 'is_replayed', false, 'pod', r.pod))
  ) AS e (at, lane, what, detail, amount, currency, nth, event)
  -- end
-- end
-- if idempotency_keys
  UNION ALL
  SELECT e.at, 'record', e.what, e.detail, k.key, NULL, NULL, e.nth, 0, e.event
  FROM records k
  CROSS JOIN LATERAL (
    VALUES (k.created_at, 'record created', 'recovery point now ' || k.recovery_point, 2, NULL::jsonb),
      (CASE WHEN k.locked_at > k.created_at THEN k.locked_at END, 'record locked', NULL, 3, NULL),
      (CASE WHEN k.is_open AND k.lease_until < now() THEN k.lease_until END, 'lease ended, still processing', 'held by ' || k.lease_holder, 8,
        jsonb_build_object('kind', 'lease_expired')),
      (CASE WHEN k.is_done THEN k.updated_at END, 'record done', concat_ws(', ', 'stored response ' || k.response_code::text,
        CASE WHEN strpos(k.response_body, '"stored_by_reference"') > 0 THEN 'too large, stored by reference' END), 6, NULL)
  ) AS e (at, what, detail, nth, event)
-- end
-- if attempts.record
  UNION ALL
  SELECT a.started_at, 'record', concat('lease taken', ', attempt ' || a.attempt::text),
    concat_ws(', ', 'by ' || a.worker, 'for ' || round(extract(epoch FROM a.lease_until - a.started_at))::text || ' s', a.outcome), a.key, NULL, NULL, 3,
    row_number() OVER (ORDER BY a.id_raw), jsonb_build_object('kind', 'lease_taken', 'attempt', a.attempt, 'worker', a.worker)
  FROM keys JOIN attempts a ON {attempts a of keys.scope, keys.key}
-- end
  UNION ALL
-- if transitions
  SELECT t.at, 'record', concat_ws(' ', 'payment', t.from_status, 'to', t.to_status), concat_ws(', ', 'by ' || t.actor, t.reason), t.payment_id, NULL, NULL, 5,
    row_number() OVER (ORDER BY t.id_raw), jsonb_build_object('kind', 'change', 'to', t.to_status, 'by', t.actor)
  FROM of_order p JOIN transitions t ON t.payment_id_raw = {p.id as transitions.payment_id} AND {transitions t in p.tenant}
  WHERE t.from_status IS NOT NULL
-- else
  SELECT p.changed_at, 'record', 'payment ' || p.status, 'status ' || p.status_word, p.id, p.amount, p.currency, 5, 0,
    jsonb_build_object('kind', 'change', 'to', p.status)
  FROM of_order p
  WHERE p.changed_at > p.created_at
-- end
-- if provider_calls.record
  UNION ALL
  SELECT c.at, 'provider', coalesce(c.purpose, 'call') || ' sent', concat_ws(', ', c.provider,
  -- if provider_calls.provider_key
    coalesce('key ' || c.provider_key, 'without a key'),
  -- end
    'timeout ' || c.timeout_ms::text || ' ms', c.pod), c.payment_id, NULL, NULL, 4, c.place,
    jsonb_build_object('kind', 'call_sent', 'purpose', coalesce(c.purpose, 'call'), 'key', c.provider_key, 'pod', c.pod)
  FROM calls c
  UNION ALL
  SELECT c.finished_at, 'provider', concat_ws(' ', coalesce(c.purpose, 'call'), c.status), concat_ws(', ', c.provider, c.http_status::text), c.provider_ref,
    NULL, NULL, 4, c.place, jsonb_build_object('kind', 'call_ended', 'status', c.status, 'pod', c.pod)
  FROM calls c
-- end
-- if outbox.payment_id, outbox.type
  UNION ALL
  SELECT e.at, 'record', 'event ' || o.type || e.what, e.detail, o.payment_id, NULL, NULL, e.nth, row_number() OVER (ORDER BY o.id_raw),
    jsonb_build_object('kind', 'outbox', 'name', o.type)
  FROM of_order p
  JOIN near_outbox o ON o.payment_id_raw = {p.id as outbox.payment_id} AND {outbox o in p.tenant} AND p.scope = $1::text
  CROSS JOIN LATERAL (
    VALUES (o.created_at, ' written', 'to be published', 6),
      (o.published_at, ' published', round(extract(epoch FROM o.published_at - o.created_at))::text || ' s after it was written', 9)
  ) AS e (at, what, detail, nth)
-- end
-- if refunds
  UNION ALL
  SELECT r.created_at, 'record', concat_ws(' ', 'refund', r.id, r.status), 'provider id ' || r.provider_ref, r.payment_id,
    {refund of r.amount_raw in coalesce(r.currency, p.currency)},
    coalesce(r.currency, p.currency), 7, row_number() OVER (ORDER BY r.id_raw), jsonb_build_object('kind', 'change', 'to', r.status)
  FROM of_order p JOIN refunds r ON r.payment_id_raw = {p.id as refunds.payment_id} AND {refunds r in p.tenant}
-- end
-- if saga_steps.order_id
  UNION ALL
  SELECT s.updated_at, 'record', concat_ws(' ', 'checkout step', s.position::text, s.step, s.status), concat_ws(', ',
    CASE WHEN s.is_pivot THEN 'this step is never rolled back' END, 'checkout ' || s.saga_id), s.order_id, NULL, NULL, 7, s.position::bigint,
    jsonb_build_object('kind', 'change', 'to', s.status)
  FROM me JOIN saga_steps s ON s.order_id_raw = {me.order_id as saga_steps.order_id}
  -- A checkout has no scope, so its owner is not known if another tenant has an order with the same
  -- id.
  WHERE NOT EXISTS (SELECT 1 FROM of_order o WHERE o.has_record AND o.scope <> $1::text)
-- end
-- if settlement_lines
  UNION ALL
  SELECT s.at, 'settlement', s.type || ' settled', concat_ws(', ', s.provider, 'report ' || s.report), s.provider_ref, s.amount, s.currency, 10,
    row_number() OVER (ORDER BY s.id_raw), jsonb_build_object('kind', 'settled', 'movement', s.type)
  FROM refs JOIN settlement_lines s ON s.provider_ref_raw = {refs.ref as settlement_lines.provider_ref} AND {refs.provider may be s.provider}
-- end
-- if installed
  UNION ALL
  SELECT m.at, 'settlement', m.kind || ' settled', concat_ws(', ', m.provider, 'report ' || min(m.name)), m.ref, m.amount, m.currency, 10, min(m.line),
    jsonb_build_object('kind', 'settled', 'movement', m.kind)
  FROM loaded m
  WHERE NOT EXISTS (SELECT 1 FROM near_settlement_lines s
    WHERE s.provider_ref_raw = {m.ref as settlement_lines.provider_ref} AND {s.provider may be m.provider} AND s.type = m.kind
      AND abs(s.amount) = abs(m.amount) AND s.currency = m.currency)
  GROUP BY m.at, m.kind, m.provider, m.ref, m.amount, m.currency, m.movement
-- end
-- if installed
  UNION ALL
  SELECT l.at, 'operator', concat_ws(' ', l.action, l.entry, l.result),
    concat_ws(', ', 'by ' || nullif(left(l.operator, 500), ''), nullif(left(l.reason, 4000), ''), nullif(left(l.ticket, 500), ''),
      nullif(left(l.detail, 4000), '')), l.key, NULL, NULL, 11, l.id,
    jsonb_build_object('kind', 'logged', 'action', l.action, 'entry', l.entry, 'result', l.result, 'operator', nullif(left(l.operator, 500), ''),
      'note', nullif(concat_ws(', ', nullif(left(l.reason, 4000), ''), nullif(left(l.ticket, 500), ''), nullif(left(l.detail, 4000), '')), ''))
  FROM unstuck.action_log l JOIN keys ON keys.scope = l.scope AND keys.key = l.key
-- end
),
latest AS (
  SELECT s.at, s.lane, s.what, s.detail, s.ref, s.amount, s.currency, s.nth, s.id, s.event
  FROM seen s
  WHERE s.at IS NOT NULL
  ORDER BY s.at DESC, s.nth DESC, s.id DESC
  LIMIT $3::bigint
)
SELECT l.at, l.lane, l.what, nullif(l.detail, '') AS detail, l.ref, l.amount, l.currency, l.event
FROM latest l
ORDER BY l.at, l.nth, l.id, l.lane, l.ref
LIMIT $3::bigint
