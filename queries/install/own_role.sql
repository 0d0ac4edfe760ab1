-- The role that runs `sql` of [finish], and with it the service's own triggers and functions.
--
--   * It cannot log in, owns no table, and cannot enter schema `unstuck`.
--   * It may SELECT, INSERT and UPDATE in the service's schemas, and use their sequences. It may not DELETE or TRUNCATE.
--   * It may call the functions of those schemas that run with their caller's rights, and those that the SQL names.
--   * Only the guard can call its functions, and only with the statements that are installed above.
--
-- The service's schemas are those of the mapped tables, those that the SQL names, those on the search path of the user who
-- installs, and those with a table of the same owner as a mapped one. The objects of extensions are left out.

DO $role$
BEGIN
  IF pg_catalog.to_regrole('unstuck_sql') IS NULL THEN
    -- Roles belong to the whole cluster, so another database may create it at the same time.
    BEGIN
      CREATE ROLE unstuck_sql NOLOGIN NOSUPERUSER NOCREATEDB NOCREATEROLE NOREPLICATION;
    EXCEPTION WHEN duplicate_object OR unique_violation THEN
      NULL;
    END;
  END IF;
  IF EXISTS (
    SELECT 1 FROM pg_catalog.pg_roles r
    WHERE r.rolname = 'unstuck_sql' AND (r.rolsuper OR r.rolcreaterole OR r.rolcreatedb OR r.rolreplication OR r.rolbypassrls OR r.rolcanlogin
      OR EXISTS (SELECT 1 FROM pg_catalog.pg_auth_members m WHERE m.member = r.oid))
  ) THEN
    RAISE EXCEPTION 'role unstuck_sql can log in, has more privileges than it needs, or is a member of another role. Find out who changed it, undo that, and install again';
  END IF;
  IF NOT pg_catalog.current_setting('track_counts')::boolean THEN
    RAISE EXCEPTION 'this server has track_counts off, so the rows that `sql` writes cannot be counted. Turn it on, or use `command` and `fail_command`';
  END IF;
  -- Only a member of a role can make it the owner of a function. The membership is revoked below.
  IF NOT (SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user) THEN
    EXECUTE pg_catalog.format('GRANT unstuck_sql TO %I', current_user);
  END IF;
EXCEPTION WHEN insufficient_privilege THEN
  RAISE EXCEPTION '% may not manage the role unstuck_sql. Ask the user who created it, or a superuser, to run: GRANT unstuck_sql TO % WITH ADMIN OPTION',
    current_user, pg_catalog.quote_ident(current_user);
END
$role$;

DO $rights$
DECLARE
  mapped  pg_catalog.regclass[] := {mapped tables};
  named   text[] := {schemas in the SQL};
  called  text[] := {functions in the SQL};
  homes   text[] := ARRAY(SELECT DISTINCT n.nspname::text FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = ANY (mapped));
  path    text[];
  schemas pg_catalog.oid[];
  granted text;
  ours    pg_catalog.regprocedure;
