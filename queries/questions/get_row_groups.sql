-- The payment methods and provider accounts of the unfinished payments, the accounts that are in use, and the oldest paid payment.
-- $1 timestamptz: an account is in use if it has a payment since then, or the newest payment of all; $2 bigint: the row limit.
-- roles: payments.succeeded
SELECT g.method, g.account, bool_or(g.kind = 'recent') AS is_recent, min(g.at) FILTER (WHERE g.kind = 'unfinished') AS oldest_unfinished,
  max(g.at) FILTER (WHERE g.kind = 'recent') AS newest, min(g.at) FILTER (WHERE g.kind = 'paid') AS oldest_paid
FROM (
  SELECT lower(coalesce(p.provider, '')) AS method, nullif(p.provider_account, '') AS account, 'unfinished' AS kind, p.created_at AS at
  FROM payments p
  WHERE p.is_unfinished
  UNION ALL
  (SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), 'paid', p.created_at
  FROM payments p WHERE p.status IN ('succeeded', 'refunded') ORDER BY p.created_at_raw LIMIT 1)
-- if payments.provider_account
  UNION ALL
  SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), 'recent', p.created_at
  FROM payments p
  WHERE p.created_at_raw >= {$1 as payments.created_at}
  UNION ALL
  (SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), 'recent', p.created_at FROM payments p ORDER BY p.created_at_raw DESC LIMIT 1)
-- end
) g
WHERE $1::timestamptz IS NOT NULL
GROUP BY g.method, g.account
ORDER BY g.method, g.account
LIMIT $2::bigint
