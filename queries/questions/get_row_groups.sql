-- The payment methods and provider accounts of the unfinished payments, the accounts that are in use, and the oldest paid payment.
-- $1 timestamptz: an account is in use if it has a payment since then, or the newest payment of all; $2 bigint: the row limit.
-- `open_days` summarises the unfinished payments without a provider id by their day since 1970, which shows when an old one is reopened.
-- roles: payments.succeeded
SELECT g.method, g.account, bool_or(g.kind = 'recent') AS is_recent, min(g.oldest) FILTER (WHERE g.kind = 'unfinished') AS oldest_unfinished,
  max(g.newest) FILTER (WHERE g.kind = 'recent') AS newest, min(g.oldest) FILTER (WHERE g.kind = 'paid') AS oldest_paid,
  jsonb_object_agg(g.day::text, jsonb_build_object('count', g.payments, 'ids', g.ids, 'last_write', g.last_write))
    FILTER (WHERE g.day IS NOT NULL) AS open_days
FROM (
  SELECT r.method, r.account, r.kind, r.day, min(r.at) AS oldest, max(r.at) AS newest, count(*) AS payments,
    coalesce(sum(hashtext(r.id)), 0) AS ids, max(r.writer) AS last_write
  FROM (
    SELECT lower(coalesce(p.provider, '')) AS method, nullif(p.provider_account, '') AS account, 'unfinished' AS kind, p.created_at AS at,
      CASE WHEN p.provider_ref IS NULL AND isfinite(p.created_at) THEN floor(extract(epoch FROM p.created_at) / 86400)::bigint END AS day,
      p.id, p.row_writer AS writer
    FROM {payments: open} p
    WHERE p.is_unfinished
    UNION ALL
    (SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), 'paid', p.created_at, NULL::bigint,
      NULL::text, NULL::bigint
    FROM payments p WHERE p.status IN ('succeeded', 'refunded')
-- if payments.scanned_for_created
      -- Any paid row is a bound, and the first in the table leaves little to sort.
      AND p.created_at_raw <= (SELECT q.created_at_raw FROM payments q WHERE q.status IN ('succeeded', 'refunded') AND q.created_at_raw IS NOT NULL LIMIT 1)
-- end
    ORDER BY p.created_at_raw LIMIT 1)
-- if payments.provider_account
    UNION ALL
    SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), 'recent', p.created_at, NULL::bigint,
      NULL::text, NULL::bigint
    FROM payments p
    WHERE p.created_at_raw >= {$1 as payments.created_at}
    UNION ALL
    (SELECT lower(coalesce(p.provider, '')), nullif(p.provider_account, ''), 'recent', p.created_at, NULL::bigint,
      NULL::text, NULL::bigint
    FROM payments p ORDER BY p.created_at_raw DESC LIMIT 1)
-- end
  ) r
  GROUP BY r.method, r.account, r.kind, r.day
) g
WHERE $1::timestamptz IS NOT NULL
GROUP BY g.method, g.account
ORDER BY g.method, g.account
LIMIT $2::bigint
