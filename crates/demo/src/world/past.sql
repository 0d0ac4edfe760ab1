-- Stores paid purchases with their records, events and responses. $1 text: the purchases as JSON; $2 text: the provider.
WITH sold AS MATERIALIZED (
  SELECT s.*, to_timestamp(s.created) AS at, md5(s.payment) AS fingerprint
  FROM jsonb_to_recordset($1::text::jsonb) AS s (payment text, order_id text, scope text, key text, customer text, amount bigint,
    currency text, charge text, provider_key text, created bigint, is_impatient boolean)
  ORDER BY s.created
),
paid AS (
  INSERT INTO payments (id, order_id, scope, key, customer_id, provider, status, amount, currency, provider_ref, created_at, updated_at)
  SELECT payment, order_id, scope, key, customer, $2::text, 'succeeded', amount, currency, charge, at, at FROM sold
),
recorded AS (
  INSERT INTO idempotency_keys (scope, key, fingerprint, status, recovery_point, locked_until, order_id, provider, provider_key,
    provider_ref, response_code, response_body, created_at, updated_at)
  SELECT scope, key, fingerprint, 'done', 'done', at, order_id, $2::text, provider_key,
    charge, 201, jsonb_build_object('id', payment, 'status', 'succeeded'), at, at
  FROM sold
),
announced AS (
  INSERT INTO outbox (payment_id, type, payload, created_at, published_at)
  SELECT payment, 'payment.succeeded', jsonb_build_object('id', payment), at, at FROM sold
)
INSERT INTO api_requests (at, scope, key, method, route, order_id, amount, currency, fingerprint, status)
SELECT at, scope, key, 'POST', '/payments', order_id, amount, currency, fingerprint, response.status
FROM sold JOIN (VALUES (409), (201)) AS response (status) ON response.status = 201 OR is_impatient
ORDER BY at, response.status DESC
