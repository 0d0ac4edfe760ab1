-- One search for a whole batch of operations: the keys of the payments that store one of their charges, and of the later ones of the same amounts.
-- $1 text[]: scopes; $2 text[]: keys; $3 text[]: the charges without a row, as get_record takes each of them;
-- $4 bigint: the row limit; $5 text: NULL if only correction_facts.sql needs the later payments, and not get_plan_facts.
WITH operations AS MATERIALIZED (
  SELECT i.scope, ($2::text[])[i.place] AS key FROM unnest($1::text[]) WITH ORDINALITY AS i (scope, place)
),
own AS MATERIALIZED (
  SELECT p.provider_ref, p.amount, p.created_at, p.changed_at, p.is_unfinished, p.status
  FROM operations i
  CROSS JOIN LATERAL (SELECT p.* FROM payments p WHERE {payments p is i.scope, i.key} OFFSET 0) p
),
refs AS MATERIALIZED (
  SELECT r.ref FROM (
    SELECT c.provider_ref AS ref FROM own c
    UNION
    SELECT (SELECT k.provider_ref FROM idempotency_keys k WHERE {idempotency_keys k of i.scope, i.key} LIMIT 1) FROM operations i
    UNION
    SELECT i.key FROM operations i WHERE i.scope = 'charge'
    UNION
    SELECT jsonb_array_elements_text(s.seen::jsonb -> 'charge' -> 'aliases') FROM unnest($3::text[]) AS s (seen)
-- if installed
    UNION
    SELECT d.provider_ref FROM operations i JOIN unstuck.decision d ON d.scope = i.scope AND d.key = i.key
-- end
  ) r
  WHERE r.ref IS NOT NULL AND {has payments.scanned_for_charge}
),
repeatable AS MATERIALIZED (
  SELECT c.amount, c.created_at, c.created_at + interval '1 day' AS until FROM own c
  WHERE c.is_unfinished AND $5::text IS NOT NULL AND {has payments.scanned_for_created}
    AND {has payments.customer_id or payments.email or orders.customer_id or orders.email}
-- if payments.corrected, payments.scanned_for_created
  UNION ALL
  SELECT c.amount, c.created_at, 'infinity' FROM own c WHERE c.status = 'failed' AND (c.changed_at < now() - interval '72 hours') IS NOT TRUE
-- end
),
marked AS (
  SELECT p.row_key, p.provider_ref_raw IN (SELECT {r.ref as payments.provider_ref} FROM refs r) AS has_charge,
    p.created_at_raw >= (SELECT {min(c.created_at) as payments.created_at} FROM repeatable c)
      AND p.created_at_raw <= (SELECT {max(c.until) as payments.created_at} FROM repeatable c)
      AND p.amount IN (SELECT c.amount FROM repeatable c) AS is_later
  FROM payments p
  WHERE EXISTS (SELECT 1 FROM refs) OR EXISTS (SELECT 1 FROM repeatable)
)
-- A list that the limit may have cut off is NULL.
SELECT json_build_object(
  'same_charge', CASE WHEN count(*) FILTER (WHERE f.has_charge) < $4::bigint THEN coalesce(json_agg(f.row_key) FILTER (WHERE f.has_charge), '[]'::json) END,
  'later', CASE WHEN count(*) < $4::bigint THEN coalesce(json_agg(f.row_key) FILTER (WHERE f.is_later), '[]'::json) END) AS found
FROM (SELECT m.* FROM marked m WHERE m.has_charge OR m.is_later ORDER BY m.has_charge IS NOT TRUE LIMIT $4::bigint) f
