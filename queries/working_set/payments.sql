-- The one scan of the payments: the keys of those that are open, or that were created or changed lately.
WITH marked AS (
  SELECT p.row_key, p.created_at, p.changed_at, {has payments.scanned_for_open} AND p.is_unfinished AS is_open,
    p.is_succeeded AND p.is_refunded IS NOT TRUE AS is_paid
  FROM payments p
  WHERE p.created_at_raw >= (SELECT {$1 seconds before payments.created_at})
-- if payments.updated_at
    OR p.changed_at_raw >= (SELECT {$1 seconds before payments.changed_at})
-- end
-- if payments.scanned_for_open
    OR p.is_unfinished
-- end
)
{scanned_rows}
