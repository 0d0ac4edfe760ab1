-- The row of order_parts.sql as a document. It is NULL without a total.
-- $1 unstuck.target.
-- roles: orders.total, payments.once
WITH
{order_parts}
SELECT jsonb_build_object('total', x.total, 'paid', x.paid, 'refs', x.refs, 'completes', x.completes) FROM order_parts x
