-- id: I3
-- sentence: While a key is retained, a successful done record has exactly one succeeded payment, and a succeeded payment has a done record.
-- severity: critical
-- cadence: 10s
-- next: Open the record. The response that the client got does not match our database. Look the payment up at the provider before you do anything else.
-- needs: retention_s unless payments.updated_at
-- $1, $2 timestamptz: checks rows changed after $1 and up to $2. $3 jsonb: policy.
-- A record is finished by the worker that created it or took its lease. Both leave a timestamp
-- (creation or attempt), so the record's updated_at needs no index. Rule I5 covers payments whose
-- record is missing. A 202 response promises no outcome and is not checked.
-- Most keys have one successful record and one succeeded payment in the same time range, so only
-- the other keys are looked up. A second payment is found when its own time range is checked.
-- A payment that is still open or has failed later may belong to a response with a payment link, so it is
-- left to the provider. Without a retention, only a payment that had already failed is reported.
-- roles: payments.record, payments.succeeded, idempotency_keys.done, idempotency_keys.response_code
WITH odd AS MATERIALIZED (
  SELECT t.scope, t.key
  FROM (
    SELECT k.scope, k.key, k.is_done AS told, false AS paid
    FROM {idempotency_keys: changed 120} k
    WHERE k.created_at_raw {> ($1::timestamptz - interval '2 minutes') as idempotency_keys.created_at}
      AND k.created_at_raw <= {$2 as idempotency_keys.created_at}
-- if idempotency_keys.updated_at
      AND greatest(k.created_at, k.updated_at) > $1::timestamptz
-- end
      AND (k.is_open OR k.response_code BETWEEN 200 AND 299)
-- if attempts.record
    UNION ALL
    SELECT a.scope, a.key, false, false
    FROM attempts a
    WHERE a.attempt > 1 AND a.started_at_raw {> ($1::timestamptz - interval '2 minutes') as attempts.started_at}
      AND a.started_at_raw <= {$2 as attempts.started_at}
-- end
    UNION ALL
    SELECT p.scope, p.key, false, true
    FROM {payments: changed} p
    WHERE p.is_succeeded AND {$1 touched payments.changed_at}
  ) t
  GROUP BY t.scope, t.key
  HAVING (count(*) = 2 AND bool_or(t.told) AND bool_or(t.paid)) IS NOT TRUE
),
-- if distributed or payments.scanned_for_link
operations AS (SELECT o.scope, o.key FROM odd o),
{gathered_rows}
,
-- end
worked_on AS (
  SELECT k.scope, k.key, k.order_id, k.is_done, k.is_open, k.recovery_point, k.provider_ref, k.response_code, k.created_at, k.changed_at AS updated_at
  FROM odd o
  JOIN near_idempotency_keys k ON {idempotency_keys k of o.scope, o.key}
),
told AS (
  SELECT k.scope, k.key, k.order_id, k.provider_ref, k.response_code, k.updated_at, paid.n, paid.id, paid.amount, paid.currency
  FROM worked_on k
  LEFT JOIN LATERAL (
    SELECT count(*) FILTER (WHERE p.is_paid) AS n, min(p.id) FILTER (WHERE p.is_paid) AS id,
      min(p.amount) FILTER (WHERE p.is_paid) AS amount, min(p.currency) FILTER (WHERE p.is_paid) AS currency,
      count(*) AS payments,
      bool_and((p.is_failed AND p.changed_at <= k.updated_at + interval '10 seconds') IS TRUE) AS had_failed
    FROM (
      SELECT p.id, p.amount, p.currency, p.is_failed, p.changed_at, p.status IN ('succeeded', 'refunded') AS is_paid
      FROM near_payments p
      WHERE {payments p of k.scope, k.key}
    ) p
  ) paid ON true
  WHERE k.is_done AND k.response_code BETWEEN 200 AND 299 AND k.response_code <> 202 AND paid.n <> 1
    AND (paid.had_failed OR paid.payments = 0 OR paid.n > 1)
    AND k.updated_at <= (SELECT now() - interval '1 second' * coalesce(($3::jsonb ->> 'grace_s')::bigint, 0))
    AND coalesce(k.created_at > (SELECT now() - interval '1 second' * ($3::jsonb ->> 'retention_s')::bigint), paid.had_failed)
),
paid AS (
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.changed_at AS updated_at, k.recovery_point
  FROM worked_on k
  JOIN near_payments p ON {payments p of k.scope, k.key} AND p.is_succeeded
  WHERE k.is_open AND p.changed_at <= (SELECT now() - interval '1 second' * coalesce(($3::jsonb ->> 'grace_s')::bigint, 0))
    AND p.created_at > (SELECT now() - interval '1 second' * ($3::jsonb ->> 'retention_s')::bigint)
)
SELECT
  b.scope, b.key, b.order_id, b.payment_id, b.ref, b.amount, b.currency, b.at, b.detail
FROM (
  SELECT t.scope, t.key, t.order_id, t.id AS payment_id, t.provider_ref AS ref, t.amount, t.currency, t.updated_at AS at,
    'the client got ' || t.response_code::text || ', but our database has ' || t.n::text || ' succeeded payments' AS detail
  FROM told t
  UNION ALL
  SELECT p.scope, p.key, p.order_id, p.id, p.provider_ref, p.amount, p.currency, p.updated_at,
    concat('the payment succeeded, but the record is still processing', ' at ' || p.recovery_point)
  FROM paid p
) b
ORDER BY b.at DESC, b.scope, b.key, b.payment_id
LIMIT 10000
