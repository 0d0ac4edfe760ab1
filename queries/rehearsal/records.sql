-- What the newest records show about the mapping: whether payments of their time find them, and whether open ones have expired.
-- $1 bigint: the number of rows of each table that are read.
-- roles: idempotency_keys
WITH recent_records AS MATERIALIZED (
  SELECT k.scope, k.key, k.created_at, k.is_done, k.is_open,
-- if idempotency_keys.expires_at
    k.expires_at < now() AS is_expired
-- else
    false AS is_expired
-- end
  FROM idempotency_keys k ORDER BY k.created_at_raw DESC LIMIT $1::bigint
),
-- if payments.record
recent_payments AS MATERIALIZED (
  SELECT p.scope, p.key, p.has_record, p.created_at, p.is_succeeded FROM payments p ORDER BY p.created_at_raw DESC LIMIT $1::bigint
),
-- A payment that is older than every record may have lost its own.
compared AS MATERIALIZED (
  SELECT p.scope, p.key FROM recent_payments p
  WHERE p.is_succeeded AND p.created_at >= (SELECT min(r.created_at) FROM recent_records r WHERE r.is_done)
  -- if payments.record_key
    AND p.has_record
  -- end
)
-- else
compared AS (SELECT NULL::text AS scope, NULL::text AS key WHERE false)
-- end
SELECT jsonb_build_object(
  'paid', (SELECT count(*) FROM compared c),
  'linked', (SELECT count(*) FROM compared c JOIN recent_records r ON r.scope = c.scope AND r.key = c.key),
  'expired', (SELECT count(*) FROM recent_records r WHERE r.is_open AND r.is_expired)
) AS document
