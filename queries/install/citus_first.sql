-- On Citus, before all other parts.

DO $citus$
BEGIN
  -- Half of such an installation would check a payment against nothing.
  IF pg_catalog.to_regclass('unstuck.approval_request') IS NOT NULL THEN
    RAISE EXCEPTION 'schema unstuck was installed for one server, and this is Citus now. Take it out first (unstuck uninstall --print says how to keep the log), then install again';
  END IF;
  -- Our tables stay on the coordinator.
  PERFORM pg_catalog.set_config(s.name, 'off', true) FROM pg_catalog.pg_settings s WHERE s.name = 'citus.enable_schema_based_sharding';
END
$citus$;
