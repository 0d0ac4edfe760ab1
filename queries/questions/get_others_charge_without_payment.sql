-- Charges without a payment in our database, from the settlement that the service imports and from
-- loaded reports. Charges that were refunded in full are left out.
-- $1 timestamptz: the start time; $2 bigint: the row limit.
-- No record is named, because our database does not know who these charges belong to.
-- roles: payments.provider_ref, settlement_lines or installed
WITH orphans AS (
  SELECT NULL::text AS scope, NULL::text AS key, NULL::text AS order_id, o.ref, o.at, o.amount, o.currency, o.what
  FROM (
  SELECT s.provider_ref AS ref, s.at, s.amount, s.currency, 
      concat('charge', ' of ' || s.provider, ' in report ' || s.report, ', with no payment in our database') AS what
    FROM settlement_lines s
    WHERE s.type = 'charge' AND s.imported_at_raw >= {$1 as settlement_lines.imported_at}
      AND NOT EXISTS (SELECT 1 FROM payments p WHERE p.provider_ref_raw = {s.provider_ref as payments.provider_ref} AND {p.provider may be s.provider})
      AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.provider_ref_raw = {s.provider_ref as idempotency_keys.provider_ref} AND {k.provider may be s.provider})
      AND NOT EXISTS (
        SELECT 1 FROM settlement_lines z
        WHERE z.provider_ref_raw = s.provider_ref_raw AND {z.provider may be s.provider} AND z.type IN ('refund', 'chargeback') AND abs(z.amount) >= abs(s.amount)
      )
  ) o
  -- if installed
  UNION ALL
  -- A charge that is in two reports counts once.
  SELECT DISTINCT ON (r.provider, b.ref) NULL, NULL, b.order_id, b.ref, coalesce(b.at, r.at), b.theirs_amount, b.theirs_currency,
    'charge of ' || r.provider || ' in report ' || r.name || ', with no payment in our database'
  FROM unstuck.settlement_break b
  JOIN unstuck.settlement_report r ON r.load_id = b.load_id AND r.withdrawal IS NULL
  WHERE b.kind = 'orphan' AND r.at >= $1::timestamptz
    AND NOT EXISTS (SELECT 1 FROM payments p WHERE p.provider_ref_raw = {b.ref as payments.provider_ref} AND {p.provider may be r.provider})
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_alias a JOIN payments p ON p.provider_ref_raw = {a.ref as payments.provider_ref} AND {p.provider may be r.provider}
      WHERE a.load_id = b.load_id AND a.line = b.line
    )
    AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE k.provider_ref_raw = {b.ref as idempotency_keys.provider_ref} AND {k.provider may be r.provider})
    AND NOT EXISTS (
      SELECT 1 FROM unstuck.settlement_row z JOIN unstuck.settlement_report y ON y.load_id = z.load_id AND y.withdrawal IS NULL
      WHERE z.ref = b.ref AND y.provider = r.provider AND z.kind IN ('refund', 'chargeback') AND abs(z.amount) >= abs(b.theirs_amount)
    )
    AND NOT EXISTS (
      SELECT 1 FROM settlement_lines z
      WHERE z.provider_ref_raw = {b.ref as settlement_lines.provider_ref} AND {z.provider may be r.provider} AND z.type IN ('refund', 'chargeback') AND abs(z.amount) >= abs(b.theirs_amount)
    )
    AND NOT EXISTS (
      SELECT 1 FROM settlement_lines s WHERE s.provider_ref_raw = {b.ref as settlement_lines.provider_ref} AND {s.provider may be r.provider}
        AND s.type = 'charge' AND s.imported_at_raw >= {$1 as settlement_lines.imported_at})
  -- end
)
SELECT f.scope, f.key, f.order_id, f.ref, f.at, f.amount, f.currency, f.what
FROM orphans f
ORDER BY f.at DESC, f.ref, f.what
LIMIT $2::bigint
