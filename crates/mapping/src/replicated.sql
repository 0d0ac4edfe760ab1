-- Those of the tables $1 that Citus keeps on several servers: reference tables, and tables with a replication factor above one.
SELECT asked.name
FROM pg_catalog.unnest($1::text[]) AS asked (name)
JOIN pg_catalog.pg_dist_partition d ON d.logicalrelid = pg_catalog.to_regclass(asked.name)
WHERE d.repmodel <> 's'
