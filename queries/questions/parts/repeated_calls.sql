-- Each charge call `n` since $1, with every earlier call `f` of its record. Declined calls charged
-- nothing and are left out.
  FROM provider_calls n
  JOIN provider_calls f ON {provider_calls f of n.scope, n.key} AND f.is_charge AND (f.at, f.id_raw) < (n.at, n.id_raw)
  WHERE n.is_charge AND n.at_raw >= {$1 as provider_calls.at} AND n.is_declined IS NOT TRUE AND f.is_declined IS NOT TRUE