BEGIN
  -- Whoever can create objects on the search path can have them run in the place of the service's own.
  IF unstuck.open_schema(homes) IS NOT NULL THEN
    RAISE EXCEPTION 'an operator can create objects in schema %, where `sql` looks its names up. Take that right away, as in: REVOKE CREATE ON SCHEMA % FROM PUBLIC',
      unstuck.open_schema(homes), pg_catalog.quote_ident(unstuck.open_schema(homes));
  END IF;
  path := ARRAY(
    SELECT s.name FROM pg_catalog.unnest(pg_catalog.current_schemas(false)::text[] || homes) WITH ORDINALITY AS s (name, nth)
    WHERE s.name <> 'unstuck' AND NOT pg_catalog.starts_with(s.name, 'pg_') AND unstuck.open_schema(ARRAY[s.name]) IS NULL
    GROUP BY s.name ORDER BY pg_catalog.min(s.nth));
  schemas := ARRAY(
    SELECT n.oid FROM pg_catalog.pg_namespace n
    WHERE n.nspname NOT IN ('unstuck', 'information_schema') AND NOT pg_catalog.starts_with(n.nspname, 'pg_')
      AND (n.nspname = ANY (path || named) OR n.oid IN (
        SELECT c.relnamespace FROM pg_catalog.pg_class c
        WHERE c.relkind IN ('r', 'p') AND c.relowner IN (SELECT m.relowner FROM pg_catalog.pg_class m WHERE m.oid = ANY (mapped))
          AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_depend d WHERE d.classid = c.tableoid AND d.objid = c.oid AND d.deptype = 'e'))));
  FOR granted IN
    SELECT x.what FROM (
      SELECT n.tableoid, n.oid, n.nspowner AS owner, pg_catalog.format('USAGE ON SCHEMA %I', n.nspname) AS what
      FROM pg_catalog.pg_namespace n WHERE n.oid = ANY (schemas)
      UNION ALL
      SELECT c.tableoid, c.oid, c.relowner, pg_catalog.format('%s %s',
        CASE WHEN c.relkind = 'S' THEN 'USAGE ON SEQUENCE' WHEN c.relkind IN ('f', 'm') THEN 'SELECT ON' ELSE 'SELECT, INSERT, UPDATE ON' END, c.oid::pg_catalog.regclass)
      FROM pg_catalog.pg_class c WHERE c.relnamespace = ANY (schemas) AND c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S')
      UNION ALL
      SELECT f.tableoid, f.oid, f.proowner, pg_catalog.format('EXECUTE ON ROUTINE %s', f.oid::pg_catalog.regprocedure)
      FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace
      WHERE n.oid = ANY (schemas)
        AND (NOT f.prosecdef OR n.nspname || '.' || f.proname = ANY (called) OR (f.proname = ANY (called) AND n.nspname = ANY (path)))
        AND NOT pg_catalog.has_function_privilege('unstuck_sql', f.oid, 'EXECUTE')
    ) x
    WHERE pg_catalog.pg_has_role(x.owner, 'USAGE')
      AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_depend d WHERE d.classid = x.tableoid AND d.objid = x.oid AND d.deptype = 'e')
  LOOP
    EXECUTE pg_catalog.format('GRANT %s TO unstuck_sql', granted);
  END LOOP;
  -- A function's owner needs CREATE on its schema.
  GRANT CREATE ON SCHEMA unstuck TO unstuck_sql;
  FOR ours IN SELECT f.oid FROM pg_catalog.pg_proc f WHERE f.pronamespace = 'unstuck'::pg_catalog.regnamespace AND pg_catalog.starts_with(f.proname, 'team_') LOOP
    EXECUTE pg_catalog.format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', ours);
    EXECUTE pg_catalog.format('ALTER FUNCTION %s SET search_path = %s', ours,
      (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(s.name), ', ' ORDER BY s.nth) FROM pg_catalog.unnest(path || 'pg_temp'::text) WITH ORDINALITY AS s (name, nth)));
    EXECUTE pg_catalog.format('ALTER FUNCTION %s OWNER TO unstuck_sql', ours);
    EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION %s TO unstuck_definer', ours);
  END LOOP;
  REVOKE ALL ON SCHEMA unstuck FROM unstuck_sql;
END
$rights$;

-- Has the server plan each statement with the rights and the search path that it will run with. Nothing is run.

DO $check$
DECLARE
  step   text;
  number integer;
BEGIN
  FOREACH step IN ARRAY ARRAY['adopt', 'fail'] LOOP
    number := 1;
    LOOP
      BEGIN
        EXIT WHEN unstuck.team_statement(step, number, NULL) IS NULL;
      EXCEPTION
        -- Every placeholder is NULL here, which the type of a column may forbid.
        WHEN not_null_violation OR check_violation THEN
          NULL;
        WHEN insufficient_privilege THEN
          RAISE EXCEPTION 'statement % of [finish.%] sql cannot run: %. Install as the owner of that object, or as a member of that role', number, step, SQLERRM;
        WHEN OTHERS THEN
          RAISE EXCEPTION 'statement % of [finish.%] sql cannot run: %. Correct it, and install again', number, step, SQLERRM;
      END;
      number := number + 1;
    END LOOP;
  END LOOP;
  IF NOT (SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user) THEN
    EXECUTE pg_catalog.format('REVOKE unstuck_sql FROM %I', current_user);
  END IF;
END
$check$;
