-- Logs the run of a command or of `resend` in [finish], which the console starts after it has stored a decision.
--
-- A call with the result `started` asks for permission to run. It is granted once per decision, to
-- the database user that stored the decision, and only for the command in the decision's intent.
-- `done`, `failed` and `timed out` report how the command ended. A failed command ends the
-- decision, unless the rows agree with the decision. A command that timed out may have done its
-- work, so the decision keeps waiting. So does one whose resend is `unconfirmed`.
--
-- A retry may charge, and a failed payment lets its customer pay again, so their start checks the rows again under their locks, and
-- takes the decision. No recoverer gets it too.
CREATE OR REPLACE FUNCTION unstuck.do_command(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  reported text := o ->> 'result';
  story    text := o ->> 'why';
  d        unstuck.decision;
  t        unstuck.target;
  logged   bigint;
  is_late  boolean := false;
BEGIN
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_place(o) c;
  IF outcome IS NOT NULL THEN
    RETURN NEXT;
    RETURN;
  END IF;
  IF reported = 'started' AND o ->> 'action' <> 'adopt' THEN
    PERFORM unstuck.service_lock_rows(o ->> 'scope', o ->> 'key', o -> 'expect' ->> 'order_id');
  END IF;
  PERFORM unstuck.lock_log();
  PERFORM unstuck.close_decisions(o ->> 'scope', o ->> 'key');
  SELECT x.* INTO d FROM unstuck.decision x JOIN unstuck.action_log i ON i.id = x.intent_id
    WHERE x.scope = o ->> 'scope' AND x.key = o ->> 'key' AND x.plan_hash = o ->> 'plan_hash' AND x.carried_out_by = 'service'
      AND (x.action = 'adopt' OR (x.action = o ->> 'action' AND i.data -> 'expect' = o -> 'expect'))
      AND x.session_role = session_user AND x.operator = o ->> 'operator' AND i.data -> 'command' = o -> 'command'
    ORDER BY x.id DESC LIMIT 1;
  SELECT pg_catalog.count(*) INTO logged FROM unstuck.action_log l
    WHERE l.scope = d.scope AND l.key = d.key AND l.entry = 'event' AND l.action = 'command' AND l.data -> 'resume_id' = pg_catalog.to_jsonb(d.id);
  outcome := 'refused';
  IF d.id IS NULL THEN
    why := 'You have stored no decision with this plan and this command.';
  ELSIF reported IS NULL OR reported NOT IN ('started', 'done', 'failed', 'timed out', 'unconfirmed') THEN
    why := 'The result must be started, done, failed, timed out or unconfirmed.';
  ELSIF reported = 'started' AND logged > 0 THEN
    why := pg_catalog.format('The command of decision %s has already been started. To run it again, make a new plan.', d.id);
  ELSIF reported <> 'started' AND logged <> 1 THEN
    why := pg_catalog.format('The command of decision %s is not running.', d.id);
  ELSIF reported = 'started' AND d.state <> 'open' THEN
    why := pg_catalog.format('the command was not started, because decision %s is %s', d.id, d.state);
    story := why;
    is_late := true;
    reported := CASE WHEN d.state = 'finished' OR (d.state = 'taken' AND d.action <> 'adopt') THEN 'not needed' ELSE 'refused' END;
  ELSIF reported = 'started' AND d.action <> 'adopt' THEN
    t := unstuck.completed(o, unstuck.target_of(d.scope, d.key, d.payment_id));
    why := coalesce((unstuck.check_record(o || pg_catalog.jsonb_build_object('version', d.version), t)).why, CASE
      WHEN d.action = 'hand_back' THEN coalesce(unstuck.retry_obstacle(o, t), (unstuck.check_absence(t, o)).why)
      WHEN unstuck.statement(o) IS NOT NULL THEN unstuck.pool_obstacle(o, t, unstuck.lookup_of(o))
      WHEN d.action = 'not_charged' THEN (unstuck.check_absence(t, o)).why
      ELSE (unstuck.check_evidence(o)).why
    END);
    IF why IS NULL THEN
      UPDATE unstuck.decision x SET state = 'taken', state_at = pg_catalog.clock_timestamp(), worker = 'your command' WHERE x.id = d.id;
      outcome := 'done';
    ELSE
      story := 'the command was not started: ' || pg_catalog.rtrim(why, '.');
      UPDATE unstuck.decision x SET state = 'refused', state_at = pg_catalog.clock_timestamp(), detail = story WHERE x.id = d.id;
      is_late := true;
      reported := 'refused';
    END IF;
  ELSE
    outcome := 'done';
  END IF;
  IF outcome = 'done' OR is_late THEN
    log_id := unstuck.append('event', (o - 'reason' - 'ticket' - 'evidence_id') || pg_catalog.jsonb_build_object('action', 'command'), reported, story, NULL,
      pg_catalog.jsonb_build_object('resume_id', d.id, 'command', o -> 'command'));
  END IF;
  IF outcome = 'done' AND reported = 'failed' THEN
    UPDATE unstuck.decision x SET state = 'refused', state_at = pg_catalog.clock_timestamp(), worker = 'your command', detail = story
      WHERE x.id = d.id AND x.state = CASE d.action WHEN 'adopt' THEN 'open' ELSE 'taken' END;
  END IF;
  RETURN NEXT;
END
$body$;
