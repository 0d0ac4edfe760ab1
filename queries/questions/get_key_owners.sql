-- The operations that send these keys to the provider. It runs only for a charge with an unexpected
-- key.
-- $1 text[]: provider keys; $2 timestamptz: about when the operation began; $3 text: its scope.
-- roles: idempotency_keys.provider_key or payments.provider_key
WITH around AS (
  SELECT $2::timestamptz AS at
),
owners AS MATERIALIZED (
  SELECT o.provider_key, o.scope, o.key, max(o.order_id) AS order_id
  FROM (
  {keyed_operations}
  ) o
  WHERE o.provider_key = ANY ($1::text[])
    -- A payment and a record that are not linked may be one operation under two names.
    AND ({has payments.record} OR (o.scope = 'payment') = ($3::text = 'payment'))
  GROUP BY o.provider_key, o.scope, o.key
)
-- if distributed
, operations AS (SELECT DISTINCT o.scope, o.key FROM owners o),
{near_rows}
-- end
SELECT c.provider_key, c.scope, c.key, coalesce(c.order_id, pay.order_id) AS order_id
FROM owners c
{latest_payment}
ORDER BY c.provider_key, c.scope, c.key
LIMIT 50
