-- The scope and key of any one operation, with which a replaced query is tried. It is JSON null if there is none.
SELECT coalesce(
  (SELECT jsonb_build_array(k.scope, k.key) FROM idempotency_keys k WHERE k.scope IS NOT NULL AND k.key IS NOT NULL LIMIT 1),
  (SELECT jsonb_build_array(p.scope, p.key) FROM payments p WHERE NOT p.needs_record LIMIT 1),
  'null'::jsonb) AS document
