-- Finally, the owners and privileges of the functions. PUBLIC may call none of them.

DO $owners$
DECLARE
  ours   pg_catalog.regprocedure;
  called text;
  begins text;
BEGIN
  FOR ours, called, begins IN
    SELECT p.oid::pg_catalog.regprocedure, p.proname, pg_catalog.split_part(p.proname, '_', 1)
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
    WHERE n.nspname = 'unstuck' AND NOT pg_catalog.starts_with(p.proname, 'team_') ORDER BY p.oid
  LOOP
    EXECUTE pg_catalog.format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', ours);
    IF begins = 'service' THEN
      EXECUTE pg_catalog.format('ALTER FUNCTION %s OWNER TO unstuck_books', ours);
      EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION %s TO unstuck_definer', ours);
    ELSE
      EXECUTE pg_catalog.format('ALTER FUNCTION %s OWNER TO unstuck_definer', ours);
    END IF;
    IF called IN ('do_intent', 'do_evidence', 'do_decide', 'do_dispute', 'do_refusal', 'do_close') THEN
      EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION %s TO unstuck_approver', ours);
    END IF;
    IF begins = 'do' AND called <> 'do_decide' THEN
      EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION %s TO unstuck_operator', ours);
    ELSIF begins = 'recoverer' THEN
      EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION %s TO unstuck_recoverer', ours);
    END IF;
  END LOOP;
END
$owners$;

GRANT EXECUTE ON FUNCTION unstuck.log_text(unstuck.action_log) TO unstuck_reader;

-- The installing user may set the environment, the limits and the baseline of readiness, and is
-- removed from the roles that own the functions.
REVOKE CREATE ON SCHEMA unstuck FROM unstuck_definer, unstuck_books;
DO $left$
BEGIN
  EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION unstuck.set_environment(text, text), unstuck.set_limit(text, bigint),
    unstuck.set_approval_limit(text, bigint), unstuck.accept_privilege(text), unstuck.do_save_open_items(jsonb) TO %I', current_user);
  IF NOT (SELECT r.rolsuper FROM pg_catalog.pg_roles r WHERE r.rolname = current_user) THEN
    EXECUTE pg_catalog.format('REVOKE unstuck_definer, unstuck_books FROM %I', current_user);
  END IF;
END
$left$;
