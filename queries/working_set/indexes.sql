-- This is only planned. Each entry is one way of finding rows, and its plan shows whether an index serves it.
-- The names are read by crates/mapping/src/working_set.rs.
WITH open_payments AS MATERIALIZED (
  SELECT 1 FROM payments p WHERE p.is_unfinished ORDER BY p.created_at_raw LIMIT 20001
),
created_payments AS MATERIALIZED (
  SELECT 1 FROM payments p WHERE p.created_at_raw = {now() as payments.created_at}
),
changed_payments AS MATERIALIZED (
  SELECT 1 FROM payments p WHERE p.changed_at_raw = {now() as payments.changed_at} OR p.created_at_raw = {now() as payments.created_at}
),
charge_payments AS MATERIALIZED (
  SELECT 1 FROM payments p WHERE p.provider_ref_raw = {now() as payments.provider_ref}
),
link_payments AS MATERIALIZED (
  SELECT 1 FROM payments p WHERE {payments p of now(), now()}
),
open_idempotency_keys AS MATERIALIZED (
  SELECT 1 FROM idempotency_keys k WHERE k.is_open
),
changed_idempotency_keys AS MATERIALIZED (
  SELECT 1 FROM idempotency_keys k WHERE k.created_at_raw = {now() as idempotency_keys.created_at}
),
charge_idempotency_keys AS MATERIALIZED (
  SELECT 1 FROM idempotency_keys k WHERE k.provider_ref_raw = {now() as idempotency_keys.provider_ref}
)
SELECT 1 FROM open_payments, created_payments, changed_payments, charge_payments, link_payments,
  open_idempotency_keys, changed_idempotency_keys, charge_idempotency_keys
