-- Payments of a given amount in a time range, for a customer who knows only the amount and the
-- date.
-- $1 jsonb: the amounts that may be meant, [{"minor": 12840, "exponent": 2, "currency": "EUR"}]; $2 timestamptz: from;
-- $3 timestamptz: to, not included; $4 bigint: the row limit (the latest are kept).
-- roles: payments.amount
WITH asked AS (
  SELECT m.minor, m.minor * ('1e-' || m.exponent)::numeric AS major, m.currency
  FROM jsonb_to_recordset($1::jsonb) AS m (minor bigint, exponent text, currency text)
)
SELECT p.scope, p.key, p.order_id, p.id AS payment_id, 'amount and day' AS why, p.amount, p.currency, p.created_at AS at
FROM payments p
WHERE p.created_at_raw >= {$2 as payments.created_at} AND p.created_at_raw < {$3 as payments.created_at}
  AND EXISTS (
    SELECT 1 FROM asked a WHERE p.amount_raw = CASE WHEN p.is_major THEN a.major ELSE a.minor END AND (upper(p.currency) = a.currency) IS NOT FALSE
  )
ORDER BY p.created_at_raw DESC, p.id_raw
LIMIT $4::bigint
