-- The `AbandonedPeriod` of the method and account of a payment `p`, or NULL. $3 jsonb: as in set_aside.
      (SELECT $3::jsonb -> 'methods') -> lower(coalesce(p.provider, '')) -> coalesce(p.provider_account, '')
