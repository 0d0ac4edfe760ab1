-- Operations with unknown outcome, oldest first: unfinished payments with their record, and records
-- whose own state is unknown.
-- $1 bigint: the row limit. $2 bigint, $3 jsonb: payments older than $2 seconds with no money at
-- risk are left out, as in get_pulse.
-- There is one row per payment. A payment whose record is gone has status `lost` and no lease.
-- An unfinished payment is listed as unknown when its record says so, because the service may not update the payment after a timeout.
-- roles: payments.unfinished or idempotency_keys.unknown
-- if distributed
WITH operations AS MATERIALIZED (
  (SELECT p.scope, p.key FROM payments p WHERE
  p.is_unfinished AND CASE WHEN p.created_at_raw < {$2 seconds before payments.created_at} AND
    {set_aside}
    IS NOT NULL THEN false ELSE true END
  ORDER BY p.created_at_raw, p.id_raw LIMIT $1::bigint)
  UNION
  SELECT k.scope, k.key FROM idempotency_keys k WHERE k.is_unknown AND k.is_open
),
{near_rows}
-- end
SELECT u.created_at, u.scope, u.key, u.order_id, u.payment_id, u.status,
  CASE WHEN u.says_unknown THEN 'unknown' ELSE u.payment_status END AS payment_status,
  u.recovery_point, u.lease_until, u.lease_holder, u.attempt, u.amount, u.currency, u.provider, u.provider_ref, u.first_key_use, u.changed_at,
  u.owner, u.version
FROM (
-- if payments.unfinished
  SELECT pay.created_at, k.is_open AND k.is_unknown AND (k.lease_until > now()) IS NOT TRUE AS says_unknown,
  {record_columns}
  FROM (
    SELECT p.* FROM near_payments p WHERE
    p.is_unfinished AND CASE WHEN p.created_at_raw < {$2 seconds before payments.created_at} AND
    {set_aside}
    IS NOT NULL THEN false ELSE true END
    ORDER BY p.created_at_raw, p.id_raw
    LIMIT $1::bigint
  ) pay
  LEFT JOIN near_idempotency_keys k ON {has payments.record} AND pay.has_record AND {idempotency_keys k of pay.scope, pay.key}
  {its_history}
-- end
-- if payments.unfinished, idempotency_keys.unknown
  UNION ALL
-- end
-- if idempotency_keys.unknown
  SELECT k.created_at, true AS says_unknown,
  {record_columns}
  FROM (
    SELECT k.* FROM near_idempotency_keys k WHERE
    {is_unknown_record}
    ORDER BY k.created_at_raw, k.scope, k.key
    LIMIT $1::bigint
  ) k
  {its_payment}
  {its_history}
-- end
) u
ORDER BY u.created_at, u.scope, u.key, u.payment_id
LIMIT $1::bigint
