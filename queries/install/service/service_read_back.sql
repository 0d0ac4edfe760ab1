-- The current state of an operation's rows. It is stored in the audit log with the outcome of every
-- action, so it has no free text, which could quote a customer.
-- $1 text: scope; $2 text: key; $3 text: a payment's id, or NULL.
WITH
-- if distributed
operations AS MATERIALIZED (SELECT $1::text AS scope, $2::text AS key),
{near_rows}
,
-- end
{own_rows}
line AS (
  SELECT jsonb_build_object(
    'record_status', CASE WHEN k.is_open THEN 'processing' WHEN k.is_done THEN 'done' ELSE k.status END, 'recovery_point', k.recovery_point,
    'attempt', coalesce(k.attempt::bigint, pay.attempt::bigint), 'lease_until', coalesce(k.lease_until, pay.lease_until),
    'lease_holder', coalesce(k.lease_holder, pay.lease_holder), 'response_code', k.response_code, 'payment_id', pay.id, 'payment_status', pay.status,
    'provider_ref', coalesce(pay.provider_ref, k.provider_ref), 'amount', pay.amount, 'currency', pay.currency) AS read_back
  {named_rows}
)
SELECT l.read_back FROM line l LIMIT 1
