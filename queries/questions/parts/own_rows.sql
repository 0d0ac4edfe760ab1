-- The rows of the operation $1, $2: its record `own_key`, its payments `own_payments`, and their tenant `own_tenant`.
own_key AS (
  SELECT k.* FROM near_idempotency_keys k WHERE {idempotency_keys k of $1, $2} LIMIT 1
),
own_payments AS (
  SELECT p.* FROM near_payments p WHERE {payments p is $1, $2}
-- if payments.tied
  -- Only their charge ties this payment to the record. An action names it with `name_payment`.
  UNION ALL
  SELECT u.* FROM payments u
  WHERE u.id_raw = {(SELECT current_setting('unstuck.payment', true)) as payments.id} AND
  {unlinked_payment}
-- end
),
-- if payments.tenant
own_tenant AS MATERIALIZED (
  SELECT coalesce((SELECT min(p.tenant) FROM own_payments p), (SELECT k.tenant FROM own_key k)) AS tenant
),
-- else
own_tenant AS (
  SELECT NULL::text AS tenant
),
-- end
-- if installed
-- The latest decision about the operation. If no column links record and payment, only this names
-- the payment that a resume inserted.
decided AS MATERIALIZED (
  SELECT d.state, d.payment_id, d.order_id, d.provider_ref
  FROM unstuck.decision d
  WHERE d.scope = $1::text AND d.key = $2::text AND d.action <> 'hand_back' AND d.state IN ('open', 'taken', 'finished')
  ORDER BY d.id DESC
  LIMIT 1
),
-- else
decided AS (
  SELECT NULL::text AS state, NULL::text AS payment_id, NULL::text AS order_id, NULL::text AS provider_ref WHERE false
),
-- end
