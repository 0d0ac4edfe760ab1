-- Those of some paid payments that the outbox has announced.
-- $1 text[]: the payments.
-- roles: outbox.payment_id
SELECT DISTINCT a.id FROM unnest($1::text[]) AS a (id)
JOIN outbox e ON e.payment_id_raw = {a.id as outbox.payment_id}
-- if outbox.succeeded
WHERE e.is_succeeded
-- else
WHERE e.type ~* 'succe|paid|captur|complet'
-- end
