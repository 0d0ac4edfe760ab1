-- The payments about which live reconciliation asks a provider that has no list by time, newest first.
-- $1 text: their state, which is paid, unfinished or not_paid; $2 timestamptz: made since then;
-- $3 timestamptz, $4 text: the time and the id of the row after which to continue; $5 bigint: the row limit.
-- roles: payments.succeeded
(SELECT
{compared_columns}
  , {has payments.own_provider} AS has_own_method
FROM {payments: open} p
WHERE $1::text = 'unfinished' AND p.is_unfinished
  AND p.created_at_raw >= {$2 as payments.created_at} AND p.created_at_raw <= {$3 as payments.created_at}
  AND (p.created_at < $3::timestamptz OR p.id < $4::text)
ORDER BY p.created_at_raw DESC, p.id DESC
LIMIT $5::bigint)
UNION ALL
(SELECT
{compared_columns}
  , {has payments.own_provider} AS has_own_method
FROM payments p
WHERE CASE $1::text WHEN 'paid' THEN p.status = 'succeeded' ELSE coalesce(p.status, '') NOT IN ('succeeded', 'refunded') END
  AND $1::text <> 'unfinished'
  AND p.created_at_raw >= {$2 as payments.created_at} AND p.created_at_raw <= {$3 as payments.created_at}
  AND (p.created_at < $3::timestamptz OR p.id < $4::text)
ORDER BY p.created_at_raw DESC, p.id DESC
LIMIT $5::bigint)
ORDER BY created_at DESC, payment_id DESC
