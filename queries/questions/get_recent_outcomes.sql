-- When the newest paid payment was created, and how many have failed since. A refunded payment was paid.
-- $1 bigint: how many of the newest finished payments are read.
-- roles: payments.created_at, payments.succeeded
WITH finished AS MATERIALIZED (
  SELECT p.created_at, p.status <> 'failed' AS was_paid
  FROM {payments: newest 1 to 1} p
  WHERE (p.is_succeeded OR p.is_refunded OR p.is_failed) AND p.is_unfinished IS NOT TRUE
    AND p.created_at_raw <= {now() as payments.created_at}
  ORDER BY p.created_at_raw DESC
  LIMIT $1::bigint
),
last_paid AS (
  SELECT max(f.created_at) AS at FROM finished f WHERE f.was_paid
)
SELECT l.at AS last_paid_at, (SELECT count(*) FROM finished f WHERE l.at IS NULL OR f.created_at > l.at) AS failed_in_a_row
FROM last_paid l
