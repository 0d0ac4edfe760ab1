-- After an entry `listed_ids`: `shared_payment_ids` has those that several payments use, as when each tenant numbers its own.
shared_payment_ids AS MATERIALIZED (
  SELECT p.id FROM payments p WHERE p.id_raw IN (SELECT {l.id as payments.id} FROM listed_ids l) GROUP BY p.id HAVING count(*) > 1
)
