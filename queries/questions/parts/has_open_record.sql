-- Whether the idempotency record of a payment `p` still blocks its client.
    EXISTS (
-- if distributed
      SELECT 1 FROM (SELECT u.* FROM idempotency_keys u WHERE u.is_open OFFSET 0) k
-- else
      SELECT 1 FROM idempotency_keys k
-- end
      WHERE p.has_record AND {idempotency_keys k of p.scope, p.key} AND k.is_open
    )
