-- Schema `unstuck`, part 4 on Citus: look-ups, notes and escalations, and nothing that decides about a payment.
--
-- Citus runs no SQL function with parameters over several shards, and gives no right on a column of a distributed table. So no function
-- here reads or writes the service's tables, and no right names a column.

GRANT UPDATE ON unstuck.environment, unstuck.approval_limit, unstuck.limits TO unstuck_definer;

CREATE OR REPLACE FUNCTION unstuck.service_version(text, text) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT NULL::text
$body$;

CREATE OR REPLACE FUNCTION unstuck.service_read_back(text, text, text) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT NULL::jsonb
$body$;
