-- Whether a record `k` is in progress $1 seconds after its lease ended.
  k.is_in_progress
-- if reference
  AND k.lease_until < (SELECT now() - interval '1 second' * $1::bigint)
-- else
  AND k.created_at_raw < {$1 seconds before idempotency_keys.created_at}
  AND coalesce(k.lease_until, k.locked_at, k.created_at) < now() - interval '1 second' * $1::bigint
-- end
