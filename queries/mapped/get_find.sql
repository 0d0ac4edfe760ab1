-- Any id a person may have, exactly as written, to the payments or keys it belongs to.
-- $1 text: an order, payment, key, provider ref or customer; $2 bigint: how many at most.
-- $3 text, in place of $1: an e-mail address, or the last four digits of a card, which a number keeps without its zeros. Since: 4.
SELECT h.scope, h.key, h.order_id, h.payment_id, h.why, h.amount, h.currency, h.at
FROM (
-- if payments
  SELECT 'payment' AS scope, p.id::text AS key, p.order_id::text AS order_id, p.id::text AS payment_id, p.why, p.amount, p.currency, p.created_at AS at,
    p.nth
  FROM (
    (SELECT id, order_id, amount, currency, created_at, 'order' AS why, 1 AS nth FROM payments
    WHERE order_id = {$1 as payments.order_id} ORDER BY created_at_raw DESC LIMIT $2::bigint)
    UNION ALL
    (SELECT id, order_id, amount, currency, created_at, 'payment' AS why, 2 AS nth FROM payments
    WHERE id = {$1 as payments.id} ORDER BY created_at_raw DESC LIMIT $2::bigint)
    UNION ALL
    (SELECT id, order_id, amount, currency, created_at, 'key' AS why, 3 AS nth FROM payments
    WHERE idempotency_key = {$1 as payments.idempotency_key} ORDER BY created_at_raw DESC LIMIT $2::bigint)
    UNION ALL
    (SELECT id, order_id, amount, currency, created_at, 'provider ref' AS why, 4 AS nth FROM payments
    WHERE provider_ref = {$1 as payments.provider_ref} ORDER BY created_at_raw DESC LIMIT $2::bigint)
    UNION ALL
    (SELECT id, order_id, amount, currency, created_at, 'customer' AS why, 5 AS nth FROM payments
    WHERE customer_id = {$1 as payments.customer_id} ORDER BY created_at_raw DESC LIMIT $2::bigint)
    UNION ALL
    (SELECT id, order_id, amount, currency, created_at, 'e-mail' AS why, 7 AS nth FROM payments
    WHERE strpos($3::text, '@') > 0 AND lower(email) = lower($3::text) ORDER BY created_at_raw DESC LIMIT $2::bigint)
    UNION ALL
    (SELECT id, order_id, amount, currency, created_at, 'last four digits' AS why, 8 AS nth FROM payments
    WHERE strpos($3::text, '@') = 0 AND card_last4 IN ($3::text, ltrim($3::text, '0')) ORDER BY created_at_raw DESC LIMIT $2::bigint)
  ) p
-- end
-- if payments, idempotency_keys
  UNION ALL
-- end
-- if idempotency_keys
  SELECT k.scope AS scope, k.key::text AS key, k.order_id::text AS order_id, k.payment_id::text AS payment_id, 'key' AS why, NULL::bigint AS amount,
    NULL::text AS currency, k.created_at AS at, 6 AS nth
  FROM idempotency_keys k
  WHERE k.key = {$1 as idempotency_keys.key}
-- end
) h
ORDER BY h.nth, h.at DESC, h.scope, h.key
LIMIT $2::bigint
