-- Everything else that is known about the operation of a record `k` and a payment `pay`, one of which may be missing.
CROSS JOIN LATERAL (
  SELECT coalesce(k.scope, pay.scope) AS scope, coalesce(k.key,
-- if single, payments.tenant
    CASE WHEN $2::text = pay.tenant || '/' || pay.id THEN $2::text END,
-- end
    pay.key) AS key
) op
LEFT JOIN LATERAL (
  SELECT count(*) AS payments, count(DISTINCT p.provider_key) AS provider_keys, string_agg(p.row_version, '|' ORDER BY p.id_raw) AS row_version,
    string_agg(p.row_text, '|' ORDER BY p.id_raw) AS row_text, min(p.created_at) AS first_at, max(p.changed_at) AS changed_at
  FROM near_payments p
  WHERE {payments p of op.scope, op.key}
) same ON true
LEFT JOIN LATERAL (
  SELECT min(r.at) AS first_at FROM near_api_requests r WHERE {api_requests r of op.scope, op.key}
) asked ON true
LEFT JOIN LATERAL (
  SELECT min(c.at) AS first_at, max(c.at) FILTER (WHERE c.is_charge) AS last_at
  FROM near_provider_calls c
  WHERE {provider_calls c of op.scope, op.key}
) called ON true
LEFT JOIN LATERAL (
  SELECT min(a.started_at) AS first_at, max(a.started_at) FILTER (WHERE starts_with(a.worker, 'operator:') IS NOT TRUE) AS last_at
  FROM near_attempts a
  WHERE {attempts a of op.scope, op.key}
) taken ON true
-- The lease in the service's own rows.
CROSS JOIN LATERAL (
  SELECT coalesce(k.lease_holder, pay.lease_holder) AS holder,
    greatest(k.lease_until, pay.lease_until
-- if single, idempotency_keys.leased, not payments.record_key
      -- This payment is not linked to a record, so every unexpired lease that may be its record's
      -- counts. That excludes the records of other orders, and requests of the last minute that are
      -- much newer than the payment.
      , (
        SELECT max(o.lease_until) FROM near_idempotency_keys_by_lease o
        WHERE k.key IS NULL AND o.may_be_open AND o.lease_until > now()
          AND (o.payment_id = pay.id OR o.order_id = pay.order_id OR o.key = pay.provider_key
            OR ((o.order_id <> pay.order_id) IS NOT TRUE
              AND (o.created_at > greatest(pay.created_at + interval '1 minute', now() - interval '1 minute')) IS NOT TRUE))
      )
-- end
    ) AS until
) lease
-- if installed
LEFT JOIN LATERAL (
  SELECT left(n.owner, 500) AS owner
  FROM unstuck.note n
  WHERE n.scope = op.scope AND n.key = op.key AND n.kind IN ('hand over', 'claim')
  ORDER BY n.id DESC
  LIMIT 1
) hand ON true
-- A person's hold. One that was written into the lease lasts until a worker overwrites it. An advisory one exists only in the log,
-- and gives way to a worker's live lease. The function unstuck.target_of applies the same conditions.
LEFT JOIN LATERAL (
  SELECT l.action, l.at, 'operator:' || l.operator AS holder, (l.data ->> 'until')::timestamptz AS until, l.data ? 'advisory' AS is_advisory
  FROM unstuck.action_log l
  WHERE l.scope = op.scope AND l.key = op.key AND l.entry = 'outcome' AND l.result = 'done' AND l.action IN ('hold', 'release')
  ORDER BY l.id DESC
  LIMIT 1
) hold ON hold.action = 'hold'
  AND CASE WHEN hold.is_advisory THEN hold.until > now() AND (lease.until > now()) IS NOT TRUE ELSE hold.until = lease.until END
-- else
CROSS JOIN (SELECT NULL::text AS owner) hand
CROSS JOIN (SELECT NULL::timestamptz AS at, NULL::text AS holder, NULL::timestamptz AS until, false AS is_advisory) hold
-- end
