-- The operation that an action is checked against. The columns are those of the type
-- unstuck.target.
-- $1 text: scope; $2 text: key; $3 text: the payment that the plan names, or NULL.
-- reads: single
WITH
-- if distributed
operations AS MATERIALIZED (SELECT $1::text AS scope, $2::text AS key),
{near_rows}
,
-- end
{own_rows}
-- if payments.rowless, payments.provider_ref, not distributed
seen AS (
  SELECT e.provider, h.charge
  FROM unstuck.evidence e CROSS JOIN LATERAL jsonb_array_elements(e.observed) AS h (charge)
  WHERE $1::text = 'charge' AND e.scope = $1::text AND e.key = $2::text AND h.charge ->> 'ref' = $2::text
  ORDER BY e.id DESC
  LIMIT 1
),
{rowless_charge}
-- end
line AS (
  SELECT coalesce(pay.tenant, k.tenant) AS tenant, k.order_id AS record_order, pay.order_id AS payment_order, pay.id AS own_payment, pay.status AS own_status, pay.provider_ref AS own_ref,
    coalesce(pay.provider, k.provider) AS own_provider, nullif(coalesce(k.provider_key, pay.provider_key), '') AS provider_key,
    CASE WHEN lease.until IS NOT NULL THEN greatest(k.created_at, lease.until, called.last_at, taken.last_at) END AS last_attempt,
    CASE WHEN k.is_open THEN 'open' WHEN k.key IS NOT NULL THEN 'done' END AS record_state,
    CASE WHEN k.key IS NULL THEN pay.row_text ELSE k.row_text || '|' || coalesce(same.row_text, '') END AS content,
  {record_columns}
  {named_rows}
  {its_history}
  WHERE k.key IS NOT NULL OR NOT pay.needs_record
)
SELECT l.scope, l.key, l.status, l.record_order, l.provider_ref, l.provider_key, coalesce(l.attempt, -1), l.lease_holder, l.lease_until,
  l.first_key_use, l.last_attempt + interval '1 second' * {worker life}, l.version, l.own_payment, coalesce(l.payment_order, l.record_order), l.own_status,
  l.amount, upper(l.currency), l.own_provider, l.own_ref,
  l.record_state, EXISTS (SELECT 1 FROM own_payments), {has payments.last}, {has payments.order_id or idempotency_keys.order_id}, {has payments.once},
  l.changed_at, {worker life}::bigint, greatest(l.lease_until, l.changed_at) + interval '1 second' * {worker life},
  encode(sha256(convert_to(l.content, 'UTF8')), 'hex'), {live in staging}, l.tenant, {has payments.changes_by_day}
FROM line l
-- if payments.rowless, payments.provider_ref, not distributed
UNION ALL
-- A handler may create the order too, so this operation needs none.
SELECT $1::text, $2::text, c.status, NULL, c.provider_ref, NULL, -1, NULL, NULL,
  c.created_at, NULL, c.version, c.payment_id, c.order_id, c.payment_status,
  c.amount, c.currency, c.provider, NULL,
  NULL, c.payment_id IS NOT NULL, true, false, {has payments.once},
  c.created_at, 0, c.created_at,
  c.version, {live in staging}, NULL, false
FROM rowless c
-- end
LIMIT 1
