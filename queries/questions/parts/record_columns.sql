-- A line of the lists, from a record `k`, a payment `pay` and its_history.sql. One of the two may be missing.
-- version is what an action is checked against: the record and every payment that carries its key, in order of id.
  coalesce(pay.scope, k.scope) AS scope,
  coalesce(pay.key::text, k.key::text) AS key,
  coalesce(k.order_id::text, pay.order_id::text) AS order_id,
  pay.status AS payment_status,
  k.recovery_point,
  k.lease_until,
  k.attempt::bigint AS attempt,
  pay.amount,
  pay.currency,
-- if reference, installed
  hand.owner,
-- else
  NULL::text AS owner,
-- end
-- if reference
  pay.id AS payment_id,
  coalesce(k.status, 'lost') AS status,
  k.locked_by AS lease_holder,
  coalesce(k.provider, pay.provider) AS provider,
  coalesce(k.provider_ref, pay.provider_ref) AS provider_ref,
  least(k.created_at, same.first_at, asked.first_at, called.first_at, taken.first_at) AS first_key_use,
  greatest(k.updated_at, same.changed_at) AS changed_at,
  encode(sha256(convert_to(coalesce(k.row_text, '') || '|' || coalesce(same.row_text, ''), 'UTF8')), 'hex') AS version
-- else
  coalesce(pay.id::text, k.payment_id::text) AS payment_id,
  CASE WHEN pay.is_unfinished OR k.is_in_progress THEN 'processing' WHEN pay.id IS NOT NULL OR k.is_done THEN 'done'
    ELSE coalesce(k.status, 'NULL') END AS status,
  NULL::text AS lease_holder,
  pay.provider,
  pay.provider_ref::text AS provider_ref,
  pay.created_at AS first_key_use,
  greatest(pay.changed_at, k.changed_at, k.locked_at) AS changed_at,
  encode(sha256(convert_to(coalesce(pay.row_text, k.row_text), 'UTF8')), 'hex') AS version
-- end
