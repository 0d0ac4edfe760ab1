-- Stored lookups, operators' notes, and the wrapper that every action runs in.

CREATE TABLE IF NOT EXISTS unstuck.evidence (
  id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at           timestamptz NOT NULL,
  scope        text        NOT NULL,
  key          text        NOT NULL,
  operator     text        NOT NULL,
  session_role text        NOT NULL,
  provider     text        NOT NULL,
  started_at   timestamptz NOT NULL,                   -- the client's clock; never trusted to be later than `at`
  outcome      text        NOT NULL CHECK (outcome IN ('found', 'not_found', 'unreachable')),
  definitive   boolean     NOT NULL,
  why          text,
  observed     jsonb       NOT NULL,
  steps        jsonb       NOT NULL,
  intent_id    bigint
);
COMMENT ON TABLE unstuck.evidence IS 'Provider responses, as the operator''s console received them. Append-only.';
CREATE INDEX IF NOT EXISTS ix_evidence_record ON unstuck.evidence (scope, key, id);

CREATE TABLE IF NOT EXISTS unstuck.evidence_dispute (
  evidence_id  bigint      PRIMARY KEY,
  at           timestamptz NOT NULL,
  operator     text        NOT NULL,
  session_role text        NOT NULL,                   -- never the database user that stored the lookup
  reason       text        NOT NULL,
  ticket       text        NOT NULL,
  intent_id    bigint      NOT NULL
);
COMMENT ON TABLE unstuck.evidence_dispute IS 'Lookups that another person has disputed. Append-only. The lookup itself is kept.';

CREATE TABLE IF NOT EXISTS unstuck.note (
  id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at           timestamptz NOT NULL,
  scope        text        NOT NULL,
  key          text        NOT NULL,
  kind         text        NOT NULL CHECK (kind IN ('note', 'claim', 'hand over')),
  owner        text,                                   -- escalation: the recipient, if any; claim: who claimed it
  operator     text        NOT NULL,
  session_role text        NOT NULL,
  note         text        NOT NULL,
  intent_id    bigint
);
COMMENT ON TABLE unstuck.note IS 'Notes, escalations and claims. Append-only. The latest escalation or claim of a record says who is responsible for it.';
CREATE INDEX IF NOT EXISTS ix_note_record ON unstuck.note (scope, key, id);
CREATE INDEX IF NOT EXISTS ix_note_hand_over ON unstuck.note (scope, key, id DESC) WHERE kind IN ('hand over', 'claim');

REVOKE ALL ON unstuck.evidence, unstuck.evidence_dispute, unstuck.note FROM PUBLIC;
GRANT SELECT ON unstuck.evidence, unstuck.evidence_dispute, unstuck.note TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.evidence, unstuck.evidence_dispute, unstuck.note TO unstuck_definer;
-- A charge without a row is known only from its lookups.
GRANT SELECT ON unstuck.evidence TO unstuck_books;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.evidence
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.evidence ENABLE ALWAYS TRIGGER only_grows;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.evidence_dispute
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.evidence_dispute ENABLE ALWAYS TRIGGER only_grows;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.note
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.note ENABLE ALWAYS TRIGGER only_grows;

-- Normalises an action's name: `hand back`, `hand-back` and `hand_back` are the same.
CREATE OR REPLACE FUNCTION unstuck.action_word(p text) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN pg_catalog.lower(pg_catalog.translate(coalesce(p, ''), ' -', '__'));
END
$body$;

