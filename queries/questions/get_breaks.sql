-- The open breaks between settlement reports and our database, oldest first.
-- $1 bigint: the row limit.
-- A break that is in two reports counts once. Acknowledged breaks are left out, and so are those
-- that were resolved later: our payment arrived, a later report has it, the charge was reversed
-- before the money was received, or a report shows that a charge without a row was refunded in full.
-- A charge without a row is given to the payment of its amount that was marked as not charged on a statement at about its time.
-- roles: payments.succeeded, payments.amount, payments.currency
-- if distributed
WITH broken AS MATERIALIZED (
  SELECT x.payment_id, x.ref FROM unstuck.settlement_break x
  UNION
  SELECT NULL, a.ref FROM unstuck.settlement_break x JOIN unstuck.settlement_alias a ON a.load_id = x.load_id AND a.line = x.line
),
near_payments AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.id_raw IN (SELECT {b.payment_id as payments.id} FROM broken b)
),
near_payments_by_ref AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.provider_ref_raw IN (SELECT {b.ref as payments.provider_ref} FROM broken b)
)
-- end
SELECT b.id, b.kind, b.provider, b.ref, b.scope, b.key, b.order_id, coalesce(b.payment_id, denied.payment_id) AS payment_id, b.ours_amount, b.ours_currency, b.theirs_amount, b.theirs_currency,
  b.at, b.first_seen, n.owner, b.report, b.line
