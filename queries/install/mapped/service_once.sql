-- The order, where it is paid once; NULL where it may be paid several times.
-- $1 text: the order.
-- roles: payments.order_id, payments.once
SELECT $1::text AS id
