-- The payments for which the shop has booked a refund within a period, oldest first.
-- $1, $2 timestamptz: booked after the first and up to the second; $3 bigint: the row limit.
-- $4 timestamptz, $5 text: the time and the payment after which to continue. The time is within the period.
-- roles: payments.succeeded, payments.provider_ref
WITH booked AS MATERIALIZED (
  SELECT b.id, b.tenant, max(b.at) AS at
  FROM (
    SELECT NULL::text AS id, NULL::text AS tenant, $1::timestamptz AS at WHERE false
-- if refunds
    UNION ALL
    SELECT r.payment_id, r.tenant, r.created_at FROM refunds r
    WHERE r.created_at_raw > {$1 as refunds.created_at} AND r.created_at <= $2::timestamptz AND r.is_booked
-- end
-- if payments.refunded, payments.updated_at
    UNION ALL
    SELECT p.id, p.tenant, p.changed_at FROM {payments: changed} p WHERE p.is_refunded AND {$1 touched payments.changed_at}
-- end
  ) b
  GROUP BY b.id, b.tenant
)
SELECT b.at,
{compared_columns}
FROM booked b
JOIN payments p ON p.id_raw = {b.id as payments.id} AND (p.tenant = b.tenant) IS NOT FALSE
WHERE (b.at, b.id) > ($4::timestamptz, $5::text) AND b.at <= $2::timestamptz AND p.status IN ('succeeded', 'refunded')
ORDER BY b.at, b.id
LIMIT $3::bigint
