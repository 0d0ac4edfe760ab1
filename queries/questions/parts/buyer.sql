-- Whose a payment `p` is, as far as its own row tells.
-- if payments.customer_id
    p.customer_id
-- else
  -- if payments.email
    nullif(lower(p.email), '')
  -- else
    CASE WHEN p.has_record THEN p.scope END
  -- end
-- end
