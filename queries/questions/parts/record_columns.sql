-- One operation as the lists show it, from a record `k`, a payment `pay` and its_history.sql.
-- status: an operation is `processing` while its record is open, or while a payment is unfinished that is its only one or has a provider
-- key of its own. It is `lost` when a payment names a record that should still exist and does not. A failed record is `done` only where
-- its payment or a stored response confirms it.
-- version: what an action is checked against. It covers the record and all of its payments, each with its row version (xmin).
-- The ids that a client may choose are cut at `MAX_ID_CHARS`.
  left(op.scope, 4000) AS scope,
  left(op.key, 4000) AS key,
  left(coalesce(k.order_id, pay.order_id), 4000) AS order_id,
  coalesce(pay.id, k.payment_id) AS payment_id,
  CASE
    -- A status that no list names must not read as one of ours, because a resume would then accept it.
    WHEN k.status IN ('processing', 'done', 'lost') AND ((k.is_in_progress AND {has idempotency_keys.in_progress}) OR k.is_unknown OR k.is_done OR k.is_failed) IS NOT TRUE
      THEN '"' || k.status || '"'
    WHEN k.is_in_progress AND NOT {has idempotency_keys.in_progress} THEN coalesce(k.status, 'NULL')
    WHEN k.is_open OR (k.is_done AND pay.is_unfinished AND same.payments IN (1, same.provider_keys)) THEN 'processing'
    WHEN k.is_done OR (k.is_failed AND coalesce(pay.status = 'failed', k.response_code IS NOT NULL)) THEN 'done'
    WHEN k.key IS NOT NULL THEN coalesce(k.status, 'NULL')
    WHEN pay.needs_record THEN 'lost'
    WHEN pay.is_unfinished THEN 'processing'
    ELSE 'done'
  END AS status,
  coalesce(pay.status, CASE WHEN k.is_open AND k.is_unknown THEN 'unknown' END) AS payment_status,
  k.recovery_point,
  coalesce(hold.until, lease.until) AS lease_until,
  left(coalesce(hold.holder, lease.holder), 4000) AS lease_holder,
  coalesce(k.attempt::bigint, pay.attempt::bigint) AS attempt,
  coalesce(pay.amount, k.amount) AS amount,
  CASE WHEN pay.amount IS NULL THEN coalesce(k.currency, pay.currency) ELSE pay.currency END AS currency,
  coalesce(pay.provider, k.provider) AS provider,
  left(coalesce(k.provider_ref, pay.provider_ref), 4000) AS provider_ref,
  least(k.created_at, pay.created_at, same.first_at, asked.first_at, called.first_at, taken.first_at) AS first_key_use,
  greatest(k.changed_at, k.locked_at, pay.changed_at, same.changed_at, CASE WHEN NOT hold.is_advisory THEN hold.at END) AS changed_at,
  hand.owner,
  encode(sha256(convert_to(coalesce(k.row_version, '') || '|' || coalesce(same.row_version, pay.row_version, ''), 'UTF8')), 'hex') AS version
