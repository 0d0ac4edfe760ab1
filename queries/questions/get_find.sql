-- Finds the records that an id belongs to. The id must match exactly.
-- $1 text: an order, payment, key, provider id or customer; $2 bigint: the row limit.
-- $3 text, instead of $1: an e-mail address, the last four digits of a card (a numeric column
-- drops leading zeros), or an id with letters, which may match the newest payments in any case.
-- A payment whose record is missing is still found, because its scope and key are known. A charge
-- that is only in a settlement report is found by any of its ids or by its order. If our database
-- knows its owner, it is listed under that record. Otherwise the provider is used as the scope and
-- the charge's id as the key.
WITH paid AS (
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'order' AS why, 1 AS nth FROM payments p
  WHERE p.order_id_raw = {$1 as payments.order_id}
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'payment' AS why, 2 AS nth FROM payments p
  WHERE p.id_raw = {$1 as payments.id}
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
  UNION ALL
  -- Neither column may have an index, so one scan serves both.
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency,
    CASE WHEN p.idempotency_key_raw = {$1 as payments.idempotency_key} THEN 'key' ELSE 'provider ref' END AS why,
    CASE WHEN p.idempotency_key_raw = {$1 as payments.idempotency_key} THEN 3 ELSE 4 END AS nth
  FROM payments p
  WHERE p.idempotency_key_raw = {$1 as payments.idempotency_key} OR p.provider_ref_raw = {$1 as payments.provider_ref}
  ORDER BY nth, p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'customer' AS why, 6 AS nth FROM payments p
  WHERE p.customer_id_raw = {$1 as payments.customer_id}
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'e-mail' AS why, 7 AS nth FROM payments p
  WHERE strpos($3::text, '@') > 0 AND lower(p.email) = lower($3::text)
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'last four digits' AS why, 8 AS nth FROM payments p
  WHERE $3::text ~ '^[0-9]+$' AND p.card_last4 IN ($3::text, ltrim($3::text, '0'))
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'id in another letter case' AS why, 9 AS nth
  FROM (
    SELECT q.scope, q.key, q.tenant, q.order_id, q.id, q.created_at, q.amount, q.currency, q.provider_ref FROM payments q
    WHERE $3::text !~ '@|^[0-9]+$'
    ORDER BY q.created_at_raw DESC LIMIT 20000
  ) p
  WHERE lower($3::text) IN (lower(p.order_id), lower(p.id), lower(p.key), lower(p.provider_ref))
  ORDER BY p.created_at DESC, p.id LIMIT $2::bigint)
-- if payments.reference
  UNION ALL
  -- The name under which the provider knows a payment is often the one that its customer knows.
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'order' AS why, 1 AS nth FROM payments p
  WHERE p.reference_raw = {$1 as payments.reference} AND p.order_id IS DISTINCT FROM $1::text
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
-- end
-- if orders.code
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'order' AS why, 1 AS nth FROM payments p
  WHERE (p.order_id_raw, coalesce(p.order_tenant, '')) IN (
    SELECT {o.id as payments.order_id}, coalesce(o.tenant, '') FROM orders o WHERE o.code_raw = {$1 as orders.code} AND o.id <> $1::text)
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
-- end
-- if orders.other_id
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'order' AS why, 1 AS nth FROM payments p
  WHERE (p.order_id_raw, coalesce(p.order_tenant, '')) IN (
    SELECT {o.id as payments.order_id}, coalesce(o.tenant, '') FROM orders o WHERE o.other_id_raw = {$1 as orders.other_id} AND o.id <> $1::text)
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
-- end
-- if orders.cart_id
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'order' AS why, 1 AS nth FROM payments p
  WHERE (p.order_id_raw, coalesce(p.order_tenant, '')) IN (
    SELECT {o.id as payments.order_id}, coalesce(o.tenant, '') FROM orders o WHERE o.cart_id_raw = {$1 as orders.cart_id} AND o.id <> $1::text)
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
-- end
-- if orders.email
  UNION ALL
  (SELECT p.scope, p.key, p.tenant, p.order_id, p.id, p.created_at, p.amount, p.currency, 'e-mail' AS why, 7 AS nth FROM payments p
  WHERE strpos($3::text, '@') > 0 AND (p.order_id_raw, coalesce(p.order_tenant, '')) IN (
    SELECT {o.id as payments.order_id}, coalesce(o.tenant, '') FROM orders o WHERE lower(o.email) = lower($3::text))
  ORDER BY p.created_at_raw DESC, p.id_raw LIMIT $2::bigint)
