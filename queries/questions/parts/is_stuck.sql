-- Whether a record `k` is still in progress $1 seconds after its lease ended.
  k.is_in_progress
-- if idempotency_keys.leased
  AND k.idle_since < (SELECT now() - interval '1 second' * $1::bigint)
-- else
  AND k.created_at_raw < {$1 seconds before idempotency_keys.created_at}
-- end
