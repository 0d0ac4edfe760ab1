-- The checks around the writes of [finish]. Each runs under the locks of its action. An exception with the SQLSTATE UN001 undoes
-- the action and is returned as its refusal.

-- Refuses an action whose plan was made for other functions than the installed ones, or whose functions cannot see every row.
CREATE OR REPLACE FUNCTION unstuck.check_installation(o jsonb, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  hidden text := unstuck.service_hidden();
BEGIN
  IF o ->> 'mapping' <> unstuck.service_mapping() THEN
    outcome := 'conflict';
    why := 'Another mapping or [finish] was installed after the plan was made. Nothing was changed. Load the new configuration and make a new plan.';
  ELSIF hidden IS NOT NULL THEN
    outcome := 'refused';
    why := pg_catalog.format('Row security may hide rows of %s from the role unstuck_books, which checks and writes them. Nothing was changed. '
      'For each of these tables, have an administrator run: CREATE POLICY unstuck_functions ON name TO unstuck_books USING (true)', hidden);
  END IF;
END
$body$;

-- The charges of a lookup without those of the order's other paid payments, if this payment brings them to exactly the order's total.
-- A part that was refunded or disputed stays, and so prevents the step.
CREATE OR REPLACE FUNCTION unstuck.without_other_parts(t unstuck.target, p_observed jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  parts jsonb := CASE WHEN pg_catalog.jsonb_array_length(p_observed) > 1 THEN unstuck.service_parts(t) END;
BEGIN
  IF (parts ->> 'completes')::boolean IS NOT TRUE THEN
    RETURN p_observed;
  END IF;
  RETURN (
    SELECT coalesce(pg_catalog.jsonb_agg(h.one), '[]'::jsonb)
    FROM pg_catalog.jsonb_array_elements(p_observed) AS h(one)
    WHERE (h.one ->> 'class' = 'succeeded' AND coalesce((h.one ->> 'refunded')::bigint, 0) = 0 AND parts -> 'refs' ?| unstuck.refs(h.one)) IS NOT TRUE
  );
END
$body$;

-- Checks the order. It is written only if the plan says so, by naming its version. `order_write` is then `all`, or `keep_status`
-- for an order that is further on than paid.
CREATE OR REPLACE FUNCTION unstuck.check_order(o jsonb, t unstuck.target, p_action text, OUT order_write text, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  s        jsonb := unstuck.service_standing(t);
  standing text := s ->> 'order_standing';
  planned  text := o -> 'expect' ->> 'order_version';
  guarded  boolean := unstuck.service_writes(t, 'adopt') AND ((s ->> 'order_must_be_paid')::boolean OR (s ->> 'order_is_written')::boolean);
  parts    jsonb := CASE WHEN p_action = 'adopt' AND standing NOT IN ('paid', 'later') THEN unstuck.service_parts(t) END;
BEGIN
  IF p_action = 'adopt' AND ((standing = 'cancelled' AND (t.paid_once OR guarded)) OR (guarded AND standing IN ('missing', 'expired', 'unclear'))) THEN
    outcome := 'refused';
    why := pg_catalog.format('Order %s is %s, so the payment cannot be marked as paid. Escalate it.', t.order_id, coalesce(s ->> 'order_status', standing));
  ELSIF (parts ->> 'paid')::numeric < (parts ->> 'total')::numeric THEN
    outcome := 'refused';
    why := pg_catalog.format('Order %s has a total of %s %s (minor units), and its payments would cover only %s. Escalate it.',
      t.order_id, parts ->> 'total', t.currency, parts ->> 'paid');
  ELSIF planned IS NULL THEN
    RETURN;
  ELSIF planned IS DISTINCT FROM s ->> 'order_version' THEN
    outcome := 'conflict';
    why := pg_catalog.format('Order %s changed after the plan was made. Make a new plan.', t.order_id);
  ELSIF p_action = 'adopt' THEN
    order_write := CASE standing WHEN 'unpaid' THEN 'all' ELSE 'keep_status' END;
  ELSIF (p_action <> 'reverse' OR unstuck.correction(o) IS NOT NULL) AND standing = 'unpaid' AND NOT (s ->> 'order_has_other_payment')::boolean THEN
    order_write := 'all';
  ELSE
    outcome := 'conflict';
    why := pg_catalog.format('Order %s is paid or has another payment that may pay it, so it must not be marked as failed. Make a new plan.', t.order_id);
  END IF;
END
$body$;

-- Runs the writes of a step. If the service's own constraints or triggers reject them, only this operation is refused. The server's
-- message is passed on only if it names objects, because others may quote a customer's data.
CREATE OR REPLACE FUNCTION unstuck.write(o jsonb, t unstuck.target, p_step text, p_at timestamptz, p_values jsonb) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  stack   text;
  broken  text;
  subject text;
  fired   text;
BEGIN
  -- Only Citus has this table. See citus_writes.sql.
  IF pg_catalog.to_regclass('unstuck.two_phase_commit') IS NOT NULL THEN
    UPDATE unstuck.two_phase_commit c SET changes = c.changes + 1;
    IF NOT FOUND THEN
      RAISE EXCEPTION 'The table unstuck.two_phase_commit is empty. Run unstuck install --apply.' USING ERRCODE = 'UN001';
    END IF;
  END IF;
  RETURN unstuck.service_write(t, p_step, p_values || pg_catalog.jsonb_build_object('actor', 'operator:' || (o ->> 'operator'), 'now', p_at));
EXCEPTION
  WHEN SQLSTATE 'UN001' OR serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    RAISE;
  WHEN OTHERS OR assert_failure THEN
    GET STACKED DIAGNOSTICS stack = PG_EXCEPTION_CONTEXT, subject = TABLE_NAME, broken = CONSTRAINT_NAME;
    fired := (pg_catalog.regexp_match(stack, '^PL/pgSQL \S+ (?!unstuck[.])(\S+[(][)])', 'n'))[1];
    RAISE EXCEPTION '%', CASE
      WHEN fired IS NOT NULL AND pg_catalog.starts_with(SQLSTATE, '42') THEN pg_catalog.format(
        'Your trigger function %1$s failed: %2$s. It runs as unstuck_books. Have its owner run: ALTER FUNCTION %1$s SECURITY DEFINER '
        'SET search_path = public, pg_temp; REVOKE EXECUTE ON FUNCTION %1$s FROM PUBLIC.', fired, SQLERRM)
      WHEN fired IS NOT NULL THEN pg_catalog.format('Your trigger function %s rejected the change (SQLSTATE %s). Escalate it.', fired, SQLSTATE)
      WHEN pg_catalog.starts_with(SQLSTATE, '23') THEN pg_catalog.format('The constraint %s of table %s rejected the change. Escalate it, or correct [finish.%s].',
        coalesce(nullif(broken, ''), 'NOT NULL'), subject, p_step)
      WHEN pg_catalog.starts_with(SQLSTATE, '42') THEN pg_catalog.format('The writes of [finish.%s] failed: %s. Run unstuck doctor.', p_step, SQLERRM)
      ELSE pg_catalog.format('The writes of [finish.%s] failed with SQLSTATE %s. Escalate it.', p_step, SQLSTATE)
    END USING ERRCODE = 'UN001';
END
$body$;

-- Undoes the writes of a step unless the service's rows now show that its customer is served. `p_payment` is the payment's id.
CREATE OR REPLACE FUNCTION unstuck.require_served(t unstuck.target, p_step text, p_payment text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  after    unstuck.target := unstuck.service_target(t.scope, t.key, NULL);
  s        jsonb := unstuck.service_standing(t);
  -- The record of a failed payment gets a new response when the payment is marked as paid.
  replaced boolean := p_step = 'adopt' AND t.payment_status = 'failed' AND t.record_state IS NOT NULL;
  replayed jsonb := CASE WHEN replaced THEN unstuck.service_read_back(t.scope, t.key, p_payment) END;
  gap      text;
BEGIN
  IF after.has_payment THEN
    after := unstuck.service_target(t.scope, t.key, p_payment);
  END IF;
  gap := CASE
    WHEN after.record_state = 'open' OR after.payment_status <> ALL (CASE p_step WHEN 'adopt' THEN '{succeeded}' ELSE '{failed,refunded}' END::text[])
      THEN pg_catalog.format('the record would be %s and the payment %s. Make that section set a finished status',
        coalesce(after.record_state, 'missing'), coalesce(after.payment_status, 'missing'))
    WHEN p_step = 'adopt' AND (s ->> 'order_must_be_paid')::boolean AND s ->> 'order_standing' NOT IN ('paid', 'later')
      THEN pg_catalog.format('order %s would not be paid. Make that section set the order''s paid status', t.order_id)
    WHEN replayed ->> 'record_status' <> 'done' OR (replayed ->> 'response_code')::integer NOT BETWEEN 200 AND 299
      THEN 'the record would still replay the failure. Make that section set its status and a successful response'
    WHEN (t.record_state = 'open' OR replaced) AND (s ->> 'expires_at')::timestamptz <= pg_catalog.clock_timestamp()
      THEN 'the record would have expired, so a retry would run again and could charge twice. Make that section renew the column of expires_at'
    WHEN (t.record_state = 'open' OR replaced) AND p_step = 'adopt' AND (s ->> 'lacks_response')::boolean
      THEN 'the record would have no response to replay. Make that section set its code and its body'
  END;
  IF gap IS NOT NULL THEN
    RAISE EXCEPTION 'After the writes of [finish.%] %, and install again.', p_step, gap USING ERRCODE = 'UN001';
  END IF;
END
$body$;

-- Logs that the result of a change contradicted its plan, so that no later run repeats the mistake. Only the database user who made
-- the change can report that. `rule` is the rule that the change violated, if that is how it was noticed.
CREATE OR REPLACE FUNCTION unstuck.do_contradiction(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  made unstuck.action_log;
BEGIN
  SELECT l.* INTO made FROM unstuck.action_log l
    WHERE l.scope = o ->> 'scope' AND l.key = o ->> 'key' AND l.plan_hash = o ->> 'plan_hash' AND l.entry = 'outcome' AND l.result = 'done'
      AND l.action IN ('adopt', 'fail', 'reverse', 'not_charged', 'hand_back') AND l.session_role = session_user
    ORDER BY l.id DESC LIMIT 1;
  IF made.id IS NULL THEN
    outcome := 'refused';
    why := 'You have made no change with this plan.';
  ELSE
    outcome := 'done';
    log_id := unstuck.append('event', pg_catalog.to_jsonb(made) || '{"action": "verify", "evidence_id": null}', 'contradicted', o ->> 'why', NULL,
      pg_catalog.jsonb_build_object('step', made.action, 'rule', pg_catalog.left(o ->> 'rule', 100), 'mapping', unstuck.service_mapping()));
  END IF;
  RETURN NEXT;
END
$body$;
