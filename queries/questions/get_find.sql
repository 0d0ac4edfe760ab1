-- Any id a person may have, exactly as written, to the records it belongs to.
-- $1 text: an order, payment, key, provider ref or customer; $2 bigint: how many at most. Since: 4.
-- $3 text, in place of $1: an e-mail address, or the last four digits of a card, which a number keeps without its zeros.
-- A payment whose record is gone is still found: its scope and key are known. So is a charge that only a settlement report shows, by any
-- of its ids or by its order: when our books know whose it is, as theirs; else its provider stands for the scope, and its own id for the key.
WITH paid AS (
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'order' AS why, 1 AS nth FROM payments p
  WHERE p.order_id = {$1 as payments.order_id} ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
  UNION ALL
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'payment' AS why, 2 AS nth FROM payments p
  WHERE p.id = {$1 as payments.id} ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
  UNION ALL
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'key' AS why, 3 AS nth FROM payments p
  WHERE p.idempotency_key = {$1 as payments.idempotency_key} ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
  UNION ALL
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'provider ref' AS why, 4 AS nth FROM payments p
  WHERE p.provider_ref = {$1 as payments.provider_ref} ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
  UNION ALL
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'customer' AS why, 6 AS nth FROM payments p
  WHERE p.customer_id = {$1 as payments.customer_id} ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
-- if mapped
  UNION ALL
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'e-mail' AS why, 7 AS nth FROM payments p
  WHERE strpos($3::text, '@') > 0 AND lower(p.email) = lower($3::text) ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
  UNION ALL
  (SELECT scope, key, order_id, id, created_at, amount, currency, 'last four digits' AS why, 8 AS nth FROM payments p
  WHERE strpos($3::text, '@') = 0 AND p.card_last4 IN ($3::text, ltrim($3::text, '0')) ORDER BY p.created_at_raw DESC, p.id LIMIT $2::bigint)
),
keys AS MATERIALIZED (
  SELECT k.* FROM idempotency_keys k WHERE k.key = {$1 as idempotency_keys.key}
),
named AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.id IN (SELECT {k.payment_id as payments.id} FROM keys k)
-- end
),
hits AS (
  SELECT p.scope, p.key::text AS key, p.order_id::text AS order_id, p.id::text AS payment_id, p.why, p.nth, p.created_at, p.amount, p.currency FROM paid p
  UNION ALL
-- if mapped
  -- A key leads to the payment it names, unless order or day say that the id is another table's.
  SELECT coalesce(p.scope, k.scope), coalesce(p.key::text, k.key::text), coalesce(p.order_id::text, k.order_id::text), k.payment_id::text,
    'key', 7, k.created_at, p.amount, p.currency
  FROM keys k
  LEFT JOIN named p ON p.id = {k.payment_id as payments.id} AND (p.order_id::text = k.order_id::text) IS NOT FALSE
    AND p.created_at BETWEEN k.created_at - interval '1 day' AND k.created_at + interval '1 day'
-- else
  SELECT k.scope, k.key, k.order_id, NULL, 'key', 3, k.created_at, NULL, NULL
  FROM idempotency_keys k WHERE k.key = $1::text AND NOT EXISTS (SELECT 1 FROM payments p WHERE p.scope = k.scope AND p.key = k.key)
  UNION ALL
  SELECT k.scope, k.key, k.order_id, p.id, 'provider ref', 5, coalesce(p.created_at, k.created_at), p.amount, p.currency
  FROM idempotency_keys k LEFT JOIN payments p ON p.scope = k.scope AND p.key = k.key
  WHERE k.provider_ref = $1::text AND p.provider_ref IS DISTINCT FROM k.provider_ref
  UNION ALL
  SELECT c.scope, c.key, p.order_id, p.id, 'provider ref of a call', 5, coalesce(p.created_at, c.at), p.amount, p.currency
  FROM provider_calls c LEFT JOIN payments p ON p.scope = c.scope AND p.key = c.key
  WHERE c.provider_ref = $1::text AND p.provider_ref IS DISTINCT FROM c.provider_ref
  UNION ALL
  SELECT k.scope, k.key, k.order_id, NULL, 'order', 7, k.created_at, NULL, NULL
  FROM idempotency_keys k
  WHERE k.order_id = $1::text AND NOT EXISTS (SELECT 1 FROM payments p WHERE p.scope = k.scope AND p.key = k.key)
  -- if reports
),
-- One line a charge; the order as the provider wrote it may have a # that ours has not, or other letters.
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
  JOIN unstuck.settlement_report f ON f.load_id = x.load_id
  GROUP BY f.provider, coalesce(x.ref, x.movement)
  UNION ALL
  SELECT s.provider, s.provider_ref, NULL, max(s.amount), min(s.currency), min(s.at)
  FROM settlement_lines s WHERE s.provider_ref = $1::text AND s.type <> 'fee' GROUP BY s.provider, s.provider_ref
),
names AS (
  SELECT t.provider, t.ref, t.ref AS id FROM told t
  UNION
  SELECT t.provider, t.ref, a.ref
  FROM told t
  JOIN unstuck.settlement_row x ON x.ref = t.ref AND x.kind IN ('charge', 'refund', 'chargeback')
  JOIN unstuck.settlement_alias a ON a.load_id = x.load_id AND a.line = x.line
),
theirs AS (
  SELECT n.provider, n.ref, p.scope, p.key, p.order_id, p.id, p.created_at, p.amount, p.currency
  FROM names n JOIN payments p ON p.provider_ref = n.id AND p.provider = n.provider
  UNION
  SELECT n.provider, n.ref, k.scope, k.key, k.order_id, p.id, coalesce(p.created_at, k.created_at), p.amount, p.currency
  FROM names n JOIN idempotency_keys k ON k.provider_ref = n.id AND k.provider = n.provider LEFT JOIN payments p ON p.scope = k.scope AND p.key = k.key
  UNION
  SELECT t.provider, t.ref, p.scope, p.key, p.order_id, p.id, p.created_at, p.amount, p.currency
  FROM told t JOIN payments p ON p.order_id IN (t.order_id, btrim(t.order_id, '# '), '#' || btrim(t.order_id, '# '))
  -- An order of that name in two scopes is nobody's: then the charge stands for itself.
  WHERE NOT EXISTS (SELECT 1 FROM payments q WHERE q.order_id = p.order_id AND q.scope <> p.scope)
),
found AS (
  SELECT h.scope, h.key, h.order_id, h.payment_id, h.why, h.nth, h.created_at, h.amount, h.currency FROM hits h
  UNION ALL
  SELECT o.scope, o.key, o.order_id, o.id, 'charge in a settlement report', 8, o.created_at, o.amount, o.currency
  FROM (SELECT DISTINCT u.scope, u.key, u.order_id, u.id, u.created_at, u.amount, u.currency FROM theirs u) o
  WHERE NOT EXISTS (SELECT 1 FROM hits h WHERE h.scope = o.scope AND h.key = o.key)
  UNION ALL
  SELECT t.provider, t.ref, t.order_id, NULL, 'charge in a settlement report', 9, t.at, t.amount, t.currency
  FROM told t
  WHERE t.ref IS NOT NULL AND NOT EXISTS (SELECT 1 FROM theirs u WHERE u.provider = t.provider AND u.ref = t.ref)
  -- else
  UNION ALL
  SELECT s.provider, s.provider_ref, NULL, NULL, 'charge in a settlement report', 9, min(s.at), max(s.amount), min(s.currency)
  FROM settlement_lines s
  WHERE s.provider_ref = $1::text AND s.type <> 'fee'
    AND NOT EXISTS (SELECT 1 FROM payments p WHERE p.provider_ref = s.provider_ref AND p.provider = s.provider)
    AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.provider_ref = s.provider_ref AND k.provider = s.provider)
  GROUP BY s.provider, s.provider_ref
  -- end
-- end
)
SELECT f.scope, f.key, f.order_id, f.payment_id, f.why, f.amount, f.currency, f.created_at AS at
-- if reference, reports
FROM found f
-- else
FROM hits f
-- end
ORDER BY f.nth, f.created_at DESC, f.scope, f.key, f.payment_id
LIMIT $2::bigint
