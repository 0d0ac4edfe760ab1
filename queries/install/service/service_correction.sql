-- Why the service's rows forbid a correction of an operation's payment, or NULL.
-- $1 unstuck.target.
-- roles: payments, payments.corrected
-- tenant: ($1).tenant
WITH shown_payment AS MATERIALIZED (
  SELECT p.* FROM payments p WHERE p.id_raw = {($1).payment_id as payments.id} AND {payments p in ($1).tenant} LIMIT 1
),
{correction_facts}
SELECT f.obstacle || ' Escalate it.' FROM correction_facts f
