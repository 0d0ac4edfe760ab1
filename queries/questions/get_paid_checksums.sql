-- The number and a checksum of the rows of get_paid_rows in consecutive periods. A period without such rows has no row.
-- $1, $2 timestamptz: the start of the first period and the end of the last; $3 text[]: the start of each, in order.
-- A refund leaves the checksum as it is where get_booked_refunds can find it.
-- roles: payments.succeeded
SELECT width_bucket(p.created_at, (SELECT $3::text[]::timestamptz[]))::bigint AS nth, count(*) AS count,
  sum(hashtext(concat_ws(' ', p.id, p.order_id, p.provider_ref, p.amount, p.currency
-- if not payments.updated_at
    , p.status
-- end
  )))::bigint AS sum
FROM {payments: created} p
WHERE p.created_at_raw >= {$1 as payments.created_at} AND p.created_at_raw <= {$2 as payments.created_at} AND p.created_at < $2::timestamptz
  AND p.status IN ('succeeded', 'refunded')
GROUP BY 1
ORDER BY 1
LIMIT 100000
