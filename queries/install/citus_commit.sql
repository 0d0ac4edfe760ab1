-- On Citus only, where [finish] writes: makes `two_phase_commit` a table of the cluster. It stays on the coordinator.
SELECT pg_catalog.citus_add_local_table_to_metadata('unstuck.two_phase_commit')
WHERE NOT EXISTS (SELECT 1 FROM pg_catalog.pg_dist_partition d WHERE d.logicalrelid = 'unstuck.two_phase_commit'::pg_catalog.regclass);
