-- How many payments were made since a time: after a promotion, it tells whether the service writes here.
-- $1 timestamptz: from. Since: 4. Always one row.
-- roles: payments.created_at
SELECT count(*) AS made
FROM payments p
WHERE p.created_at_raw >= {$1 as payments.created_at}
ORDER BY made
LIMIT 1
