-- One operation in full: its record, its payment and the other payments of its order.
-- $1 text: scope; $2 text: key; $3 text: the order as a person or the provider named it, for an operation whose rows name none;
-- $4 text: the payment that the provider's charge names, for a key with several payment rows or with none that is linked;
-- $5 text: for a charge without a row, a JSON object with its `provider` and the `charge`.
-- last_attempt_at is the last time a charge may have been sent: the latest charge call, or the
-- latest lease taken by anybody but an operator.
-- worker_lease is the lease in the service's own rows, regardless of any hold.
-- reads: single
WITH
-- if distributed
operations AS MATERIALIZED (SELECT $1::text AS scope, $2::text AS key),
{near_rows}
,
-- end
{own_rows}
-- if payments.provider_ref, not distributed
seen AS (
  SELECT $5::text::jsonb ->> 'provider' AS provider, $5::text::jsonb -> 'charge' AS charge
),
{rowless_charge}
-- end
-- if payments.tied
tie AS MATERIALIZED (
  SELECT coalesce($4::text, (SELECT d.payment_id FROM decided d)
  -- if installed
    , (
      SELECT r.payment_id FROM unstuck.approval_request r
      WHERE r.scope = $1::text AND r.key = $2::text AND r.expires_at > now()
        AND NOT EXISTS (SELECT 1 FROM unstuck.approval_decision a WHERE a.request = r.id AND a.verdict <> 'approved')
      ORDER BY r.id DESC
      LIMIT 1)
  -- end
  ) AS payment_id
),
-- end
shown_payment AS (
  SELECT p.* FROM (
    SELECT o.* FROM own_payments o
-- if installed, payments, payments.last
    UNION ALL
    SELECT i.* FROM payments i
    WHERE i.id_raw = {(SELECT d.payment_id FROM decided d WHERE d.state = 'finished') as payments.id} AND {payments i in own tenant}
      AND NOT EXISTS (SELECT 1 FROM own_payments o)
-- end
-- if payments.tied
    UNION ALL
    SELECT u.* FROM payments u
    WHERE u.id_raw = {(SELECT t.payment_id FROM tie t) as payments.id} AND
    {unlinked_payment}
-- end
  ) p
  ORDER BY (p.id = $4::text AND p.is_unfinished) IS NOT TRUE,
    -- A row that a retry left open is a payment of its own only if it was sent with another provider key.
    (p.is_succeeded AND ((SELECT k.is_open FROM own_key k)
      OR NOT EXISTS (SELECT 1 FROM own_payments u WHERE u.is_unfinished AND u.provider_key <> p.provider_key))) IS NOT TRUE,
    p.urgency, p.created_at DESC, p.id_raw
  LIMIT 1
),
line AS MATERIALIZED (
  SELECT coalesce(k.created_at, pay.created_at) AS created_at, k.fingerprint, k.response_code::int AS response_code, pay.id AS own_payment,
    nullif(coalesce(k.provider_key, pay.provider_key), '') AS provider_key,
    greatest(k.created_at, k.locked_at, pay.locked_at, called.last_at, taken.last_at) AS last_attempt_at,
    lease.until AS worker_lease, k.is_open IS TRUE AS has_open_record, pay.step_columns,
    k.key IS NOT NULL AS has_record, k.is_done IS TRUE AS is_record_done, CASE WHEN k.is_failed IS NOT TRUE THEN k.expires_at END AS expires_at,
  {record_columns}
  ,
  {service_error}
  FROM own_key k
  FULL JOIN shown_payment pay ON true
  {its_history}
  WHERE k.key IS NOT NULL OR NOT pay.needs_record
-- if payments.provider_ref, not distributed
  UNION ALL
  SELECT c.created_at, NULL, NULL, c.payment_id, NULL, c.created_at, NULL, false, NULL, false, false, NULL,
    $1::text, $2::text, c.order_id, c.payment_id, c.status, c.payment_status, NULL, NULL, NULL, NULL,
    c.amount, c.currency, c.provider, c.provider_ref, c.created_at, c.created_at, NULL, c.version, NULL
  FROM rowless c
-- end
),
-- The entries from here on name no row of the query around them, so each shard can answer them.
its AS MATERIALIZED (
  SELECT l.scope, l.key, l.own_payment, l.provider,
    coalesce(l.order_id,
      {order_of_finished_record}
      , $3::text
-- if installed
      -- An approver works on the order that the plan was made for.
      , (
        SELECT r.order_id FROM unstuck.approval_request r
        WHERE r.scope = $1::text AND r.key = $2::text AND r.expires_at > now()
          AND NOT EXISTS (SELECT 1 FROM unstuck.approval_decision a WHERE a.request = r.id AND a.verdict <> 'approved')
        ORDER BY r.id DESC
        LIMIT 1
      )
-- end
      , (SELECT d.order_id FROM decided d)
    ) AS order_id,
    coalesce(l.provider_ref, (SELECT d.provider_ref FROM decided d WHERE d.state = 'finished' AND l.status = 'done')) AS provider_ref
  FROM line l
),
wanted AS MATERIALIZED (
  SELECT i.own_payment AS payment_id, i.order_id, x.tenant, (SELECT l.created_at FROM line l) AS since FROM its i, own_tenant x
),
{purchases}
,
siblings AS MATERIALIZED (
  (SELECT p.id, p.status, p.amount, p.currency, p.provider_ref, p.scope, p.key, p.created_at
  FROM purchase_rows p
  WHERE p.id IS DISTINCT FROM (SELECT i.own_payment FROM its i)
  ORDER BY p.status <> 'succeeded', p.status = 'failed', p.created_at, p.id_raw
  LIMIT 20)
-- if payments.last, idempotency_keys.order_id
  UNION ALL
  -- If the payment row is written last or never, another record of the order represents its
  -- payment.
  (SELECT 'of key ' || k.key, CASE WHEN k.is_open THEN 'unknown' ELSE 'succeeded' END, k.amount, k.currency, k.provider_ref, k.scope, k.key, k.created_at
  FROM idempotency_keys k
  WHERE k.order_id_raw = {(SELECT i.order_id FROM its i) as idempotency_keys.order_id} AND {idempotency_keys k ordered in own tenant}
    AND (k.scope, k.key) <> ($1::text, $2::text)
  -- if payments
    AND k.is_open
  -- else
    AND (k.is_open OR (k.is_done AND coalesce(k.response_code, 200) BETWEEN 200 AND 299))
  -- end
  ORDER BY k.created_at, k.key
  LIMIT 20)
-- end
),
{order_standing}
,
{correction_facts}
,
-- if retried
{other_attempts}
,
-- end
carriers AS MATERIALIZED (
  SELECT CASE WHEN p.id = (SELECT i.own_payment FROM its i) THEN p.tenant || '/' || p.id ELSE p.id END AS id, p.created_at FROM {payments: same charge} p
  -- The first condition is decided before the scan, which a table without an index would otherwise get for nothing.
  WHERE (SELECT i.provider_ref FROM its i) IS NOT NULL
    AND p.provider_ref_raw = {(SELECT i.provider_ref FROM its i) as payments.provider_ref}
    AND {p.provider may be (SELECT i.provider FROM its i)}
    AND (p.id IS DISTINCT FROM (SELECT i.own_payment FROM its i) OR p.tenant <> (SELECT x.tenant FROM own_tenant x))
-- if not payments.record
    -- Nothing links a finished record to its payment, so the payment that stores its charge is its own.
    AND (SELECT l.has_open_record OR l.own_payment IS NOT NULL FROM line l)
-- end
)
SELECT l.created_at, l.fingerprint, l.response_code, l.provider_key, l.last_attempt_at, l.worker_lease, l.has_open_record,
  l.scope, l.key, i.order_id, l.own_payment AS payment_id, l.status, l.payment_status, l.recovery_point, l.lease_until, l.lease_holder, l.attempt,
  l.amount, l.currency, l.provider, i.provider_ref, l.first_key_use, l.changed_at, l.owner, l.version, l.service_error,
  (
    SELECT coalesce(jsonb_agg(jsonb_build_object('payment_id', o.id, 'status', o.status, 'amount', o.amount, 'currency', o.currency,
      'provider_ref', o.provider_ref, 'scope', o.scope, 'key', o.key) ORDER BY o.created_at, o.id), '[]'::jsonb)
    FROM siblings o
  ) AS siblings,
  l.step_columns, ordered.code AS step_order_code,
  CASE WHEN {has orders.paid} AND ordered.standing <> 'missing' THEN ordered.standing IN ('paid', 'later') END AS is_order_paid,
  jsonb_strip_nulls(jsonb_build_object(
    'order', CASE WHEN ordered.standing IS NOT NULL THEN jsonb_build_object('standing', ordered.standing, 'status', ordered.status,
      'tenant', ordered.tenant, 'version', ordered.version, 'must_be_paid', ordered.must_be_paid, 'has_other_payment', ordered.has_other_payment,
      'may_be_held', ordered.standing = 'unpaid' AND NOT ordered.is_waiting) END,
    'tenant', (SELECT x.tenant FROM own_tenant x),
    'is_record_done', l.is_record_done,
    'is_record_open', l.has_open_record,
-- if payments.tied
    'is_payment_only_tied', l.own_payment IS NOT NULL AND NOT EXISTS (SELECT 1 FROM own_payments),
-- end
-- if payments.finished_here, payments.order_id
    'lacks_order', CASE WHEN i.own_payment IS NOT NULL AND i.order_id IS NULL THEN
      {paid_have_orders}
    END,
-- end
-- if payments.finished_here, idempotency_keys, not payments.record_key
    -- A crash can lose the link, or there is none. Middleware writes its record just before the payment.
    'possible_record', CASE WHEN NOT l.has_record THEN (
      SELECT min(k.key) FROM idempotency_keys k
      WHERE k.is_open AND k.created_at_raw >= {(l.created_at - interval '1 minute') as idempotency_keys.created_at}
        AND k.created_at_raw <= {(l.created_at + interval '5 seconds') as idempotency_keys.created_at}
        AND NOT EXISTS (SELECT 1 FROM payments p WHERE {payments p of k.scope, k.key})) END,
-- end
-- if payments, idempotency_keys, not payments.record_key, not distributed
    -- A payment that was finished before the record began is not its own, and neither is one that another record accounts for.
    'possible_payment', CASE WHEN l.has_open_record AND l.own_payment IS NULL THEN (
      SELECT u.id FROM payments u
      WHERE u.created_at_raw >= {(l.created_at - interval '1 day') as payments.created_at}
        AND u.created_at_raw <= {(l.created_at + interval '1 hour') as payments.created_at}
        AND u.status <> 'failed' AND greatest(u.created_at, u.changed_at) >= l.created_at - CASE WHEN u.is_unfinished THEN interval '1 minute' ELSE interval '0' END
        AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE {idempotency_keys k of u.scope, u.key})
      ORDER BY abs(extract(epoch FROM u.created_at - l.created_at)) LIMIT 1) END,
-- end
    'purchases', (SELECT k.document FROM purchases k),
-- if orders.total
    'order_total', (SELECT {total of o in l.currency} FROM purchase_orders o WHERE o.id_raw = {i.order_id as orders.id} LIMIT 1),
-- end
-- if retried
    'purchase_version', (SELECT v.version FROM purchase_version v),
-- end
    'final_payment', (
      SELECT jsonb_build_object('failure_reason', f.failure_reason, 'obstacle', f.obstacle, 'has_record', l.has_record
-- if installed
        , 'is_failed_on_statement', EXISTS (
          SELECT 1 FROM unstuck.action_log a
          WHERE a.scope = $1::text AND a.key = $2::text AND a.entry = 'outcome' AND a.result = 'done' AND a.action IN ('fail', 'not_charged')
            AND a.data -> 'expect' ? 'statement' AND a.data ->> 'version' = l.version)
-- end
      ) FROM correction_facts f),
    'is_charge_only_decided', l.provider_ref IS NULL AND i.provider_ref IS NOT NULL,
-- if installed
    'approval_limit', jsonb_build_object('minor', (SELECT v.amount FROM unstuck.approval_limit v WHERE v.currency = upper(l.currency))),
    -- The newest decision to mark the payment as paid, if it expired although its step was taken. A command that failed or was killed
    -- does not count as taken.
    'fruitless_decision', (
      SELECT d.id FROM (
        SELECT x.* FROM unstuck.decision x WHERE x.scope = $1::text AND x.key = $2::text AND x.action = 'adopt' ORDER BY x.id DESC LIMIT 1
      ) d
      JOIN unstuck.action_log intent ON intent.id = d.intent_id
      WHERE d.state IN ('open', 'expired') AND d.not_after < now() AND d.worker IS NULL AND (intent.data -> 'command' IS NULL OR EXISTS (
        SELECT 1 FROM unstuck.action_log c
        WHERE c.scope = d.scope AND c.key = d.key AND c.action = 'command' AND c.result = 'done' AND c.data -> 'resume_id' = to_jsonb(d.id)))),
-- end
-- if payments.provider_ref, not distributed
    'is_rowless_charge', EXISTS (SELECT 1 FROM rowless),
-- end
-- if payments.resent, installed
    -- A charge may have been resent before it had a row.
    'sent_by_decision', (
      SELECT max(d.id) FROM unstuck.decision d
      WHERE d.action = 'adopt' AND ((d.scope = $1::text AND d.key = $2::text) OR d.provider_ref = l.provider_ref) AND (
        SELECT bool_or(c.result = 'started') AND NOT bool_or(c.result = 'failed') FROM unstuck.action_log c
        WHERE c.scope = d.scope AND c.key = d.key AND c.action = 'command' AND c.data -> 'resume_id' = to_jsonb(d.id))),
-- end
    'key_payments', (
      SELECT jsonb_agg(jsonb_build_object('payment', o.id, 'provider_ref', o.provider_ref, 'provider_key', nullif(o.provider_key, ''),
        'status', CASE WHEN o.status IN ('created', 'pending', 'unknown', 'succeeded', 'failed') THEN to_jsonb(o.status)
          ELSE jsonb_build_object('unrecognised', o.status) END) ORDER BY o.created_at, o.id)
      FROM (SELECT p.* FROM own_payments p WHERE p.id <> (SELECT x.own_payment FROM its x) ORDER BY p.created_at DESC LIMIT 20) o)
  )) AS row_facts,
  l.expires_at,
  (SELECT c.id FROM carriers c ORDER BY c.created_at, c.id LIMIT 1) AS ref_owner
FROM line l
CROSS JOIN its i
LEFT JOIN order_standing ordered ON true
LIMIT 1
