-- The state of a payment `p`. The values are those of `PaymentRowState` in crates/payments/src/balance/purchase.rs.
  CASE WHEN p.is_unfinished THEN 'unfinished' WHEN p.status = 'succeeded' THEN 'paid' WHEN p.status = 'refunded' THEN 'refunded'
    WHEN p.status = 'failed' THEN 'failed' ELSE 'unrecognised' END
