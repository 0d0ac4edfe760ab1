-- How Citus stores the tables $1, by the names that were asked for, and what else decides whether they can be written.
-- A table is replicated if it is a reference table, or has a replication factor above one.
SELECT pg_catalog.jsonb_build_object(
  'has_coordinator', EXISTS (SELECT 1 FROM pg_catalog.pg_dist_node n WHERE n.groupid = 0 AND n.noderole = 'primary'),
  'tables', (
    SELECT coalesce(pg_catalog.jsonb_object_agg(asked.name, pg_catalog.jsonb_build_object(
      'is_replicated', d.repmodel <> 's', 'colocation', d.colocationid,
      'column', CASE WHEN d.partmethod = 'h' THEN pg_catalog.column_to_column_name(d.logicalrelid, d.partkey) END)), '{}')
    FROM pg_catalog.unnest($1::text[]) AS asked (name)
    JOIN pg_catalog.pg_dist_partition d ON d.logicalrelid = pg_catalog.to_regclass(asked.name))
) AS document
