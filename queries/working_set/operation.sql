-- The keys of the rows of one operation.
-- $1 text: scope; $2 text: key; $3 text: its payment, which nothing may link to its record.
SELECT json_build_object(
  'payments', ARRAY(SELECT to_json(p.row_key) FROM payments p WHERE {payments p is $1, $2} OR p.id_raw = {$3 as payments.id}),
  'records', ARRAY(SELECT to_json(k.row_key) FROM idempotency_keys k WHERE {idempotency_keys k of $1, $2})) AS found
