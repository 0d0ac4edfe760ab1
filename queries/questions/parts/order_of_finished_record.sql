-- After own_rows.sql: where no link joins records and payments, a finished record has the order of the payment that stores its charge.
-- if not payments.record, payments.provider_ref, payments.order_id, idempotency_keys.provider_ref
    (SELECT min(p.order_id) FROM payments p
    WHERE p.provider_ref_raw = {(SELECT k.provider_ref FROM own_key k WHERE k.is_done) as payments.provider_ref} AND {payments p in own tenant}
      AND {p.provider may be (SELECT k.provider FROM own_key k)})
-- else
    NULL::text
-- end
