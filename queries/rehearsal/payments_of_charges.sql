-- The payment that stores each of some charges, for records that nothing else links to their payment.
-- $1 text[]: the charges.
-- roles: payments.provider_ref
SELECT coalesce(jsonb_object_agg(a.charge, jsonb_build_object('payment', p.id, 'order', p.order_id)), '{}') AS document
FROM unnest($1::text[]) AS a (charge)
JOIN payments p ON p.provider_ref_raw = {a.charge as payments.provider_ref}
