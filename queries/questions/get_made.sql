-- When the newest payment was made: after a promotion, it tells whether the service writes here.
-- $1 bigint: how many seconds back. Since: 4. Always one row; NULL = none was made.
-- roles: payments.created_at
SELECT max(p.created_at) AS at
FROM payments p
WHERE p.created_at_raw >= {$1 seconds before payments.created_at}
ORDER BY at
LIMIT 1
