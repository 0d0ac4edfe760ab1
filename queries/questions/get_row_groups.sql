-- The payment methods and provider accounts of the unfinished payments, and the accounts that are in use.
-- $1 timestamptz: an account is in use if it has a payment since then, or the newest payment of all; $2 bigint: the row limit.
-- roles: payments.succeeded
SELECT g.method, g.account, bool_or(g.is_recent) AS is_recent, min(g.unfinished_at) AS oldest_unfinished
FROM (
  SELECT lower(coalesce(p.provider, '')) AS method, nullif(p.provider_account, '') AS account, false AS is_recent, p.created_at AS unfinished_at
  FROM payments p
  WHERE p.is_unfinished
-- if payments.provider_account
  UNION ALL
  SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), true, NULL::timestamptz
  FROM payments p
  WHERE p.created_at_raw >= {$1 as payments.created_at}
  UNION ALL
  (SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), true, NULL::timestamptz FROM payments p ORDER BY p.created_at_raw DESC LIMIT 1)
-- end
) g
WHERE $1::timestamptz IS NOT NULL
GROUP BY g.method, g.account
ORDER BY g.method, g.account
LIMIT $2::bigint
