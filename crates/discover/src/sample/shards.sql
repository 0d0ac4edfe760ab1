-- The planner's estimate of the rows in all shards of the table $1; no row when Citus does not distribute it.
-- It is -1 when a shard did not answer, or when none was ever analysed.
SELECT (
  SELECT CASE WHEN pg_catalog.bool_and(s.success) AND pg_catalog.max(s.estimate) >= 0 THEN pg_catalog.sum(greatest(s.estimate, 0)) ELSE -1 END
  FROM (
    SELECT r.success, CASE WHEN r.success THEN r.result::numeric END AS estimate
    FROM pg_catalog.run_command_on_shards(d.logicalrelid, 'SELECT reltuples FROM pg_catalog.pg_class WHERE oid = %L::pg_catalog.regclass') r
  ) s
)::text AS estimate
FROM pg_catalog.pg_dist_partition d
WHERE d.logicalrelid = pg_catalog.to_regclass($1::text)
