-- What else carries the key of a record `k` or a payment `pay`.
-- if reference
CROSS JOIN LATERAL (SELECT coalesce(k.scope, pay.scope) AS scope, coalesce(k.key, pay.key) AS key) page
LEFT JOIN LATERAL (
  SELECT string_agg(p.row_text, '|' ORDER BY p.id) AS row_text, min(p.created_at) AS first_at, max(p.updated_at) AS changed_at
  FROM payments p
  WHERE p.scope = page.scope AND p.key = page.key
) same ON true
LEFT JOIN LATERAL (
  SELECT min(r.at) AS first_at FROM api_requests r WHERE r.scope = page.scope AND r.key = page.key
) asked ON true
LEFT JOIN LATERAL (
  SELECT min(c.at) AS first_at, max(c.at) FILTER (WHERE c.purpose = 'charge') AS last_at
  FROM provider_calls c
  WHERE c.scope = page.scope AND c.key = page.key
) called ON true
LEFT JOIN LATERAL (
  SELECT min(a.started_at) AS first_at, max(a.started_at) FILTER (WHERE NOT starts_with(a.worker, 'operator:')) AS last_at
  FROM payment_attempts a
  WHERE a.scope = page.scope AND a.key = page.key
) taken ON true
-- if installed
LEFT JOIN LATERAL (
  SELECT left(n.owner, 500) AS owner
  FROM unstuck.note n
  WHERE n.scope = page.scope AND n.key = page.key AND n.kind IN ('hand over', 'claim')
  ORDER BY n.id DESC
  LIMIT 1
) hand ON true
-- end
-- end
