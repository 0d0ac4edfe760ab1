-- Operations with unknown outcome, oldest first: unfinished payments with their record, and records
-- whose own state is unknown.
-- $1 bigint: the row limit. $2 bigint, $3 jsonb: payments older than $2 seconds with no money at
-- risk are left out, as in get_pulse.
-- There is one row per payment. A payment whose record is gone has status `lost` and no lease.
-- An unfinished payment is listed as unknown when its record says so, because the service may not update the payment after a timeout.
-- So is one whose call has failed.
-- roles: payments.unfinished or idempotency_keys.unknown
WITH
-- if distributed or payments.scanned_for_link
operations AS MATERIALIZED (
  (SELECT p.scope, p.key FROM {payments: open} p WHERE
  p.is_unfinished AND CASE WHEN p.created_at_raw < {$2 seconds before payments.created_at} AND
    {set_aside}
    <> 'failed_call' THEN false ELSE true END
  ORDER BY p.created_at_raw, p.id_raw LIMIT $1::bigint)
  UNION
  SELECT k.scope, k.key FROM {idempotency_keys: open} k WHERE k.is_unknown AND k.is_open
),
{gathered_rows}
,
-- end
listed AS (
-- if payments.unfinished
  SELECT pay.created_at, pay.tenant, (k.is_open AND k.is_unknown AND (k.lease_until > now()) IS NOT TRUE) OR pay.is_failed_call AS says_unknown,
  {record_columns}
  ,
  {service_error}
  FROM (
    SELECT p.*, p.created_at_raw < {$2 seconds before payments.created_at} AND
    {is_failed_call}
    AS is_failed_call
    -- if distributed
    FROM near_payments p WHERE
    -- else
    FROM {payments: open} p WHERE
    -- end
    p.is_unfinished AND CASE WHEN p.created_at_raw < {$2 seconds before payments.created_at} AND
    {set_aside}
    <> 'failed_call' THEN false ELSE true END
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
  SELECT k.created_at, k.tenant, true AS says_unknown,
  {record_columns}
  ,
  {service_error}
  FROM (
    -- if distributed
    SELECT k.* FROM near_idempotency_keys k WHERE
    -- else
    SELECT k.* FROM {idempotency_keys: open} k WHERE
    -- end
    {is_unknown_record}
    ORDER BY k.created_at_raw, k.scope, k.key
    LIMIT $1::bigint
  ) k
  {its_payment}
  {its_history}
-- end
)
-- if payments.tenant
,
listed_ids AS (
  SELECT u.key AS id FROM listed u WHERE u.scope = 'payment'
),
{shared_payment_ids}
-- end
SELECT p.created_at, p.scope,
  {operation_key}
  AS key, p.order_id, p.payment_id, p.status,
  CASE WHEN p.says_unknown THEN 'unknown' ELSE p.payment_status END AS payment_status,
  p.recovery_point, p.lease_until, p.lease_holder, p.attempt, p.amount, p.currency, p.provider, p.provider_ref, p.first_key_use, p.changed_at,
  p.owner, p.version, p.service_error
FROM listed p
ORDER BY p.created_at, p.scope, p.key, p.payment_id
LIMIT $1::bigint
