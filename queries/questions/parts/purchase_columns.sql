-- A payment `p` as purchases.sql reads it.
      p.id, p.id_raw, p.tenant, p.order_tenant, p.purchase_tenant, p.order_id, p.scope, p.key, p.has_record, p.customer_id, p.status, p.status_word, p.is_unfinished, p.amount, p.currency,
      p.provider, p.provider_account, p.provider_ref, p.failure_reason, p.created_at, p.changed_at,
      {buyer}
      AS buyer
