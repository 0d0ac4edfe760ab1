-- Settlement reports that were loaded completely and not withdrawn, newest first.
-- $1 bigint: the row limit. Amounts are minor units by currency.
-- roles: payments.succeeded, payments.amount, payments.currency
SELECT r.hash, r.name, r.provider, r.lines, r.matched, r.at AS loaded_at, r.from_at, r.to_at, r.ours, r.theirs, r.stated
FROM unstuck.settlement_report r
WHERE r.withdrawal IS NULL
ORDER BY r.at DESC, r.load_id DESC
LIMIT $1::bigint
