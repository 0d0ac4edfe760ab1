-- After own_rows.sql and an entry `seen` with a `provider` and a `charge` in the format of a lookup: the operation `charge`, $2.
-- It stands in for the pending row that a charge lacks, and it is done when a paid row stores one of its ids.
rowless AS MATERIALIZED (
  SELECT s.provider, coalesce(
-- if orders.total
      -- A pending row would have the order's price, to which the provider's checkout has applied tax or a coupon.
      (SELECT (s.charge ->> 'subtotal')::bigint FROM orders o
      WHERE o.id_raw = {(s.charge ->> 'order') as orders.id} AND {total of o in (s.charge ->> 'currency')} = (s.charge ->> 'subtotal')::bigint LIMIT 1),
-- end
      (s.charge ->> 'amount')::bigint) AS amount,
    upper(s.charge ->> 'currency') AS currency,
    coalesce((s.charge ->> 'created_at')::timestamptz, now()) AS created_at, coalesce(paid.order_id, nullif(s.charge ->> 'order', '')) AS order_id,
    paid.id AS payment_id, paid.status AS payment_status, coalesce(paid.provider_ref, $2::text) AS provider_ref,
    CASE WHEN paid.id IS NULL THEN 'processing' ELSE 'done' END AS status,
    encode(sha256(convert_to($2::text || '|' || coalesce(paid.id, ''), 'UTF8')), 'hex') AS version
  FROM seen s
  LEFT JOIN LATERAL (
    SELECT p.id, p.order_id, p.status, p.provider_ref
    FROM jsonb_array_elements(coalesce(s.charge -> 'aliases', '[]'::jsonb) || to_jsonb($2::text)) AS a (ref)
    JOIN {payments: same charge} p ON p.provider_ref_raw = {(a.ref ->> 0) as payments.provider_ref}
    WHERE p.status IN ('succeeded', 'refunded')
    ORDER BY p.id_raw
    LIMIT 1
  ) paid ON true
  -- A tenant may be called `charge` too.
  WHERE $1::text = 'charge' AND s.charge ->> 'ref' = $2::text AND NOT EXISTS (SELECT 1 FROM own_key) AND NOT EXISTS (SELECT 1 FROM own_payments)
),
