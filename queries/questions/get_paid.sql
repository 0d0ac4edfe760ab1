-- The newest paid payments of a provider, which calibration looks up.
-- $1 text: the provider; $2 bigint: the row limit; $3 bigint: their least age in seconds.
WITH candidates AS NOT MATERIALIZED (
  SELECT p.scope, p.key, p.id, p.tenant, p.reference, p.order_id, p.provider_key, p.provider_ref, p.provider_account, p.amount, p.currency,
    p.created_at, p.created_at_raw, p.changed_at
  FROM payments p
  WHERE p.is_succeeded AND {p.provider may be $1} AND ($3::bigint = 0 OR p.created_at_raw <= {$3 seconds before payments.created_at})
),
paid AS MATERIALIZED (
-- if payments.scanned_for_created
  -- Sorting all rows takes several times as long as scanning them, so the older ones are read only if these are too few.
  (SELECT p.* FROM candidates p WHERE p.created_at_raw > (SELECT {1209600 seconds before payments.created_at}) ORDER BY p.created_at_raw DESC LIMIT $2::bigint)
  UNION ALL
  (SELECT p.* FROM candidates p WHERE p.created_at_raw <= (SELECT {1209600 seconds before payments.created_at}) ORDER BY p.created_at_raw DESC LIMIT $2::bigint)
-- else
  SELECT p.* FROM candidates p ORDER BY p.created_at_raw DESC
-- end
  LIMIT $2::bigint
),
codes AS MATERIALIZED (
  SELECT p.id, p.tenant, min(o.code) AS code FROM paid p JOIN orders o ON o.id_raw = {p.order_id as orders.id} AND {orders o in p.tenant}
  GROUP BY p.id, p.tenant
),
records AS MATERIALIZED (
  SELECT p.id, p.tenant, min(k.provider_key) AS provider_key, min(k.provider_ref) AS provider_ref
  FROM paid p JOIN idempotency_keys k ON {idempotency_keys k of p.scope, p.key}
  GROUP BY p.id, p.tenant
)
SELECT p.scope, p.key, p.id AS payment_id, p.reference, p.order_id, c.code AS order_code,
  nullif(coalesce(r.provider_key, p.provider_key), '') AS provider_key, coalesce(r.provider_ref, p.provider_ref) AS provider_ref,
  nullif(p.provider_account, '') AS provider_account, p.amount, p.currency, p.created_at, p.changed_at
FROM paid p
LEFT JOIN codes c ON c.id = p.id AND (c.tenant = p.tenant) IS NOT FALSE
LEFT JOIN records r ON r.id = p.id AND (r.tenant = p.tenant) IS NOT FALSE
-- if idempotency_keys.provider_ref, not payments.record
UNION ALL
-- Without a link to payments, a finished record that stores a charge is the only row that has both the key and the id.
(SELECT k.scope, k.key, k.payment_id, NULL, k.order_id, NULL, nullif(k.provider_key, ''), k.provider_ref, NULL, k.amount, k.currency,
  k.created_at, k.changed_at
FROM idempotency_keys k
WHERE k.is_done AND k.provider_ref IS NOT NULL AND {k.provider may be $1}
  AND ($3::bigint = 0 OR k.created_at_raw <= {$3 seconds before idempotency_keys.created_at})
ORDER BY k.created_at_raw DESC
LIMIT $2::bigint)
-- end
ORDER BY created_at DESC, key
