-- Whether a record `k` says that its outcome is unknown, no worker is on it, and no unfinished payment is counted in its place.
  k.is_unknown AND k.is_open AND (k.lease_until > now()) IS NOT TRUE
-- if payments.unfinished, payments.record
  AND NOT EXISTS (SELECT 1 FROM payments p WHERE {payments p of k.scope, k.key} AND p.is_unfinished)
-- end
