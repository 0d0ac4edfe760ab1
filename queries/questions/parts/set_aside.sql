-- The reason why an unfinished payment `p` has no money at risk: abandoned, processing, offline or acknowledged.
-- It is unproven, or unusually_unproven, if the provider does not find it and could have missed its charge.
-- It is not_compared if the charges of its time have not been compared yet, and NULL if money may be at risk.
-- It is failed_call if the provider has no money for it, but nobody has abandoned it. Such a payment has an unknown outcome.
-- $3 jsonb is the result of live reconciliation (`HarmlessOpenPaymentCriteria`), or JSON null. A payment with
-- unknown outcome is set aside only by an acknowledgement, and one whose record still blocks its client never is.
-- Without a comparison of listed charges, a hold is set aside where an interrupted capture would have left an open record.
  CASE
-- if idempotency_keys.in_progress, payments.record
    WHEN (SELECT coalesce($3::jsonb -> 'methods', '{}') = '{}') AND NOT p.is_unknown AND p.provider_ref IS NULL
      AND ((SELECT $3::jsonb -> 'except') ? p.id) IS NOT TRUE AND
    {says_hold}
    THEN CASE WHEN NOT
    {has_open_record}
    THEN 'processing' END
-- end
    WHEN (SELECT $3::jsonb -> 'methods') IS NULL OR (p.is_unknown AND NOT (SELECT $3::jsonb -> 'acknowledged') ? p.id) THEN NULL
    WHEN (SELECT $3::jsonb -> 'except') ? p.id THEN NULL
-- if idempotency_keys.unfinished or idempotency_keys.unknown, payments.record
    WHEN
    {has_open_record}
    THEN NULL
-- end
    WHEN (SELECT $3::jsonb -> 'acknowledged') ? p.id THEN 'acknowledged'
    WHEN (SELECT $3::jsonb -> 'processing') ? p.id THEN 'processing'
    WHEN (SELECT $3::jsonb -> 'offline_methods') ? lower(p.provider) THEN 'offline'
    WHEN (SELECT $3::jsonb -> 'unattributed') ? concat(p.amount, ':', floor(extract(epoch FROM p.created_at) / 86400))
      THEN CASE WHEN (SELECT $3::jsonb -> 'forgotten_ids') ? p.provider_ref THEN 'unproven' END
    WHEN p.created_at BETWEEN to_timestamp((
      {abandoned_period}
      ->> 'from')::float8) AND to_timestamp((
      {abandoned_period}
      ->> 'to')::float8) OR (SELECT $3::jsonb -> 'unpaid_payments') ? p.id THEN CASE WHEN
      {is_failed_call}
      THEN 'failed_call' ELSE 'abandoned' END
    WHEN (SELECT $3::jsonb -> 'unproven') ? p.id THEN CASE WHEN
      {is_failed_call}
      THEN 'failed_call' WHEN (SELECT $3::jsonb -> 'has_unusually_many_unproven') = 'true' THEN 'unusually_unproven' ELSE 'unproven' END
    WHEN (SELECT $3::jsonb -> 'unpaid_ids') ? p.provider_ref THEN 'abandoned'
    WHEN p.created_at < to_timestamp((
      {abandoned_period}
      ->> 'not_compared_before')::float8) THEN 'not_compared'
  END
