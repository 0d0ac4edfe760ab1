-- Another payment that paid the same order, where an order is paid once.
-- $1 unstuck.target.
-- roles: payments.once
{other_payer}
