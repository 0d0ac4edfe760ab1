-- A payment `p` as live reconciliation compares it.
  p.scope, left(p.key, 4000) AS key, p.id AS payment_id, p.order_id, lower(coalesce(p.provider, '')) AS method, nullif(p.provider_account, '') AS account, p.provider_ref,
  {row_state}
  AS state,
  p.amount, p.currency, p.created_at
