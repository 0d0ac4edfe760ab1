-- After an entry `marked`: its rows as one document, a list of `ScannedRow` in crates/store/src/sql/working_set/table.rs.
-- $1 bigint: how many seconds the scan looks back; $2 bigint: the row limit; $3 bigint: the seconds within which a change is one of the last.
-- The last changes come first, then the open rows, and then the others from the newest. The last row therefore says what the limit has cut off.
SELECT coalesce(json_agg(json_build_array(f.row_key,
  floor(least(1e11, greatest(0, date_part('epoch', f.created_at))))::bigint, floor(least(1e11, greatest(0, date_part('epoch', f.changed_at))))::bigint,
  CASE WHEN f.is_open THEN 'open' WHEN f.is_paid THEN 'paid' ELSE 'other' END)), '[]'::json) AS found
FROM (
  SELECT m.* FROM marked m
  ORDER BY CASE WHEN greatest(m.created_at, m.changed_at) >= (SELECT date_trunc('second', now()) - interval '1 second' * $3::bigint) THEN 0 WHEN m.is_open THEN 1 ELSE 2 END,
    greatest(m.created_at, m.changed_at) DESC
  LIMIT $2::bigint
) f