FROM (
  SELECT u.id, u.kind, u.provider, u.ref, u.scope, u.key, u.order_id, u.payment_id, u.ours_amount, u.ours_currency, u.theirs_amount, u.theirs_currency,
    u.at, u.first_seen, u.report, u.line, u.load_id
  FROM (
    SELECT x.id, x.kind, r.provider, x.ref, x.scope, x.key, x.order_id, x.payment_id, x.ours_amount, x.ours_currency, x.theirs_amount, x.theirs_currency,
      x.at, r.at AS first_seen, r.hash AS report, x.line, x.load_id,
      row_number() OVER (PARTITION BY r.provider, x.kind, coalesce(x.ref, x.payment_id, x.id::text) ORDER BY x.id) AS nth
    FROM unstuck.settlement_break x
    JOIN unstuck.settlement_report r ON r.load_id = x.load_id AND r.withdrawal IS NULL
  ) u
  WHERE u.nth = 1
  ORDER BY u.first_seen, u.id
) b
LEFT JOIN LATERAL (
  SELECT left(w.owner, 500) AS owner FROM unstuck.note w WHERE w.scope = b.scope AND w.key = b.key AND w.owner IS NOT NULL ORDER BY w.id DESC LIMIT 1
) n ON true
LEFT JOIN LATERAL (
  SELECT d.payment_id FROM unstuck.approval_request a
  JOIN unstuck.approval_use u ON u.request = a.id
  JOIN unstuck.decision d ON d.scope = a.scope AND d.key = a.key AND d.approval = a.id AND d.state = 'finished'
  CROSS JOIN LATERAL (SELECT (a.plan -> 'record' ->> 'created_at')::timestamptz AS at) began
  WHERE b.kind = 'orphan' AND b.key IS NULL AND a.plan -> 'expect' ? 'statement' AND a.action <> 'adopt'
    AND a.amount = b.theirs_amount AND a.currency = b.theirs_currency
    AND (b.at NOT BETWEEN began.at - interval '1 day' AND d.at + interval '2 days') IS NOT TRUE
    AND NOT EXISTS (SELECT 1 FROM unstuck.decision x WHERE x.scope = d.scope AND x.key = d.key AND x.id > d.id AND x.state = 'finished')
  ORDER BY abs(extract(epoch FROM b.at - began.at))
  LIMIT 1
) denied ON true
-- The charge's current total, with each movement counted once, as in service_compare.sql.
LEFT JOIN LATERAL (
  SELECT sum(m.amount) AS amount, bool_or(m.is_part) AS partly
  FROM (
    SELECT e.amount, bool_or(e.part IS NOT NULL) AS is_part
    FROM (
      SELECT d.amount, d.part, d.minute, row_number() OVER (PARTITION BY d.amount, d.minute, CASE WHEN d.movement IS NULL THEN d.load_id END) AS nth
      FROM (
        SELECT DISTINCT ON (coalesce(x.movement, concat_ws(':', x.load_id, x.line))) x.load_id, x.movement, x.amount, x.part, date_trunc('minute', x.at) AS minute
        FROM unstuck.settlement_row x JOIN unstuck.settlement_report y ON y.load_id = x.load_id AND y.withdrawal IS NULL
        WHERE x.ref = b.ref AND x.kind IN ('charge', 'refund', 'chargeback') AND y.provider = b.provider AND (x.kind = 'charge' OR x.part = 'undone')
        ORDER BY coalesce(x.movement, concat_ws(':', x.load_id, x.line)), x.load_id
      ) d
    ) e
    GROUP BY e.amount, e.minute, e.nth
  ) m
) t ON true
WHERE NOT EXISTS (
  SELECT 1 FROM unstuck.action_log l
  WHERE l.scope = 'finding' AND l.key = 'rb_' || b.id AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done'
) AND CASE
  WHEN b.kind = 'missing' THEN t.amount IS NULL AND NOT EXISTS (
    SELECT 1 FROM unstuck.settlement_alias a JOIN unstuck.settlement_report y ON y.load_id = a.load_id AND y.withdrawal IS NULL WHERE a.ref = b.ref AND y.provider = b.provider
  ) AND NOT EXISTS (
    -- Stripe calls a payment pi_ and its charge ch_: a report may have only the other one, and the order.
    SELECT 1 FROM unstuck.settlement_row x JOIN unstuck.settlement_report y ON y.load_id = x.load_id AND y.withdrawal IS NULL
    WHERE lower(btrim(x.order_id, '# ')) = lower(btrim(b.order_id, '# ')) AND x.kind = 'charge' AND x.amount = b.ours_amount AND y.provider = b.provider
      AND (x.ref IS NULL OR b.ref IS NULL OR starts_with(x.ref, 'pi_') <> starts_with(b.ref, 'pi_'))
  )
  -- Reports may overlap, so the refunds of one report have to suffice. A positive line may be a failed refund,
  -- so it keeps the break open.
  WHEN b.kind = 'orphan' AND b.theirs_amount > 0 AND (
    SELECT max(m.amount) <= 0 AND -min(m.amount) >= b.theirs_amount
    FROM (
      SELECT sum(x.amount) AS amount
      FROM unstuck.settlement_row x JOIN unstuck.settlement_report y ON y.load_id = x.load_id AND y.withdrawal IS NULL
      WHERE x.ref = b.ref AND x.kind = 'refund' AND x.part IS DISTINCT FROM 'undone' AND y.provider = b.provider
      GROUP BY x.load_id
    ) m
  ) THEN false
  WHEN coalesce(t.amount, b.theirs_amount) <= 0 THEN EXISTS (SELECT 1 FROM near_payments p WHERE p.id_raw = {b.payment_id as payments.id} AND p.status = 'succeeded')
  ELSE NOT EXISTS (
    SELECT 1
    FROM (SELECT b.ref AS id UNION ALL SELECT a.ref FROM unstuck.settlement_alias a WHERE a.load_id = b.load_id AND a.line = b.line) i
    JOIN near_payments_by_ref p ON p.provider_ref_raw = {i.id as payments.provider_ref}
    WHERE {p.provider may be b.provider} AND p.status IN ('succeeded', 'refunded') AND upper(p.currency) = b.theirs_currency
      AND (p.amount = coalesce(t.amount, b.theirs_amount) OR (t.partly AND p.amount > t.amount))
  )
END
ORDER BY b.first_seen, b.id
LIMIT $1::bigint
