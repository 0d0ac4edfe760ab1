-- The version that a plan is bound to: an operation's rows as text, with their row versions.
-- record_columns.sql has the same expression.
-- $1 text: scope; $2 text: key.
WITH
-- if distributed
operations AS MATERIALIZED (SELECT $1::text AS scope, $2::text AS key),
{near_rows}
,
-- end
{own_rows}
rows_now AS (
  SELECT (SELECT k.row_version FROM own_key k) AS record, (SELECT string_agg(p.row_version, '|' ORDER BY p.id_raw) FROM own_payments p) AS payments
)
SELECT encode(sha256(convert_to(coalesce(r.record, '') || '|' || coalesce(r.payments, ''), 'UTF8')), 'hex')
FROM rows_now r
WHERE coalesce(r.record, r.payments) IS NOT NULL
