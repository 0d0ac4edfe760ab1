-- The operations that began within a day of `around.at`, each with the key that it sends to the provider.
  SELECT k.provider_key, k.scope, k.key, k.order_id
  FROM idempotency_keys k
  WHERE k.created_at_raw BETWEEN {(SELECT a.at - interval '1 day' FROM around a) as idempotency_keys.created_at}
    AND {(SELECT a.at + interval '1 day' FROM around a) as idempotency_keys.created_at}
  UNION ALL
  SELECT p.provider_key, p.scope, p.key, p.order_id
  FROM payments p
  WHERE p.created_at_raw BETWEEN {(SELECT a.at - interval '1 day' FROM around a) as payments.created_at}
    AND {(SELECT a.at + interval '1 day' FROM around a) as payments.created_at}
