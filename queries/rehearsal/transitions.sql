-- Those of some paid payments that have a transition to that state.
-- $1 text[]: the payments.
-- roles: transitions
SELECT DISTINCT a.id FROM unnest($1::text[]) AS a (id)
JOIN transitions s ON s.payment_id_raw = {a.id as transitions.payment_id}
WHERE s.to_status = 'succeeded'
