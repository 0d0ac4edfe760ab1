-- Whether the record of an unfinished payment `p` says that the outcome is unknown, and no worker is on it.
-- if idempotency_keys.unknown, payments.record
  EXISTS (
  -- if distributed
    -- OFFSET makes Citus collect these few records first, wherever their payments are.
    SELECT 1 FROM (SELECT u.* FROM idempotency_keys u WHERE u.is_unknown AND u.is_open OFFSET 0) k
  -- else
    SELECT 1 FROM idempotency_keys k
  -- end
    WHERE p.has_record AND {idempotency_keys k of p.scope, p.key} AND k.is_unknown AND k.is_open AND (k.lease_until > now()) IS NOT TRUE
  )
-- else
  false
-- end
