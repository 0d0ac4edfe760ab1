-- Each id `ref` of each charge `n` in an entry `asked`.
-- if payments.scanned_for_charge
  -- The planner expects ten elements of an array. For the 10,000 that it would expect here, it copies the whole table to a temporary file.
  SELECT unnest(array_agg(a.n)) AS n, unnest(array_agg(r.ref)) AS ref
-- else
  SELECT a.n, r.ref
-- end
  FROM asked a CROSS JOIN LATERAL jsonb_array_elements_text(a.refs) AS r (ref)
