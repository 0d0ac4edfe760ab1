-- The operations `escalated` that were escalated, are not claimed and have not ended.
unclaimed AS MATERIALIZED (
  SELECT n.scope, n.key, n.owner, n.operator, n.at, n.note
  FROM (
    SELECT m.scope, m.key, m.owner, m.operator, m.at, m.note, m.kind, row_number() OVER (PARTITION BY m.scope, m.key ORDER BY m.id DESC) AS nth
    FROM unstuck.note m
    WHERE m.kind IN ('hand over', 'claim')
  ) n
  WHERE n.nth = 1 AND n.kind = 'hand over'
),
unclaimed_keys AS MATERIALIZED (
  SELECT n.scope, n.key, k.is_done FROM unclaimed n JOIN idempotency_keys k ON {idempotency_keys k of n.scope, n.key}
),
unclaimed_payments AS MATERIALIZED (
  SELECT DISTINCT ON (n.scope, n.key) n.scope, n.key, p.is_unfinished, p.needs_record, p.amount, p.currency
  FROM unclaimed n JOIN payments p ON {payments p is n.scope, n.key}
  ORDER BY n.scope, n.key, p.urgency, p.created_at DESC, p.id_raw
),
escalated AS (
  SELECT n.scope, n.key, n.owner, n.operator, n.at, n.note, p.amount, p.currency
  FROM unclaimed n
  LEFT JOIN unclaimed_keys k ON k.scope = n.scope AND k.key = n.key
  LEFT JOIN unclaimed_payments p ON p.scope = n.scope AND p.key = n.key
-- if payments.unfinished
  WHERE (p.is_unfinished IS NOT TRUE AND CASE WHEN k.key IS NULL THEN NOT p.needs_record ELSE k.is_done END) IS NOT TRUE
-- else
  WHERE k.is_done IS NOT TRUE
-- end
),