CREATE OR REPLACE FUNCTION unstuck.check_place(o jsonb, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  e unstuck.environment;
BEGIN
  SELECT v.* INTO e FROM unstuck.environment v;
  IF NOT FOUND THEN
    outcome := 'refused';
    why := 'No environment is recorded in this database. Run unstuck install and name the environment first.';
  ELSIF o ->> 'environment' IS DISTINCT FROM e.name THEN
    outcome := 'refused';
    why := pg_catalog.format('The plan is for environment %s, but this database is %s. Check the connection and make a new plan.',
      coalesce(o ->> 'environment', '(none)'), e.name);
  ELSIF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
    outcome := 'refused';
    why := 'An action must run in READ COMMITTED, or it could act on outdated data. Call it outside any transaction.';
  ELSIF coalesce(o ->> 'operator', '') = '' THEN
    outcome := 'refused';
    why := 'The operator''s name is missing. Start the console with your name and make a new plan.';
  ELSE
    why := unstuck.too_long(o);
    outcome := CASE WHEN why IS NOT NULL THEN 'refused' END;
  END IF;
END
$body$;

-- `fits` is true if the intent that the call names matches the call and has no outcome yet.
CREATE OR REPLACE FUNCTION unstuck.check_intent(o jsonb, p_action text, OUT fits boolean, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  i     unstuck.action_log;
  ended unstuck.action_log;
BEGIN
  fits := false;
  SELECT l.* INTO i FROM unstuck.action_log l WHERE l.id = unstuck.number(o ->> 'intent') AND l.entry = 'intent';
  IF NOT FOUND THEN
    outcome := 'refused';
    why := 'The audit log has no such intent. Make a new plan.';
    RETURN;
  END IF;
  IF i.session_role <> session_user OR i.operator IS DISTINCT FROM o ->> 'operator' THEN
    outcome := 'refused';
    why := pg_catalog.format('Intent %s belongs to %s (database user %s). Make your own plan.', i.id, i.operator, i.session_role);
    RETURN;
  END IF;
  IF i.action <> p_action OR i.scope IS DISTINCT FROM o ->> 'scope' OR i.key IS DISTINCT FROM o ->> 'key'
     OR i.plan_hash IS DISTINCT FROM o ->> 'plan_hash' THEN
    outcome := 'refused';
    why := pg_catalog.format('Intent %s is for another action, record or plan. Make a new plan.', i.id);
    RETURN;
  END IF;
  SELECT l.* INTO ended FROM unstuck.action_log l WHERE l.intent_id = i.id AND l.entry = 'outcome';
  IF FOUND THEN
    outcome := 'conflict';
    why := pg_catalog.format('Intent %s has already ended with the result: %s. Reload the record, and make a new plan if one is still needed.', i.id, ended.result);
    RETURN;
  END IF;
  fits := true;
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_place(o) c;
  IF outcome IS NULL AND i.environment IS DISTINCT FROM o ->> 'environment' THEN
    outcome := 'conflict';
    why := 'The environment was renamed after the plan was made. Make a new plan.';
  END IF;
END
$body$;

-- Whether a charge ever moved money, wherever that money is now. A dispute, a chargeback and a
-- pending refund all began with a payment.
CREATE OR REPLACE FUNCTION unstuck.moved(p_charge jsonb) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN coalesce(p_charge ->> 'class', '') IN ('succeeded', 'reversed', 'refunding', 'disputed', 'charged_back')
    OR coalesce((p_charge ->> 'captured')::bigint, 0) > 0 OR coalesce((p_charge ->> 'refunded')::bigint, 0) > 0;
END
$body$;

-- Every id of one charge: reports, events and our own tables may use any of them.
CREATE OR REPLACE FUNCTION unstuck.refs(p_charge jsonb) RETURNS text[]
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (
    SELECT pg_catalog.array_agg(x.ref) FROM (
      SELECT p_charge ->> 'ref' AS ref
      UNION
      SELECT pg_catalog.jsonb_array_elements_text(CASE pg_catalog.jsonb_typeof(p_charge -> 'aliases') WHEN 'array' THEN p_charge -> 'aliases' ELSE '[]'::jsonb END)
    ) x WHERE x.ref <> ''
  );
END
$body$;

-- Whether a lookup is disputed.
CREATE OR REPLACE FUNCTION unstuck.disputed(p_evidence bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN EXISTS (SELECT 1 FROM unstuck.evidence_dispute d WHERE d.evidence_id = p_evidence);
END
$body$;

-- Whether loaded settlement reports or events replaced the lookup, so that the provider itself was
-- not asked.
CREATE OR REPLACE FUNCTION unstuck.is_from_reports(p_evidence bigint) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN EXISTS (
    SELECT 1 FROM unstuck.evidence e, pg_catalog.jsonb_array_elements(e.steps) AS s (step)
    WHERE e.id = p_evidence AND s.step ->> 'asked' ~ '^(settlement report|verified event)');
END
$body$;

-- The newest disputed lookup of a record. Once there is one, a person must decide about the
-- payment, and it can no longer be proven that nothing was charged.
CREATE OR REPLACE FUNCTION unstuck.any_disputed(p_scope text, p_key text) RETURNS bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (
    SELECT pg_catalog.max(e.id) FROM unstuck.evidence e JOIN unstuck.evidence_dispute d ON d.evidence_id = e.id WHERE e.scope = p_scope AND e.key = p_key
  );
END
$body$;

-- The charges of a lookup and their owners, without the fields that may change between two
-- lookups of the same charges. A missing field keeps its position, so that a captured amount is
-- not mistaken for a refunded one. Unattributed charges are left out, because other customers add
-- to them.
CREATE OR REPLACE FUNCTION unstuck.charges(p_observed jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (
    SELECT coalesce(pg_catalog.string_agg(c.line, ';' ORDER BY c.line), '')
    FROM (
      SELECT DISTINCT pg_catalog.jsonb_build_array(h.one -> 'ref', h.one -> 'class', h.one -> 'amount', h.one -> 'captured', h.one -> 'refunded',
        h.one -> 'currency', h.one -> 'provider_key', h.one -> 'reference', h.one -> 'live')::text AS line
      FROM pg_catalog.jsonb_array_elements(p_observed) AS h(one)
      WHERE h.one ->> 'found_by' IS DISTINCT FROM 'amount_and_time'
    ) c
  );
END
$body$;

-- Whether two lookups have the same result. One that could not reach the provider agrees with no
-- other. Two that carry the same statement agree if both support it with the same charge.
CREATE OR REPLACE FUNCTION unstuck.agrees(a unstuck.evidence, b unstuck.evidence) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  one   jsonb := unstuck.checked_statement(a);
  other jsonb := unstuck.checked_statement(b);
BEGIN
  IF one -> 'statement' = other -> 'statement' THEN
    RETURN (a.scope, a.key, a.provider) = (b.scope, b.key, b.provider) AND unstuck.supports_statement(a) AND unstuck.supports_statement(b)
      AND unstuck.charges(pg_catalog.jsonb_build_array(one -> 'charge')) = unstuck.charges(pg_catalog.jsonb_build_array(other -> 'charge'));
  END IF;
  RETURN coalesce(CASE
    WHEN a.scope <> b.scope OR a.key <> b.key OR a.provider <> b.provider OR a.outcome <> b.outcome THEN false
    WHEN a.outcome = 'found' THEN unstuck.charges(a.observed) = unstuck.charges(b.observed)
    WHEN a.outcome = 'not_found' THEN a.definitive AND b.definitive
    ELSE false
  END, false);
END
$body$;

-- Checks the lookup that a call names. It must exist, belong to this record, be stored by this
-- database user, be recent, and be newer than the last provider call that could charge.
CREATE OR REPLACE FUNCTION unstuck.check_look_up(o jsonb, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  e    unstuck.evidence;
  most bigint;
BEGIN
  SELECT v.max_evidence_age_s INTO most FROM unstuck.environment v;
  most := least(most, coalesce(unstuck.number(o ->> 'max_evidence_age_s'), most));
  SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
  outcome := 'refused';
  IF NOT FOUND THEN
    why := 'The plan names no stored lookup. Look the payment up at the provider first.';
  ELSIF e.scope IS DISTINCT FROM o ->> 'scope' OR e.key IS DISTINCT FROM o ->> 'key' THEN
    why := pg_catalog.format('Lookup %s is for another record. Look this payment up at the provider.', e.id);
  ELSIF e.session_role <> session_user OR e.operator IS DISTINCT FROM o ->> 'operator' THEN
    why := pg_catalog.format('Lookup %s was made by %s. Look the payment up yourself.', e.id, e.operator);
  ELSIF least(e.started_at, e.at) < pg_catalog.clock_timestamp() - interval '1 second' * most THEN
    why := pg_catalog.format('Lookup %s is older than %s s. Look the payment up again.', e.id, most);
  ELSIF least(e.started_at, e.at) < unstuck.service_last_sent(e.scope, e.key) THEN
    why := pg_catalog.format('The provider was called again after lookup %s. Look the payment up again.', e.id);
  ELSIF unstuck.disputed(e.id) THEN
    why := pg_catalog.format('Lookup %s is disputed. Look the payment up again, or escalate it.', e.id);
  ELSIF e.outcome = 'found' AND coalesce(pg_catalog.btrim(e.why), '') <> '' THEN
    why := pg_catalog.format('Lookup %s is incomplete, so there may be other charges: %s. Look the payment up again.', e.id, pg_catalog.left(e.why, 300));
  ELSE
    outcome := NULL;
  END IF;
END
$body$;

-- Checks the evidence for a charge. The caller's own lookup found it, no later lookup contradicts
-- it, and it shows every charge that moved money in an earlier one. A disputed lookup does not
-- prevent marking the payment as paid, but it prevents every other outcome.
CREATE OR REPLACE FUNCTION unstuck.check_evidence(o jsonb, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  e      unstuck.evidence;
  later  bigint;
  adopts boolean := EXISTS (SELECT 1 FROM unstuck.action_log i WHERE i.id = unstuck.number(o ->> 'intent') AND i.action = 'adopt');
BEGIN
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_look_up(o) c;
  IF outcome IS NOT NULL THEN
    RETURN;
  END IF;
  e := unstuck.lookup_of(o);
  IF e.outcome <> 'found' THEN
    outcome := 'refused';
    why := pg_catalog.format('Lookup %s found no charge (%s), so it is not evidence for this action.', e.id, e.outcome);
    RETURN;
  END IF;
  SELECT n.id INTO later FROM unstuck.evidence n
    WHERE n.scope = e.scope AND n.key = e.key AND n.id > e.id
      AND (n.outcome = 'not_found' OR (n.outcome = 'found' AND unstuck.charges(n.observed) <> unstuck.charges(e.observed)))
      AND NOT (adopts AND unstuck.disputed(n.id))
    ORDER BY n.id DESC LIMIT 1;
  IF FOUND THEN
    outcome := 'conflict';
    why := pg_catalog.format('A later lookup (%s) has a different result. Review it and make a new plan.', later);
    RETURN;
  END IF;
  SELECT n.id INTO later FROM unstuck.evidence n, LATERAL pg_catalog.jsonb_array_elements(n.observed) AS h(one)
    WHERE n.scope = e.scope AND n.key = e.key AND n.provider = e.provider AND n.id < e.id AND n.outcome = 'found'
      AND unstuck.moved(h.one) AND NOT (adopts AND h.one ->> 'found_by' IS NOT DISTINCT FROM 'amount_and_time')
      AND NOT EXISTS (SELECT 1 FROM pg_catalog.jsonb_array_elements(e.observed) AS s(one) WHERE unstuck.refs(s.one) && unstuck.refs(h.one))
      AND NOT (adopts AND unstuck.disputed(n.id))
    ORDER BY n.id DESC LIMIT 1;
  IF FOUND THEN
    outcome := 'refused';
    why := pg_catalog.format('Lookup %s found a charge that moved money, but lookup %s does not show that charge. Escalate it.', later, e.id);
  END IF;
END
$body$;

-- Ends a call and returns its result. It logs an outcome if the intent matches the call, and an
-- event otherwise.
CREATE OR REPLACE FUNCTION unstuck.answer(
  o jsonb, p_fits boolean, p_outcome text, p_result text, p_why text, p_payment text, p_data jsonb,
  OUT outcome text, OUT why text, OUT log_id bigint, OUT version text, OUT read_back jsonb
)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  i unstuck.action_log;
BEGIN
  outcome := p_outcome;
  why := p_why;
  version := unstuck.service_version(o ->> 'scope', o ->> 'key');
  read_back := unstuck.service_read_back(o ->> 'scope', o ->> 'key', p_payment);
  IF p_fits THEN
    SELECT l.* INTO i FROM unstuck.action_log l WHERE l.id = unstuck.number(o ->> 'intent');
    log_id := unstuck.append('outcome', pg_catalog.to_jsonb(i) || pg_catalog.jsonb_build_object('evidence_id', o -> 'evidence_id'),
      p_result, p_why, i.id, coalesce(p_data, '{}'::jsonb) || pg_catalog.jsonb_build_object('read_back', read_back, 'version', version));
  ELSE
    log_id := unstuck.append('event', o, p_result, p_why, NULL, pg_catalog.jsonb_build_object('intent', o -> 'intent'));
  END IF;
END
$body$;

-- Ends a call whose change was rolled back. If the audit log is busy too, the result is returned
-- without being logged. A value that does not fit is reported as a refusal. For the state UN001,
-- p_table is the reason for the refusal.
CREATE OR REPLACE FUNCTION unstuck.answer_conflict(
  o jsonb, p_fits boolean, p_state text, p_table text,
  OUT outcome text, OUT why text, OUT log_id bigint, OUT version text, OUT read_back jsonb
)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  outcome := 'conflict';
  IF p_state = '23505' AND p_table = 'action_log' THEN
    why := 'This intent was closed in the meantime, so nothing was changed. Reload the record and make a new plan.';
    RETURN;
  ELSIF p_state = 'UN001' THEN
    outcome := 'refused';
    why := p_table || ' Nothing was changed.';
  ELSIF p_state = '23505' AND p_table = 'decision' THEN
    outcome := 'refused';
    why := 'A decision about this payment, its order or its charge is already open or was carried out. Nothing was changed. Reload the record.';
  ELSIF p_state = '23505' AND p_table NOT IN ('approval_use', 'approval_decision', 'evidence_dispute') THEN
    outcome := 'refused';
    why := pg_catalog.format('A unique index on table %s rejected the change. Another payment of this order has succeeded, or the row already exists. '
      'Nothing was changed. Open triage.', p_table);
  ELSIF pg_catalog.starts_with(p_state, '22') THEN
    outcome := 'refused';
    why := 'A number or a time is out of range, or a value does not fit its column. Nothing was changed. Escalate it.';
  ELSIF p_state = '55P03' THEN
    why := pg_catalog.format('Another session has locked this record or the audit log%s. Nothing was changed. That session has to end first, '
      'and unstuck check names it while it holds a stuck row.', unstuck.log_holder());
  ELSE
    why := 'This change conflicted with another one, so nothing was changed. Reload the record and make a new plan.';
  END IF;
  BEGIN
    SELECT a.log_id, a.version, a.read_back INTO log_id, version, read_back
      FROM unstuck.answer(o, coalesce(p_fits, false), outcome, outcome, why, o -> 'expect' ->> 'payment_id', NULL) a;
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    log_id := NULL;
  END;
END
$body$;

-- Tells the functions that read an operation which payment its plan names, until the transaction ends. They take it for the
-- operation's only if neither it nor the record has a link of its own, and the step then checks that the charge ties them.
CREATE OR REPLACE FUNCTION unstuck.name_payment(o jsonb) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  named text := o -> 'expect' ->> 'payment_id';
BEGIN
  IF o ->> 'request' IS NOT NULL THEN
    SELECT r.payment_id INTO named FROM unstuck.approval_request r WHERE r.id = unstuck.number(o ->> 'request');
  END IF;
  PERFORM pg_catalog.set_config('unstuck.payment', coalesce(named, ''), true);
END
$body$;

-- The wrapper of every action. It locks the rows and then the audit log, checks the call against
-- its intent, runs `step`, and logs and returns the result. A change that cannot be made leaves
-- only its refusal behind. `p_holders` is what `service_holders` has returned in this transaction. It
-- replaces whatever the caller has sent under that name.
CREATE OR REPLACE FUNCTION unstuck.act_with(o jsonb, p_action text, p_holders jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  fits    boolean := false;
  payment text;
  data    jsonb;
  state   text;
  broken  text;
BEGIN
  BEGIN
    PERFORM unstuck.name_payment(o);
    -- A note never waits for a lock on the record.
    IF p_action NOT IN ('note', 'hand_over', 'dispute') THEN
      PERFORM unstuck.service_lock_rows(o ->> 'scope', o ->> 'key', o -> 'expect' ->> 'order_id');
    END IF;
    PERFORM unstuck.lock_log();
    SELECT c.fits, c.outcome, c.why INTO fits, outcome, why FROM unstuck.check_intent(o, p_action) c;
    IF outcome IS NULL AND p_action NOT IN ('note', 'hand_over', 'dispute', 'refuse', 'withdraw') THEN
      SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_installation(o) c;
    END IF;
    IF outcome IS NULL THEN
      PERFORM unstuck.close_decisions(o ->> 'scope', o ->> 'key');
      SELECT s.outcome, s.why, s.payment, s.data INTO outcome, why, payment, data
        FROM unstuck.step(o || pg_catalog.jsonb_build_object('holders', p_holders), p_action) s;
    END IF;
    SELECT a.outcome, a.why, a.log_id, a.version, a.read_back INTO outcome, why, log_id, version, read_back
      FROM unstuck.answer(o, fits, outcome, outcome, why, payment, data) a;
    read_back := coalesce(data, '{}'::jsonb) || coalesce(read_back, '{}'::jsonb);
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation OR data_exception OR SQLSTATE 'UN001' THEN
    GET STACKED DIAGNOSTICS state = RETURNED_SQLSTATE, broken = TABLE_NAME;
    broken := CASE state WHEN 'UN001' THEN SQLERRM ELSE broken END;
    SELECT c.fits INTO fits FROM unstuck.check_intent(o, p_action) c;
    SELECT a.outcome, a.why, a.log_id, a.version, a.read_back INTO outcome, why, log_id, version, read_back
      FROM unstuck.answer_conflict(o, fits, state, broken) a;
  END;
  RETURN NEXT;
END
$body$;

CREATE OR REPLACE FUNCTION unstuck.act(o jsonb, p_action text)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN QUERY SELECT r.* FROM unstuck.act_with(o, p_action, NULL) r;
END
$body$;

-- Runs an action whose intent matches. Every step returns the outcome, the reason, the payment to
-- verify, and the data for the audit log.
CREATE OR REPLACE FUNCTION unstuck.step(o jsonb, p_action text, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  r record;
BEGIN
  IF unstuck.correction(o) IS NOT NULL AND p_action NOT IN ('adopt', 'reverse', 'ask') THEN
    outcome := 'refused';
    why := 'Only marking a payment as paid or as reversed can be a correction. Make a new plan.';
    RETURN;
  END IF;
  IF unstuck.statement(o) IS NOT NULL AND p_action NOT IN ('adopt', 'fail', 'not_charged', 'ask') THEN
    outcome := 'refused';
    why := 'A statement can only mark a payment as paid, as failed or as not charged. Make a new plan.';
    RETURN;
  END IF;
  CASE p_action
    WHEN 'note' THEN SELECT s.* INTO r FROM unstuck.step_note(o, CASE WHEN coalesce(pg_catalog.btrim(o ->> 'owner'), '') = '' THEN 'note' ELSE 'claim' END) s;
    WHEN 'hand_over' THEN SELECT s.* INTO r FROM unstuck.step_note(o, 'hand over') s;
    WHEN 'dispute' THEN SELECT s.* INTO r FROM unstuck.step_dispute(o) s;
    WHEN 'ask' THEN SELECT s.* INTO r FROM unstuck.step_ask(o) s;
    WHEN 'approve', 'refuse' THEN SELECT s.* INTO r FROM unstuck.step_decide(o) s;
    WHEN 'withdraw' THEN SELECT s.* INTO r FROM unstuck.step_withdraw(o) s;
    WHEN 'hand_back' THEN SELECT s.* INTO r FROM unstuck.step_hand_back(o) s;
    WHEN 'hold' THEN SELECT s.* INTO r FROM unstuck.step_hold(o) s;
    WHEN 'release' THEN SELECT s.* INTO r FROM unstuck.step_release(o) s;
    ELSE SELECT s.* INTO r FROM unstuck.step_resume(o, p_action) s;
  END CASE;
  outcome := r.outcome;
  why := r.why;
  payment := r.payment;
  data := r.data;
END
$body$;

-- Stores a note, a claim or an escalation. The record itself is not changed. A note that names an
-- owner is a claim, and takes the record off the list of escalated records.
CREATE OR REPLACE FUNCTION unstuck.step_note(o jsonb, p_kind text, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  words text := coalesce(nullif(pg_catalog.btrim(o ->> 'note'), ''), nullif(pg_catalog.btrim(o ->> 'reason'), ''));
  given bigint;
BEGIN
  IF words IS NULL THEN
    outcome := 'refused';
    why := 'The note is empty. Write what the next person needs to know.';
    RETURN;
  END IF;
  INSERT INTO unstuck.note (at, scope, key, kind, owner, operator, session_role, note, intent_id)
    VALUES (pg_catalog.clock_timestamp(), o ->> 'scope', o ->> 'key', p_kind, nullif(pg_catalog.btrim(o ->> 'owner'), ''), o ->> 'operator',
      session_user, words, unstuck.number(o ->> 'intent'))
    RETURNING id INTO given;
  outcome := 'done';
  data := pg_catalog.jsonb_build_object('note_id', given, 'kind', p_kind, 'owner', o -> 'owner', 'note', words);
END
$body$;

-- Disputes another person's lookup. The lookup is kept, but never counts as proof again. What it
-- found no longer prevents marking the payment as paid, with approval. The payment can no longer be
-- retried or marked as not charged, and it is escalated.
CREATE OR REPLACE FUNCTION unstuck.step_dispute(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  e      unstuck.evidence;
  words  text := nullif(pg_catalog.btrim(o ->> 'reason'), '');
  moment timestamptz := pg_catalog.clock_timestamp();
BEGIN
  SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id') AND v.scope = o ->> 'scope' AND v.key = o ->> 'key';
  outcome := 'refused';
  IF e.id IS NULL THEN
    why := 'This record has no such lookup. Reload the record.';
  ELSIF e.session_role = session_user THEN
    why := pg_catalog.format('Lookup %s was stored by the same database user (%s). Only another person, with their own database user, can dispute it.', e.id, e.session_role);
  ELSIF unstuck.as_seen(e.operator) = unstuck.as_seen(o ->> 'operator') THEN
    why := pg_catalog.format('%s made this lookup, and nobody can dispute their own. Look the payment up again instead.', e.operator);
  ELSIF words IS NULL OR coalesce(pg_catalog.btrim(o ->> 'ticket'), '') = '' THEN
    why := 'A dispute needs a reason and a ticket, because somebody will have to review it.';
  ELSIF unstuck.disputed(e.id) THEN
    outcome := 'conflict';
    why := pg_catalog.format('Lookup %s is already disputed.', e.id);
  ELSE
    INSERT INTO unstuck.evidence_dispute (evidence_id, at, operator, session_role, reason, ticket, intent_id)
      VALUES (e.id, moment, o ->> 'operator', session_user, words, o ->> 'ticket', unstuck.number(o ->> 'intent'));
    INSERT INTO unstuck.note (at, scope, key, kind, operator, session_role, note, intent_id)
      VALUES (moment, e.scope, e.key, 'hand over', o ->> 'operator', session_user,
        pg_catalog.format('Lookup %s by %s (%s) is disputed: %s', e.id, e.operator, e.outcome, words), unstuck.number(o ->> 'intent'));
    outcome := 'done';
    why := pg_catalog.format('lookup %s by %s is disputed, and the record is escalated', e.id, e.operator);
    data := pg_catalog.jsonb_build_object('disputed', e.id, 'login', e.session_role);
  END IF;
END
$body$;

-- Logs an intent before its action, in a separate transaction. The result of an intent without an
-- outcome is unknown until it is verified.
CREATE OR REPLACE FUNCTION unstuck.do_intent(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  word text := unstuck.action_word(o ->> 'action');
BEGIN
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_place(o) c;
  IF outcome IS NULL THEN
    IF word NOT IN ('lookup', 'adopt', 'fail', 'reverse', 'not_charged', 'hand_back', 'ask', 'approve', 'refuse', 'withdraw', 'hold', 'release', 'note',
        'hand_over', 'dispute', 'acknowledge') THEN
      outcome := 'refused';
      why := pg_catalog.format('There is no action called %s.', coalesce(o ->> 'action', '(none)'));
    ELSIF word NOT IN ('lookup', 'approve', 'refuse', 'dispute') AND NOT pg_catalog.pg_has_role(session_user, 'unstuck_operator', 'MEMBER') THEN
      outcome := 'refused';
      why := pg_catalog.format('This database user is an approver but not an operator (role unstuck_operator), so it cannot run the action "%s".', pg_catalog.replace(word, '_', ' '));
    ELSIF coalesce(o ->> 'scope', '') = '' OR coalesce(o ->> 'key', '') = '' THEN
      outcome := 'refused';
      why := 'The call names no record. Give both its scope and its key.';
    ELSIF coalesce(o ->> 'plan_hash', '') = '' AND word NOT IN ('lookup', 'dispute') THEN
      outcome := 'refused';
      why := 'The plan has no hash. Make a new plan.';
    ELSIF coalesce(pg_catalog.btrim(o ->> 'reason'), '') = '' AND word IN ('adopt', 'fail', 'reverse', 'not_charged', 'hand_back', 'ask', 'hold', 'release', 'hand_over', 'dispute',
        'acknowledge') THEN
      outcome := 'refused';
      why := 'The reason is missing. Explain in a few words why you are doing this.';
    END IF;
  END IF;
  BEGIN
    IF outcome IS NULL THEN
      log_id := unstuck.append('intent', o || pg_catalog.jsonb_build_object('action', word), NULL, NULL, NULL, o - 'evidence');
      outcome := 'done';
    ELSE
      log_id := unstuck.append('event', o, outcome, why, NULL, o - 'evidence');
    END IF;
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('The audit log is locked%s, so nothing was changed. Try again in a moment.', unstuck.log_holder());
    log_id := NULL;
  END;
  RETURN NEXT;
END
$body$;

-- Stores a provider's response. It only appends, and does not change the service's tables.
CREATE OR REPLACE FUNCTION unstuck.do_evidence(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  v     jsonb := o -> 'evidence';
  i     unstuck.action_log;
  fits  boolean := false;
  given bigint;
BEGIN
  BEGIN
    PERFORM unstuck.lock_log();
    IF o ->> 'intent' IS NULL THEN
      SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_place(o) c;
    ELSE
      SELECT c.fits, c.outcome, c.why INTO fits, outcome, why FROM unstuck.check_intent(o, 'lookup') c;
    END IF;
    IF outcome IS NULL THEN
      outcome := 'refused';
      IF coalesce(o ->> 'scope', '') = '' OR coalesce(o ->> 'key', '') = '' THEN
        why := 'The call names no record. Give both its scope and its key.';
      ELSIF coalesce(v ->> 'outcome', '') NOT IN ('found', 'not_found', 'unreachable') OR coalesce(v ->> 'provider', '') = ''
          OR v ->> 'started_at' IS NULL THEN
        why := 'The evidence must say which provider was asked, when, and with which outcome.';
      ELSIF pg_catalog.jsonb_typeof(coalesce(v -> 'observed', '[]'::jsonb)) <> 'array' THEN
        why := 'The observed charges must be a list.';
      ELSIF EXISTS (
          SELECT 1 FROM pg_catalog.jsonb_array_elements(coalesce(v -> 'observed', '[]'::jsonb)) AS h(one),
            LATERAL (VALUES (h.one -> 'amount'), (h.one -> 'captured'), (h.one -> 'refunded')) AS m(money)
          WHERE pg_catalog.jsonb_typeof(h.one) <> 'object'
            OR (pg_catalog.jsonb_typeof(m.money) <> 'null' AND (pg_catalog.jsonb_typeof(m.money) <> 'number' OR m.money::text !~ '^-?[0-9]{1,18}$'))
            OR coalesce(pg_catalog.jsonb_typeof(h.one -> 'live'), 'null') NOT IN ('null', 'boolean')) THEN
        why := 'An observed charge has an amount that is not a whole number of minor units.';
      ELSE
        outcome := NULL;
      END IF;
    END IF;
    IF outcome IS NULL THEN
      INSERT INTO unstuck.evidence (at, scope, key, operator, session_role, provider, started_at, outcome, definitive, why, observed, steps, intent_id)
        VALUES (pg_catalog.clock_timestamp(), o ->> 'scope', o ->> 'key', o ->> 'operator', session_user, v ->> 'provider',
          (v ->> 'started_at')::timestamptz, v ->> 'outcome', coalesce((v ->> 'definitive')::boolean, false), v ->> 'why',
          coalesce(nullif(v -> 'observed', 'null'::jsonb), '[]'::jsonb), coalesce(nullif(v -> 'steps', 'null'::jsonb), '[]'::jsonb),
          unstuck.number(o ->> 'intent'))
        RETURNING id INTO given;
      IF v @? '$.steps[*].statement.charge' THEN
        PERFORM unstuck.keep_stated_charge(given);
      END IF;
      outcome := 'done';
      why := v ->> 'why';
      read_back := pg_catalog.jsonb_build_object('evidence_id', given);
      IF v ->> 'outcome' = 'found' AND unstuck.is_charged_unsent(o ->> 'scope', o ->> 'key', v -> 'observed') THEN
        read_back := read_back || '{"charged_unsent": true}';
      END IF;
      IF fits THEN
        SELECT l.* INTO i FROM unstuck.action_log l WHERE l.id = unstuck.number(o ->> 'intent');
        log_id := unstuck.append('outcome', pg_catalog.to_jsonb(i) || pg_catalog.jsonb_build_object('evidence_id', given), v ->> 'outcome', why, i.id, read_back);
      ELSE
        log_id := unstuck.append('event', o || pg_catalog.jsonb_build_object('action', 'lookup', 'evidence_id', given), v ->> 'outcome', why, NULL, read_back);
      END IF;
      version := unstuck.service_version(o ->> 'scope', o ->> 'key');
    ELSE
      SELECT a.log_id, a.version INTO log_id, version FROM unstuck.answer(o, fits, outcome, outcome, why, NULL, NULL) a;
    END IF;
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('The audit log is locked%s, so the lookup was not stored. Look the payment up again.', unstuck.log_holder());
    log_id := NULL;
    read_back := NULL;
  WHEN data_exception THEN
    outcome := 'refused';
    why := 'The evidence has a time or a number that cannot be read.';
    log_id := NULL;
    read_back := NULL;
  END;
  RETURN NEXT;
END
$body$;

-- Logs that the console refused a command, and why. The database cannot verify this, so the row
-- always has the same action name and names the database user.
CREATE OR REPLACE FUNCTION unstuck.do_refusal(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  log_id := unstuck.append('event', o || pg_catalog.jsonb_build_object('action', 'refused command', 'operator', unstuck.calls_itself(o)),
    'refused', coalesce(o ->> 'why', o ->> 'note', o ->> 'reason'), NULL, o - 'evidence');
  outcome := 'done';
  RETURN NEXT;
EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
  outcome := 'conflict';
  why := pg_catalog.format('The audit log is locked%s, so the refusal was not logged. Try again in a moment.', unstuck.log_holder());
  log_id := NULL;
  RETURN NEXT;
END
$body$;

-- Logs that an operator has written a refund sheet or an incident report, so that every console can show it. The
-- database cannot verify this, and no check or change relies on it.
CREATE OR REPLACE FUNCTION unstuck.do_document(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  named text := CASE o #>> '{document,kind}' WHEN 'refund_sheet' THEN 'refund sheet' WHEN 'closed_report' THEN 'report' WHEN 'open_report' THEN 'report' END;
BEGIN
  IF named IS NULL THEN
    outcome := 'refused';
    why := 'Only a refund sheet or a report can be logged.';
  ELSE
    log_id := unstuck.append('event', pg_catalog.jsonb_build_object('action', named, 'operator', o ->> 'operator'),
      'written', o ->> 'why', NULL, o -> 'document');
    outcome := 'done';
  END IF;
  RETURN NEXT;
EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
  outcome := 'conflict';
  why := pg_catalog.format('The audit log is locked%s.', unstuck.log_holder());
  log_id := NULL;
  RETURN NEXT;
END
$body$;

-- Closes an intent that has no outcome. If its change is still on its way, it finds this outcome
-- and does nothing. Anybody may call this, because it can only prevent a change, and the audit log
-- records who did.
CREATE OR REPLACE FUNCTION unstuck.do_close(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  i     unstuck.action_log;
  ended unstuck.action_log;
BEGIN
  BEGIN
    PERFORM unstuck.lock_log();
    SELECT l.* INTO i FROM unstuck.action_log l WHERE l.id = unstuck.number(o ->> 'intent') AND l.entry = 'intent';
    IF NOT FOUND THEN
      outcome := 'refused';
      why := 'The audit log has no such intent.';
      RETURN NEXT;
      RETURN;
    END IF;
    SELECT l.* INTO ended FROM unstuck.action_log l WHERE l.intent_id = i.id AND l.entry = 'outcome';
    version := unstuck.service_version(i.scope, i.key);
    IF FOUND THEN
      outcome := 'conflict';
      why := pg_catalog.format('Intent %s has already ended with the result: %s.', i.id, ended.result);
      log_id := ended.id;
      read_back := pg_catalog.jsonb_build_object('result', ended.result, 'detail', ended.detail, 'at', ended.at) || coalesce(ended.data -> 'read_back', '{}'::jsonb);
    ELSE
      log_id := unstuck.append('outcome',
        pg_catalog.to_jsonb(i) || pg_catalog.jsonb_build_object('evidence_id', NULL,
          'operator', CASE WHEN i.session_role = session_user AND i.operator = o ->> 'operator' THEN i.operator ELSE unstuck.calls_itself(o) END),
        'not done', coalesce(o ->> 'reason', 'closed because the change was not seen to reach the database'), i.id, NULL);
      outcome := 'done';
      read_back := unstuck.service_read_back(i.scope, i.key, NULL);
    END IF;
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('The audit log is locked%s, so the intent is still open. Verify it again in a moment.', unstuck.log_holder());
    log_id := NULL;
  END;
  RETURN NEXT;
END
$body$;

-- The functions that the console calls. Each takes one jsonb argument and returns one row.
CREATE OR REPLACE FUNCTION unstuck.do_note(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'note') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_hand_over(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'hand_over') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_dispute(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'dispute') r
$body$;
