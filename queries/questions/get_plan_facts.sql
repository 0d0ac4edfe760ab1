-- What a plan says about each of several operations besides its step. The keys of `facts` are those of `PlanFacts` in
-- crates/payments/src/record/plan_facts.rs.
-- $1 text[]: scopes; $2 text[]: keys.
-- Few shops have an index on the customer, so the later payments are read once for all the operations.
WITH operations AS MATERIALIZED (
  SELECT i.scope, ($2::text[])[i.place] AS key FROM unnest($1::text[]) WITH ORDINALITY AS i (scope, place)
),
-- if distributed
{near_rows}
,
-- end
own AS MATERIALIZED (
  SELECT i.scope, i.key, p.id, p.order_tenant, p.order_id, p.amount, p.currency, p.created_at, p.status_word, p.is_unfinished, p.provider_ref,
    p.customer_id, p.email
  FROM operations i
  CROSS JOIN LATERAL (SELECT p.* FROM near_payments p WHERE {payments p is i.scope, i.key} OFFSET 0) p
),
-- if payments.customer_id or payments.email or orders.customer_id or orders.email
days AS MATERIALIZED (
  SELECT min(c.created_at) AS since, max(c.created_at) + interval '1 day' AS until
  FROM own c WHERE c.is_unfinished GROUP BY date_trunc('day', c.created_at)
),
later AS MATERIALIZED (
  -- if distributed
  SELECT p.id, p.order_tenant, p.order_id, p.amount, p.currency, p.created_at, p.status, p.customer_id, p.email FROM payments p
  WHERE p.created_at_raw >= {(SELECT min(d.since) FROM days d) as payments.created_at}
    AND p.created_at_raw <= {(SELECT max(d.until) FROM days d) as payments.created_at}
  LIMIT 20000
  -- else
  SELECT p.* FROM days d
  CROSS JOIN LATERAL (
    SELECT p.id, p.order_tenant, p.order_id, p.amount, p.currency, p.created_at, p.status, p.customer_id, p.email FROM {payments: later} p
    WHERE p.created_at_raw >= {d.since as payments.created_at} AND p.created_at_raw <= {d.until as payments.created_at}
    LIMIT 20000
  ) p
  -- end
),
alike AS MATERIALIZED (
  SELECT c.id, c.order_tenant, c.order_id, c.amount, c.currency, c.created_at, c.customer_id, c.email FROM own c WHERE c.is_unfinished
  UNION
  SELECT p.id, p.order_tenant, p.order_id, p.amount, p.currency, p.created_at, p.customer_id, p.email FROM later p
  WHERE p.status NOT IN ('failed', 'refunded') AND p.amount = ANY (ARRAY(SELECT c.amount FROM own c WHERE c.is_unfinished))
),
  -- if distributed
near_orders AS MATERIALIZED (
  SELECT o.* FROM orders o WHERE o.id_raw IN (SELECT {a.order_id as orders.id} FROM alike a)
),
  -- end
-- Sorting takes the place of a join, which would compare every pair in a shop with one price.
in_turn AS (
  SELECT a.id, a.order_tenant, a.order_id, a.created_at,
    lead(a.id) OVER w AS next_id, lead(a.order_id) OVER w AS next_order, lead(a.created_at) OVER w AS next_at
  FROM alike a
  CROSS JOIN LATERAL (VALUES
    ('customer ' || nullif(coalesce(nullif(a.customer_id, '')
  -- if orders.customer_id
      , (SELECT o.customer_id FROM near_orders o WHERE o.id_raw = {a.order_id as orders.id} AND {orders o in a.order_tenant} LIMIT 1)
  -- end
    ), '0')),
    (nullif(lower(coalesce(nullif(a.email, '')
  -- if orders.email
      , (SELECT o.email FROM near_orders o WHERE o.id_raw = {a.order_id as orders.id} AND {orders o in a.order_tenant} LIMIT 1)
  -- end
    )), ''))
  ) AS payer (name)
  WHERE payer.name IS NOT NULL
  WINDOW w AS (PARTITION BY a.order_tenant, payer.name, a.amount, a.currency ORDER BY a.created_at, a.id)
),
-- The period is shorter than a day, so that a daily renewal is no repeated order.
repeated AS MATERIALIZED (
  SELECT t.id, t.order_tenant, t.order_id, t.next_id FROM in_turn t
  WHERE (t.next_order = t.order_id) IS NOT TRUE AND t.next_at > t.created_at AND t.next_at < t.created_at + interval '20 hours'
),
-- else
repeated AS (
  SELECT NULL::text AS id, NULL::text AS order_tenant, NULL::text AS order_id, NULL::text AS next_id WHERE false
),
-- end
-- A guarded handler skips a payment that is already finished, so its inbox is not read.
inbox AS MATERIALIZED (
  SELECT w.event_id, w.provider_ref, w.received_at FROM webhook_events w
  WHERE {worker life} > 0 AND w.applied_at_raw IS NULL AND w.is_verified AND w.provider_ref IS NOT NULL
  ORDER BY w.received_at_raw DESC
  LIMIT 20000
)
SELECT i.scope, i.key, jsonb_strip_nulls(jsonb_build_object(
  'record_status', k.status,
-- if installed
  'absence_gap', (SELECT v.absence_gap_s FROM unstuck.limits v),
-- end
-- if installed, fenced
  'fence_disproved_by', (
    SELECT min(l.evidence_id) FROM unstuck.action_log l
    WHERE l.action = 'lookup' AND l.result = 'found' AND l.data ? 'charged_unsent'
      AND NOT EXISTS (SELECT 1 FROM unstuck.evidence_dispute d WHERE d.evidence_id = l.evidence_id)),
-- end
  'payment_statuses', (SELECT jsonb_object_agg(c.id, c.status_word) FROM own c WHERE c.scope = i.scope AND c.key = i.key AND c.id IS NOT NULL),
  'repeated_by', (
    SELECT min(r.next_id) FROM own c JOIN repeated r ON r.id = c.id OR (r.order_id = c.order_id AND {has payments.once})
    WHERE c.scope = i.scope AND c.key = i.key AND c.is_unfinished AND r.next_id <> c.id AND (r.order_tenant = c.order_tenant) IS NOT FALSE),
  'unapplied_webhooks', (
    SELECT jsonb_agg(jsonb_build_object('event', w.event_id, 'charge', w.provider_ref))
    FROM (
      SELECT w.event_id, w.provider_ref FROM inbox w
      WHERE w.provider_ref = began.provider_ref OR w.received_at >= began.at
      ORDER BY (w.provider_ref = began.provider_ref) IS NOT TRUE, w.received_at, w.event_id
      LIMIT 20
    ) w)
)) AS facts
FROM operations i
LEFT JOIN LATERAL (SELECT k.* FROM near_idempotency_keys k WHERE {idempotency_keys k of i.scope, i.key} LIMIT 1) k ON true
CROSS JOIN LATERAL (
  SELECT least(min(c.created_at), k.created_at) AS at, coalesce(min(c.provider_ref), k.provider_ref) AS provider_ref
  FROM own c WHERE c.scope = i.scope AND c.key = i.key
) began
LIMIT 1000
