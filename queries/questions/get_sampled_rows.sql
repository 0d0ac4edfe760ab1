-- For the comparison of a mapping with sampled charges: the newest payments of some periods, and those that the charges name.
-- $1 jsonb: the periods; $2 text: only this account, which is empty for the key's own, or NULL for all;
-- $3 text[]: the ids of the named payments; $4 bigint: the row limit.
-- roles: payments
(SELECT
  {compared_columns}
  , p.status_word, p.email IS NOT NULL AS has_address
FROM jsonb_to_recordset($1::jsonb) AS w ("from" timestamptz, "to" timestamptz)
JOIN payments p ON p.created_at_raw BETWEEN {w."from" as payments.created_at} AND {w."to" as payments.created_at}
WHERE $2::text IS NULL OR coalesce(p.provider_account, '') = $2::text
ORDER BY p.created_at_raw DESC
LIMIT $4::bigint)
UNION
(SELECT
  {compared_columns}
  , p.status_word, p.email IS NOT NULL AS has_address
FROM payments p
WHERE p.id_raw IN (SELECT {n.id as payments.id} FROM unnest($3::text[]) AS n (id)) AND p.created_at IS NOT NULL
LIMIT $4::bigint)
LIMIT 2 * $4::bigint
