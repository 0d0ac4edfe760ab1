-- The one scan of the idempotency records: the keys of those that are open, or that were created or changed lately.
WITH marked AS (
  SELECT k.row_key, k.created_at, k.changed_at, {has idempotency_keys.scanned_for_open} AND k.is_open AS is_open, false AS is_paid
  FROM idempotency_keys k
  WHERE k.created_at_raw >= (SELECT {$1 seconds before idempotency_keys.created_at})
-- if idempotency_keys.updated_at
    OR k.changed_at_raw >= (SELECT {$1 seconds before idempotency_keys.changed_at})
-- end
-- if idempotency_keys.scanned_for_open
    OR k.is_open
-- end
)
{scanned_rows}
