-- Whether nothing links the payment `u` to a record, and nothing links the record $1, $2 to a payment.
EXISTS (SELECT 1 FROM own_key)
  AND NOT EXISTS (SELECT 1 FROM payments p WHERE {payments p is $1, $2})
  AND NOT EXISTS (SELECT 1 FROM idempotency_keys k WHERE {idempotency_keys k of u.scope, u.key})
