-- Whether a record `k` has an unknown outcome, no active worker, and no unfinished payment that is
-- counted in its place.
  k.is_unknown AND k.is_open AND (k.lease_until > now()) IS NOT TRUE
-- if payments.unfinished, payments.record
  -- if distributed
  -- OFFSET makes Citus collect these few payments first, wherever their records are.
  AND NOT EXISTS (SELECT 1 FROM (SELECT u.* FROM payments u WHERE u.is_unfinished OFFSET 0) p WHERE {payments p of k.scope, k.key})
  -- else
    -- if payments.scanned_for_link
  AND ((k.scope, k.key) IN (SELECT p.scope, p.key FROM {payments: open} p WHERE p.is_unfinished)) IS NOT TRUE
    -- else
  AND NOT EXISTS (SELECT 1 FROM payments p WHERE {payments p of k.scope, k.key} AND p.is_unfinished)
    -- end
  -- end
-- end