-- end
),
-- Records and calls that carry the id.
keyed AS MATERIALIZED (
  SELECT k.scope, k.key, k.order_id, k.payment_id, k.created_at, k.amount, k.currency,
    CASE WHEN k.key_raw = {$1 as idempotency_keys.key} THEN 'key' ELSE 'provider ref' END AS why,
    CASE WHEN k.key_raw = {$1 as idempotency_keys.key} THEN 3 ELSE 5 END AS nth
  FROM idempotency_keys k WHERE k.key_raw = {$1 as idempotency_keys.key} OR k.provider_ref_raw = {$1 as idempotency_keys.provider_ref}
-- if provider_calls.record
  UNION ALL
  SELECT c.scope, c.key, NULL, NULL, c.at, NULL, NULL, 'provider ref of a call', 5
  FROM provider_calls c WHERE c.provider_ref_raw = {$1 as provider_calls.provider_ref}
-- end
  UNION ALL
  SELECT k.scope, k.key, k.order_id, k.payment_id, k.created_at, k.amount, k.currency, 'order', 7
  FROM idempotency_keys k WHERE k.order_id_raw = {$1 as idempotency_keys.order_id}
),
-- if distributed
near_payments AS MATERIALIZED (
  -- if payments.record
  SELECT p.* FROM (SELECT DISTINCT d.scope, d.key FROM keyed d) k JOIN payments p ON {payments p of k.scope, k.key}
  -- else
  SELECT p.* FROM payments p WHERE p.id_raw IN (SELECT {k.payment_id as payments.id} FROM keyed k)
  -- end
),
-- end
-- if payments.tenant
listed_ids AS (
  SELECT p.key AS id FROM paid p WHERE p.scope = 'payment'
),
{shared_payment_ids}
,
-- end
hits AS (
  SELECT p.scope,
  {operation_key}
    AS key, p.order_id, p.id AS payment_id, p.why, p.nth, p.created_at, p.amount, p.currency FROM paid p
  UNION ALL
  SELECT coalesce(p.scope, k.scope), coalesce(p.key, k.key), coalesce(p.order_id, k.order_id), coalesce(p.id, k.payment_id), k.why, k.nth,
    coalesce(p.created_at, k.created_at), coalesce(p.amount, k.amount), coalesce(p.currency, k.currency)
  FROM keyed k
-- if payments.record
  LEFT JOIN near_payments p ON {payments p of k.scope, k.key}
-- else
  -- A key leads to the payment that it names, unless order or day say that the id is another table's.
  LEFT JOIN near_payments p ON p.id_raw = {k.payment_id as payments.id} AND (p.order_id = k.order_id) IS NOT FALSE
    AND p.created_at BETWEEN k.created_at - interval '1 day' AND k.created_at + interval '1 day'
-- end
  WHERE NOT EXISTS (SELECT 1 FROM paid q WHERE q.id = p.id)
),
-- if installed
-- One row per charge. The provider's spelling of the order may differ from ours in case or by a
-- leading #.
told AS (
  SELECT f.provider, coalesce(x.ref, x.movement) AS ref, min(x.order_id) AS order_id, max(x.amount) AS amount, min(x.currency) AS currency, min(x.at) AS at
  FROM (
    SELECT r.load_id, r.line FROM unstuck.settlement_row r WHERE r.ref = $1::text AND r.kind IN ('charge', 'refund', 'chargeback')
    UNION
    SELECT r.load_id, r.line FROM unstuck.settlement_row r WHERE r.movement = $1::text
    UNION
    SELECT a.load_id, a.line FROM unstuck.settlement_alias a WHERE a.ref = $1::text
    UNION
    SELECT r.load_id, r.line FROM unstuck.settlement_row r
    WHERE lower(btrim(r.order_id, '# ')) = lower(btrim($1::text, '# ')) AND r.kind IN ('charge', 'refund', 'chargeback')
  ) l
  JOIN unstuck.settlement_row x ON x.load_id = l.load_id AND x.line = l.line AND x.kind IN ('charge', 'refund', 'chargeback')
  JOIN unstuck.settlement_report f ON f.load_id = x.load_id AND f.withdrawal IS NULL
  GROUP BY f.provider, coalesce(x.ref, x.movement)
  UNION ALL
-- else
told AS (
-- end
  SELECT s.provider, s.provider_ref AS ref, NULL::text AS order_id, max(s.amount) AS amount, min(s.currency) AS currency, min(s.at) AS at
  FROM settlement_lines s WHERE s.provider_ref_raw = {$1 as settlement_lines.provider_ref} AND s.type <> 'fee' GROUP BY s.provider, s.provider_ref
),
names AS (
  SELECT t.provider, t.ref, t.ref AS id FROM told t
-- if installed
  UNION
  SELECT t.provider, t.ref, a.ref
  FROM told t
  JOIN unstuck.settlement_row x ON x.ref = t.ref AND x.kind IN ('charge', 'refund', 'chargeback')
  JOIN unstuck.settlement_report f ON f.load_id = x.load_id AND f.withdrawal IS NULL
  JOIN unstuck.settlement_alias a ON a.load_id = x.load_id AND a.line = x.line
-- end
),
-- if distributed
near_idempotency_keys AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE k.provider_ref_raw IN (SELECT {n.id as idempotency_keys.provider_ref} FROM names n)
),
near_payments_by_record AS MATERIALIZED (
  SELECT p.* FROM near_idempotency_keys k JOIN payments p ON {payments p of k.scope, k.key}
),
order_names AS MATERIALIZED (
  SELECT o.name FROM told t CROSS JOIN LATERAL (VALUES (t.order_id), (btrim(t.order_id, '# ')), ('#' || btrim(t.order_id, '# '))) AS o (name)
),
near_payments_by_order AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.order_id_raw IN (SELECT {o.name as payments.order_id} FROM order_names o)
),
-- end
theirs AS (
  SELECT n.provider, n.ref, p.scope, p.key, p.order_id, p.id, p.created_at, p.amount, p.currency
  FROM names n JOIN payments p ON p.provider_ref_raw = {n.id as payments.provider_ref} AND {p.provider may be n.provider}
  UNION
  SELECT n.provider, n.ref, k.scope, k.key, k.order_id, p.id, coalesce(p.created_at, k.created_at), p.amount, p.currency
  FROM names n
  JOIN near_idempotency_keys k ON k.provider_ref_raw = {n.id as idempotency_keys.provider_ref} AND {k.provider may be n.provider}
  LEFT JOIN near_payments_by_record p ON {payments p of k.scope, k.key}
  UNION
  SELECT t.provider, t.ref, p.scope, p.key, p.order_id, p.id, p.created_at, p.amount, p.currency
  FROM told t
  CROSS JOIN LATERAL (VALUES (t.order_id), (btrim(t.order_id, '# ')), ('#' || btrim(t.order_id, '# '))) AS o (name)
  JOIN near_payments_by_order p ON p.order_id_raw = {o.name as payments.order_id}
  -- If two scopes have an order with this id, the charge is listed by itself.
  WHERE NOT EXISTS (SELECT 1 FROM near_payments_by_order q WHERE q.order_id_raw = p.order_id_raw AND q.has_record AND p.has_record AND q.scope <> p.scope)
),
found AS (
  SELECT h.scope, h.key, h.order_id, h.payment_id, h.why, h.nth, h.created_at, h.amount, h.currency FROM hits h
  UNION ALL
  SELECT o.scope, o.key, o.order_id, o.id, 'charge in a settlement report', 8, o.created_at, o.amount, o.currency
  FROM (SELECT DISTINCT u.scope, u.key, u.order_id, u.id, u.created_at, u.amount, u.currency FROM theirs u) o
  WHERE NOT EXISTS (SELECT 1 FROM hits h WHERE h.scope = o.scope AND h.key = o.key)
  UNION ALL
  SELECT coalesce(t.provider, 'report'), t.ref, t.order_id, NULL, 'charge in a settlement report', 9, t.at, t.amount, t.currency
  FROM told t
  WHERE t.ref IS NOT NULL AND NOT EXISTS (SELECT 1 FROM theirs u WHERE u.provider IS NOT DISTINCT FROM t.provider AND u.ref = t.ref)
)
SELECT f.scope, f.key, f.order_id, f.payment_id, f.why, f.amount, f.currency, f.created_at AS at
FROM found f
ORDER BY f.nth, f.created_at DESC, f.scope, f.key, f.payment_id
LIMIT $2::bigint
