-- The number of payments created since a time. After a standby is promoted, it shows whether the
-- service writes here.
-- $1 timestamptz: from. Always one row.
-- roles: payments.created_at
SELECT count(*) AS made
FROM payments p
WHERE p.created_at_raw >= {$1 as payments.created_at}
ORDER BY made
LIMIT 1
