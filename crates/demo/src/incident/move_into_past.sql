-- Makes everything that the service stored about some purchases older. $1 text[]: their keys; $2 bigint: the seconds.
WITH shift AS (SELECT $2::bigint * interval '1 second' AS length),
records AS (
  UPDATE idempotency_keys SET created_at = created_at - length, updated_at = updated_at - length, locked_until = locked_until - length
  FROM shift WHERE key = ANY ($1)
),
paid AS (
  UPDATE payments SET created_at = created_at - length, updated_at = updated_at - length FROM shift WHERE key = ANY ($1) RETURNING id
),
transitions AS (
  UPDATE payment_transitions SET at = at - length FROM shift WHERE payment_id IN (SELECT id FROM paid)
),
attempts AS (
  UPDATE payment_attempts SET started_at = started_at - length, finished_at = finished_at - length, lease_until = lease_until - length
  FROM shift WHERE key = ANY ($1)
),
calls AS (
  UPDATE provider_calls SET at = at - length, finished_at = finished_at - length FROM shift WHERE key = ANY ($1)
),
requests AS (
  UPDATE api_requests SET at = at - length FROM shift WHERE key = ANY ($1)
)
UPDATE service_events SET at = at - length FROM shift
