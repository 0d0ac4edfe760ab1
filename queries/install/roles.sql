-- The roles and the schema.
--
-- The whole script keeps these guarantees:
--   * Nothing here deletes data, and nothing here can charge anybody.
--   * The functions run as `unstuck_definer`, which cannot log in, owns no table and may write only
--     to schema `unstuck`.
--   * The functions whose names begin with `service_` read and write the service's tables. They run
--     as `unstuck_books`, which may not write to schema `unstuck`, because the service's triggers
--     run with the privileges of the role that writes.
--   * If [finish] has `sql`, the functions whose names begin with `team_` run it as `unstuck_sql`. That role's
--     rights are described where it is created.
--   * An operator has only SELECT and EXECUTE. The acting user is logged from `session_user`, which
--     a client cannot choose.
--   * A refusal is returned as a row (outcome, why), not raised as an error.
--   * The audit log, the evidence and the notes are append-only. The audit log is a chain of
--     SHA-256 hashes.

-- Refuse to build on objects that somebody else created under these names, because a planted
-- function would run inside ours.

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
  WHERE NOT r.rolsuper AND r.rolname NOT IN (current_user, 'unstuck_definer', 'unstuck_books', 'unstuck_sql')
    AND r.oid <> (SELECT d.datdba FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database())
  ORDER BY x.nth, x.what
  LIMIT 1;
  IF found IS NOT NULL THEN
    RAISE EXCEPTION '%, who is not an administrator of this database. Inspect that schema, rename it (ALTER SCHEMA unstuck RENAME TO found_unstuck), and install again', found;
  END IF;
  SELECT r.rolname INTO found FROM pg_catalog.pg_roles r
    WHERE r.rolname IN ('unstuck_definer', 'unstuck_books') AND (r.rolsuper OR r.rolcreaterole OR r.rolcreatedb OR r.rolreplication OR r.rolbypassrls
      -- On Citus an earlier run of this script has let the owner of the `service_` functions log in.
      OR (r.rolcanlogin AND NOT (r.rolname = 'unstuck_books'
        AND EXISTS (SELECT 1 FROM pg_catalog.pg_extension e WHERE e.extname = 'citus')
        AND EXISTS (
          SELECT 1 FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace
          WHERE n.nspname = 'unstuck' AND f.proname = 'service_target' AND f.proowner = r.oid))));
  IF found IS NOT NULL THEN
    RAISE EXCEPTION 'role % can log in or has more privileges than it needs, and every function would run as this role. Find out who created it, rename it (ALTER ROLE % RENAME TO found_definer), and install again', found, found;
  END IF;
END
$made$;

-- Roles belong to the whole cluster, so they may already exist or be created concurrently.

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
  -- Operators and approvers can read everything that a reader can. The service's recoverer can read
  -- no table here.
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
        RAISE NOTICE 'pg_read_all_stats could not be granted to unstuck_reader, so the age of the oldest transaction will not be known';
        EXIT;
      WHEN unique_violation OR internal_error THEN
        PERFORM pg_catalog.pg_sleep(0.05);
    END;
  END LOOP;
  -- Only a member of a role can make it the owner of a function. The end of the script revokes this
  -- membership. A superuser does not need it.
  IF NOT (SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user) THEN
    -- The user is named, because older Supabase servers crash on the keyword in this place.
    EXECUTE pg_catalog.format('GRANT unstuck_definer, unstuck_books TO %I', current_user);
  END IF;
EXCEPTION WHEN insufficient_privilege THEN
  IF NOT (SELECT r.rolcreaterole FROM pg_catalog.pg_roles r WHERE r.rolname = current_user) THEN
    RAISE EXCEPTION '% may not manage roles. Ask a superuser to run: ALTER ROLE % CREATEROLE', current_user, pg_catalog.quote_ident(current_user);
  END IF;
  -- Since PostgreSQL 16, CREATEROLE covers only the roles that the same user created.
  RAISE EXCEPTION '% may not manage the roles that another user created. Ask that user or a superuser to run: GRANT unstuck_definer, unstuck_books, unstuck_reader, unstuck_operator, unstuck_approver, unstuck_recoverer TO % WITH ADMIN TRUE, INHERIT FALSE, SET FALSE', current_user, pg_catalog.quote_ident(current_user);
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
-- A function's owner needs CREATE on the schema. The end of the script revokes it.
GRANT CREATE ON SCHEMA unstuck TO unstuck_definer, unstuck_books;
