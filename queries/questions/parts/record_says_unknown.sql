-- Whether the record of an unfinished payment `p` says that the outcome is unknown, and no worker is on it.
-- if idempotency_keys.unknown, payments.record
  EXISTS (
    SELECT 1 FROM idempotency_keys k
    WHERE p.has_record AND {idempotency_keys k of p.scope, p.key} AND k.is_unknown AND k.is_open AND (k.lease_until > now()) IS NOT TRUE
  )
-- else
  false
-- end
