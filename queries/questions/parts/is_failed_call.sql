-- Whether live reconciliation has found that the call for a payment `p` failed. $3 jsonb: as in set_aside.
      (p.provider_ref IS NULL AND p.id IN (SELECT jsonb_array_elements_text($3::jsonb -> 'failed_calls')))
