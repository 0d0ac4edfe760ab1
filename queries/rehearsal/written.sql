-- The state of each payment when its row is as a step of [finish] would leave it.
-- $1 jsonb: those rows, which stand in for the table.
-- roles: payments
SELECT coalesce(jsonb_agg(p.status), '[]') AS document FROM payments p WHERE $1::jsonb IS NOT NULL
