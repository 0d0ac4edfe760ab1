-- Holds: an operator reserves an operation for a few minutes. If the mapping has [finish.hold], the
-- hold is written into the service's lease and blocks its workers. Otherwise it is advisory: it
-- exists only in the audit log, and blocks other operators and recoverers.

-- The log row of the operation's latest hold, unless it was released.
CREATE OR REPLACE FUNCTION unstuck.last_hold(p_scope text, p_key text) RETURNS unstuck.action_log
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  hold unstuck.action_log;
BEGIN
  SELECT h.* INTO hold
  FROM (
    SELECT l.* FROM unstuck.action_log l
    WHERE l.scope = p_scope AND l.key = p_key AND l.entry = 'outcome' AND l.result = 'done' AND l.action IN ('hold', 'release')
    ORDER BY l.id DESC
    LIMIT 1
  ) h
  WHERE h.action = 'hold';
  RETURN CASE WHEN FOUND THEN hold END;
END
$body$;

-- An operation as the service's rows show it, with an operator's hold in place of its lease.
-- its_history.sql applies the same conditions.
CREATE OR REPLACE FUNCTION unstuck.target_of(p_scope text, p_key text, p_payment text) RETURNS unstuck.target
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  t      unstuck.target := unstuck.service_target(p_scope, p_key, p_payment);
  hold   unstuck.action_log := unstuck.last_hold(p_scope, p_key);
  until  timestamptz := (hold.data ->> 'until')::timestamptz;
  moment timestamptz := pg_catalog.clock_timestamp();
BEGIN
  IF t.scope IS NULL THEN
    RETURN t;
  ELSIF hold.data ? 'advisory' THEN
    IF until > moment AND (t.locked_until > moment) IS NOT TRUE THEN
      t.locked_by := 'operator:' || hold.operator;
      t.locked_until := until;
    END IF;
  ELSIF until = t.locked_until THEN
    t.locked_by := 'operator:' || hold.operator;
    -- The last worker's lease had expired when the hold began.
    t.workers_gone_at := hold.at + interval '1 second' * t.worker_life_s;
  END IF;
  RETURN t;
END
$body$;

-- Whether this operator has the hold. The name is not enough: the audit log must show a hold by
-- this database user, on this attempt or, if attempts are not counted, on this lease.
CREATE OR REPLACE FUNCTION unstuck.own_hold(o jsonb, t unstuck.target) RETURNS boolean
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT (
    t.locked_by = 'operator:' || (o ->> 'operator') AND h.operator = o ->> 'operator' AND h.session_role = session_user
    AND (h.data ->> 'attempt')::bigint = t.attempt
    AND ((t.attempt >= 0 AND NOT h.data ? 'advisory') OR (h.data ->> 'until')::timestamptz = t.locked_until)
  ) IS TRUE
  FROM unstuck.last_hold(t.scope, t.key) h
$body$;

-- Places a hold. It can be renewed once, and must end before the provider may forget the key.
CREATE OR REPLACE FUNCTION unstuck.step_hold(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  t       unstuck.target := unstuck.target_of(o ->> 'scope', o ->> 'key', NULL);
  renews  boolean := (t.locked_by = 'operator:' || (o ->> 'operator')) IS TRUE;
  l       unstuck.limits;
  moment  timestamptz := pg_catalog.clock_timestamp();
  most    bigint;
  ends    timestamptz;
  edge    timestamptz;
  until   timestamptz;
BEGIN
  data := pg_catalog.jsonb_build_object('attempt', t.attempt, 'until', t.locked_until);
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_record(o, t) c;
  IF outcome IS NOT NULL THEN
    RETURN;
  END IF;
  SELECT v.max_hold_s INTO most FROM unstuck.environment v;
  most := least(most, coalesce(unstuck.number(o ->> 'hold_seconds'), most));
  until := moment + interval '1 second' * most;
  SELECT v.* INTO l FROM unstuck.limits v;
  ends := unstuck.key_end(t, least(l.max_key_retention_s, coalesce(unstuck.number(o ->> 'key_retention_s'), l.max_key_retention_s)));
  edge := ends - interval '1 second' * unstuck.key_margin(o);
  outcome := 'refused';
  IF most < 1 THEN
    why := 'A hold must last at least a second.';
  ELSIF moment < ends AND until > edge THEN
    why := pg_catalog.format('The provider may forget the key at %s, so a hold must end before %s. Resume the record, or escalate it.',
      pg_catalog.to_char(ends AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI "UTC"'),
      unstuck.shown_time(edge));
  ELSIF renews AND (unstuck.last_hold(t.scope, t.key)).data ? 'renewed' THEN
    why := 'This hold was already renewed once. Release the record, or resume it.';
  ELSE
    outcome := 'done';
    IF unstuck.service_writes(t, 'hold') THEN
      PERFORM unstuck.write(o, t, 'hold', moment, pg_catalog.jsonb_build_object('until', until, 'outcome', 'held'));
      -- The column may store the time with less precision.
      t := unstuck.service_target(t.scope, t.key, NULL);
      data := pg_catalog.jsonb_build_object('attempt', t.attempt, 'until', t.locked_until);
    ELSE
      data := pg_catalog.jsonb_build_object('attempt', t.attempt, 'until', until, 'advisory', true);
    END IF;
    IF renews THEN
      data := data || '{"renewed": true}';
    END IF;
  END IF;
END
$body$;

-- Releases a hold. Any operator may do so, so that a forgotten hold blocks nobody. The attempt is
-- not changed.
CREATE OR REPLACE FUNCTION unstuck.step_release(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  t      unstuck.target := unstuck.target_of(o ->> 'scope', o ->> 'key', NULL);
  hold   unstuck.action_log := unstuck.last_hold(t.scope, t.key);
  moment timestamptz := pg_catalog.clock_timestamp();
BEGIN
  data := pg_catalog.jsonb_build_object('attempt', t.attempt, 'held_by', t.locked_by);
  outcome := 'refused';
  IF t.scope IS NULL THEN
    why := 'The record with this scope and key no longer exists. Escalate it.';
  ELSIF t.version IS DISTINCT FROM o ->> 'version' OR t.attempt IS DISTINCT FROM coalesce(unstuck.number(o ->> 'attempt'), -1) THEN
    outcome := 'conflict';
    why := 'The record or its payment changed after the plan was made. Reload the record and make a new plan.';
  ELSIF t.status <> 'processing' OR pg_catalog.starts_with(t.locked_by, 'operator:') IS NOT TRUE
      -- A worker that takes the lease need not write its name, so without an attempt the old name proves nothing.
      OR (t.attempt < 0 AND (hold.data ->> 'until')::timestamptz IS DISTINCT FROM t.locked_until) THEN
    why := 'Nobody holds this record, so there is nothing to release.';
  ELSE
    IF (hold.data ? 'advisory') IS NOT TRUE AND unstuck.service_writes(t, 'release') THEN
      PERFORM unstuck.write(o, t, 'release', moment, pg_catalog.jsonb_build_object('until', moment, 'outcome', 'released'));
    END IF;
    outcome := 'done';
  END IF;
END
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_hold(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'hold') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_release(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'release') r
$body$;
