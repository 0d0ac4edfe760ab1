-- The roles and the schema.
--
-- What the whole script holds to:
--   * nothing here removes anything, and nothing here can charge anybody;
--   * the functions run as `unstuck_definer`, which cannot log in, owns no table and may write only what is ours; those whose names begin
--     with `service_` read and write the service's tables and run as `unstuck_books`, which may write nothing of ours: a trigger on those
--     tables is the service's, and runs with the rights of whoever writes them;
--   * an operator may SELECT and EXECUTE, nothing else; who acted is `session_user`, which a client cannot choose;
--   * a refusal is an answer (outcome, why), not an error;
--   * the log, the evidence and the notes only grow; the log is a chain of SHA-256 hashes.

-- Nothing of this may rest on what somebody else made under our names: a planted function would run in the middle of ours.

DO $made$
DECLARE
  found text;
BEGIN
  SELECT x.what || ' belongs to ' || r.rolname INTO found
  FROM (
    SELECT 0 AS nth, 'schema unstuck' AS what, n.nspowner AS owner FROM pg_catalog.pg_namespace n WHERE n.nspname = 'unstuck'
    UNION ALL
    SELECT 1, 'unstuck.' || c.relname, c.relowner FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = 'unstuck'
    UNION ALL
    SELECT 1, 'function unstuck.' || f.proname, f.proowner FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace WHERE n.nspname = 'unstuck'
    UNION ALL
    SELECT 2, 'type unstuck.' || t.typname, t.typowner FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace n ON n.oid = t.typnamespace WHERE n.nspname = 'unstuck'
  ) x
  JOIN pg_catalog.pg_roles r ON r.oid = x.owner
  WHERE NOT r.rolsuper AND r.rolname NOT IN (current_user, 'unstuck_definer', 'unstuck_books')
    AND r.oid <> (SELECT d.datdba FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database())
  ORDER BY x.nth, x.what
  LIMIT 1;
  IF found IS NOT NULL THEN
    RAISE EXCEPTION '%, who is no administrator here. Look at what is in that schema, rename it (ALTER SCHEMA unstuck RENAME TO found_unstuck), and install again', found;
  END IF;
  SELECT r.rolname INTO found FROM pg_catalog.pg_roles r
    WHERE r.rolname IN ('unstuck_definer', 'unstuck_books') AND (r.rolsuper OR r.rolcreaterole OR r.rolcreatedb OR r.rolreplication OR r.rolbypassrls
      -- On Citus an earlier run of this script has let the owner of the `service_` functions log in.
      OR (r.rolcanlogin AND NOT (r.rolname = 'unstuck_books'
        AND EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus')
        AND EXISTS (
          SELECT 1 FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace
          WHERE n.nspname = 'unstuck' AND f.proname = 'service_target' AND f.proowner = r.oid))));
  IF FOUND THEN
    RAISE EXCEPTION 'role % can log in or do more than it must, and every function would run as it. Find out who made it, rename it (ALTER ROLE % RENAME TO found_definer), and install again', found, found;
  END IF;
END
$made$;

-- Roles belong to the whole cluster, so they may be there already, or be made by somebody else this very moment.

DO $roles$
DECLARE
  wanted text;
BEGIN
  FOREACH wanted IN ARRAY ARRAY['unstuck_definer', 'unstuck_books', 'unstuck_reader', 'unstuck_operator', 'unstuck_approver', 'unstuck_recoverer'] LOOP
    IF NOT EXISTS (SELECT 1 FROM pg_catalog.pg_roles WHERE rolname = wanted) THEN
      BEGIN
        EXECUTE pg_catalog.format('CREATE ROLE %I NOLOGIN NOSUPERUSER NOCREATEDB NOCREATEROLE NOREPLICATION', wanted);
      EXCEPTION WHEN duplicate_object OR unique_violation THEN
        NULL;
      END;
    END IF;
  END LOOP;
  -- An operator and an approver read what a reader reads; the service's recoverer reads nothing here.
  FOR attempt IN 1..5 LOOP
    BEGIN
      IF NOT pg_catalog.pg_has_role('unstuck_operator', 'unstuck_reader', 'MEMBER') THEN
        GRANT unstuck_reader TO unstuck_operator;
      END IF;
      IF NOT pg_catalog.pg_has_role('unstuck_approver', 'unstuck_reader', 'MEMBER') THEN
        GRANT unstuck_reader TO unstuck_approver;
      END IF;
      EXIT;
    EXCEPTION WHEN unique_violation OR internal_error THEN
      PERFORM pg_catalog.pg_sleep(0.05);
    END;
  END LOOP;
  -- The statistics show how old the oldest transaction is, whoever runs it.
  FOR attempt IN 1..5 LOOP
    BEGIN
      IF NOT pg_catalog.pg_has_role('unstuck_reader', 'pg_read_all_stats', 'MEMBER') THEN
        GRANT pg_read_all_stats TO unstuck_reader;
      END IF;
      EXIT;
    EXCEPTION
      WHEN insufficient_privilege THEN
        RAISE NOTICE 'pg_read_all_stats was not granted to unstuck_reader: the age of the oldest transaction will not be known';
        EXIT;
      WHEN unique_violation OR internal_error THEN
        PERFORM pg_catalog.pg_sleep(0.05);
    END;
  END LOOP;
  -- Only a member can make a role the owner of a function. The last part ends this membership; a superuser needs none.
  IF NOT (SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user) THEN
    GRANT unstuck_definer, unstuck_books TO CURRENT_USER;
  END IF;
END
$roles$;

DO $schema$
BEGIN
  -- On Citus, naming a schema that exists would copy it to the workers without its roles. Our tables stay on the coordinator.
  IF pg_catalog.to_regnamespace('unstuck') IS NULL THEN
    PERFORM pg_catalog.set_config(s.name, 'off', true) FROM pg_catalog.pg_settings s WHERE s.name = 'citus.enable_schema_based_sharding';
    CREATE SCHEMA IF NOT EXISTS unstuck;
  END IF;
END
$schema$;
REVOKE ALL ON SCHEMA unstuck FROM PUBLIC;
GRANT USAGE ON SCHEMA unstuck TO unstuck_definer, unstuck_books, unstuck_reader, unstuck_operator, unstuck_approver, unstuck_recoverer;
-- Until the last part: who is to own a function must be able to make one.
GRANT CREATE ON SCHEMA unstuck TO unstuck_definer, unstuck_books;
