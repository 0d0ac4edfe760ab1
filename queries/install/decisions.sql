-- Storing decisions, carrying them out, and ending them.

-- Why an unclaimed decision can no longer be carried out, or NULL. An application may answer its step by refunding the charge or by
-- removing the checkout. get_requests.sql applies the same conditions.
CREATE OR REPLACE FUNCTION unstuck.decision_obstacle(d unstuck.decision) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  in_rows text := unstuck.service_obstacle(d);
BEGIN
  IF in_rows IS NOT NULL THEN
    RETURN CASE WHEN unstuck.service_hidden() IS NULL THEN in_rows END;
  END IF;
  RETURN (
    SELECT 'the charge was refunded' FROM unstuck.evidence e, pg_catalog.jsonb_array_elements(e.observed) AS h(one)
    WHERE d.action = 'adopt' AND e.scope = d.scope AND e.key = d.key AND e.id > d.evidence_id
      AND h.one ->> 'class' IN ('reversed', 'refunding', 'charged_back') AND d.provider_ref = ANY (unstuck.refs(h.one))
    LIMIT 1);
END
$body$;

-- Closes decisions that are fulfilled, impossible or expired. One that no recoverer has claimed is finished when the rows
-- agree with it, whoever changed them. That is checked for this operation and for the ten that have
-- waited longest. A claimed retry that expires keeps its worker's name, because it may have
-- charged. The caller must have locked the audit log.
CREATE OR REPLACE FUNCTION unstuck.close_decisions(p_scope text, p_key text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  d     unstuck.decision;
  ended text;
  story text;
BEGIN
  -- The order has the index of the open decisions answer this, where EXISTS would read the table.
  IF (SELECT x.id FROM unstuck.decision x WHERE x.state IN ('open', 'taken') ORDER BY x.scope, x.key LIMIT 1) IS NULL THEN
    RETURN;
  END IF;
  FOR d IN
    SELECT x.* FROM unstuck.decision x WHERE x.scope = p_scope AND x.key = p_key AND (x.state = 'open' OR (x.state = 'taken' AND x.worker = 'your command'))
    UNION
    (SELECT x.* FROM unstuck.decision x WHERE (x.state = 'open' OR (x.state = 'taken' AND x.worker = 'your command')) ORDER BY x.id LIMIT 10)
  LOOP
    ended := CASE WHEN unstuck.service_agrees(d) THEN 'finished' ELSE 'refused' END;
    story := CASE ended WHEN 'finished' THEN 'the rows agree with the decision' ELSE unstuck.decision_obstacle(d) END;
    IF story IS NOT NULL THEN
      UPDATE unstuck.decision x SET state = ended, state_at = pg_catalog.clock_timestamp(), detail = story WHERE x.id = d.id;
      PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'decision_closed', 'scope', d.scope, 'key', d.key, 'plan_hash', d.plan_hash),
        ended, story, NULL, pg_catalog.jsonb_build_object('resume_id', d.id, 'decision', d.action));
    END IF;
  END LOOP;
  FOR d IN SELECT x.* FROM unstuck.decision x WHERE x.state IN ('open', 'taken') AND x.not_after < pg_catalog.clock_timestamp() LOOP
    UPDATE unstuck.decision x SET state = 'expired', state_at = x.not_after WHERE x.id = d.id;
    PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'decision_closed', 'scope', d.scope, 'key', d.key, 'plan_hash', d.plan_hash),
      'expired', 'its deadline passed', NULL, pg_catalog.jsonb_build_object('resume_id', d.id, 'decision', d.action));
  END LOOP;
END
$body$;

-- Stores a decision. p_until is the deadline for claiming it. p_by says who carries it out:
-- `service` or `function`.
CREATE OR REPLACE FUNCTION unstuck.decide(
  o jsonb, t unstuck.target, p_action text, p_ref text, p_words text, p_approval bigint, p_at timestamptz, p_until timestamptz, p_by text
) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  given   bigint;
  further boolean := false;
BEGIN
  IF t.payment_status = 'succeeded' AND t.record_state = 'open' THEN
    further := EXISTS (
      SELECT 1 FROM unstuck.decision d
      WHERE d.action = 'adopt' AND d.state = 'finished' AND d.provider_ref = p_ref AND d.provider = t.provider
        AND d.payment_id = t.payment_id AND (d.scope, d.key) <> (t.scope, t.key));
  END IF;
  INSERT INTO unstuck.decision (at, action, scope, key, payment_id, order_id, provider, provider_ref, amount, currency, version, words, approval, plan_hash,
      evidence_id, proof_id, operator, session_role, reason, ticket, not_after, intent_id, state, state_at, attempt, carried_out_by, correction,
      is_further_record)
    VALUES (p_at, p_action, t.scope, t.key, t.payment_id, CASE WHEN t.paid_once OR p_action <> 'hand_back' THEN t.order_id END, t.provider, p_ref,
      t.amount, t.currency, t.version, p_words, p_approval, o ->> 'plan_hash',
      unstuck.number(o ->> 'evidence_id'), unstuck.number(o ->> 'proof_id'), o ->> 'operator', session_user, coalesce(o ->> 'reason', ''),
      nullif(o ->> 'ticket', ''), p_until, unstuck.number(o ->> 'intent'), CASE p_by WHEN 'service' THEN 'open' ELSE 'finished' END, p_at, t.attempt, p_by,
      unstuck.correction(o), further)
    RETURNING id INTO given;
  IF p_by = 'service' AND unstuck.correction(o) IS NULL AND NOT (p_action <> 'adopt' AND o ? 'command') THEN
    PERFORM pg_catalog.pg_notify('unstuck_resume', given::text);
  END IF;
  RETURN given;
END
$body$;

-- Finishes an operation that passed every check. It writes what [finish] declares, or leaves the
-- decision to the service. `payment` is the payment's id, also if the row was just inserted.
CREATE OR REPLACE FUNCTION unstuck.finish(
  o jsonb, t unstuck.target, p_action text, p_ref text, p_words text, p_approval bigint, p_at timestamptz, p_order_write text,
  OUT why text, OUT payment text
)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  charge  jsonb;
  given   jsonb;
  ordered jsonb;
  step    text := CASE p_action WHEN 'adopt' THEN 'adopt' ELSE 'fail' END;
  until   timestamptz := p_at + (SELECT interval '1 second' * l.resume_life_s FROM unstuck.limits l);
BEGIN
  payment := t.payment_id;
  -- The action is tested in the CASE, so that only the open decisions are read, and not the index of all that mark a payment as paid.
  IF p_action = 'adopt' AND t.paid_once AND EXISTS (
    SELECT 1 FROM unstuck.decision d
    WHERE d.state IN ('open', 'taken') AND (d.scope, d.key) <> (t.scope, t.key) AND CASE
      WHEN d.action <> 'adopt' THEN false
      WHEN d.order_id = t.order_id THEN true
      WHEN pg_catalog.lower(d.order_id) = pg_catalog.lower(t.order_id) THEN (unstuck.service_standing(t) ->> 'order_ignores_case')::boolean
    END
  ) THEN
    RAISE EXCEPTION 'another charge of order % is waiting to be recorded', t.order_id USING ERRCODE = 'unique_violation', TABLE = 'decision';
  END IF;
  IF p_action = 'adopt' AND EXISTS (
    SELECT 1 FROM unstuck.decision d
    WHERE d.action = 'adopt' AND d.provider_ref = p_ref AND d.provider = t.provider AND d.state IN ('open', 'taken', 'finished')
      AND (d.scope, d.key) <> (t.scope, t.key) AND (d.payment_id = t.payment_id) IS NOT TRUE
  ) THEN
    RAISE EXCEPTION 'charge % was recorded for another operation', p_ref USING ERRCODE = 'unique_violation', TABLE = 'decision';
  END IF;
  IF NOT unstuck.service_writes(t, step) THEN
    why := pg_catalog.format('decision %s is stored and is waiting for your service, until %s',
      unstuck.decide(o, t, p_action, p_ref, p_words, p_approval, p_at, until, 'service'), unstuck.shown_time(until));
    RETURN;
  END IF;
  SELECT h.one INTO charge FROM pg_catalog.jsonb_array_elements((unstuck.lookup_of(o)).observed) AS h(one)
    WHERE p_ref = ANY (unstuck.refs(h.one))
    ORDER BY h.one ->> 'class' = 'failed' LIMIT 1;
  given := pg_catalog.jsonb_build_object('ref', p_ref, 'order_write', p_order_write, 'actor', 'operator:' || (o ->> 'operator'), 'now', p_at,
    -- The service replays this to its client, who needs a code. The decision keeps the words that name the evidence.
    'reason', CASE p_action WHEN 'not_charged' THEN 'not_charged' WHEN 'reverse' THEN 'reversed' ELSE p_words END,
    'found_ref', charge -> 'ref', 'charge', charge -> 'extras',
    'outcome', CASE p_action WHEN 'adopt' THEN 'adopted' WHEN 'fail' THEN 'failed' WHEN 'reverse' THEN 'reversed' ELSE 'not charged' END);
  IF pg_catalog.to_regproc('unstuck.team_statement') IS NULL THEN
    payment := unstuck.write(o, t, step, p_at, given);
  ELSE
    ordered := unstuck.service_standing(t);
    SELECT w.payment, w.written INTO payment, why FROM unstuck.write_with_sql(t, step, given || pg_catalog.jsonb_build_object(
      'refs', pg_catalog.array_remove(unstuck.refs(charge) || p_ref || (charge -> 'extras' ->> 'charge_id'), NULL),
      'ends_order', (ordered ->> 'order_standing' = 'unpaid' AND (p_action = 'adopt' OR NOT (ordered ->> 'order_has_other_payment')::boolean)) IS TRUE)) w;
  END IF;
  PERFORM unstuck.require_served(t, step, payment);
  t.payment_id := payment;
  PERFORM unstuck.decide(o, t, p_action, p_ref, p_words, p_approval, p_at, p_at, 'function');
END
$body$;

-- Finds an open retry of this operation, or of its order if orders are paid once. If attempts are
-- not counted, a retry that a recoverer claimed and never closed keeps blocking, because nothing else shows
-- that it may have charged.
CREATE OR REPLACE FUNCTION unstuck.given_back(t unstuck.target) RETURNS bigint
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT d.id FROM unstuck.decision d
  WHERE d.action = 'hand_back' AND ((d.scope, d.key) = (t.scope, t.key) OR d.payment_id = t.payment_id OR (t.paid_once AND d.order_id = t.order_id))
    AND ((d.state IN ('open', 'taken') AND d.not_after > pg_catalog.clock_timestamp())
      OR (d.state IN ('taken', 'expired') AND d.worker <> 'your command' AND d.attempt < 0))
  ORDER BY d.id DESC LIMIT 1
$body$;

CREATE OR REPLACE FUNCTION unstuck.give_back(o jsonb, t unstuck.target, p_approval bigint, p_at timestamptz, p_until timestamptz) RETURNS bigint
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT unstuck.decide(o, t, 'hand_back', NULL, NULL, p_approval, p_at, p_until, 'service')
$body$;

-- Withdraws a decision that the service has not claimed.
CREATE OR REPLACE FUNCTION unstuck.take_back(o jsonb, OUT outcome text, OUT why text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  d unstuck.decision;
BEGIN
  SELECT x.* INTO d FROM unstuck.decision x
    WHERE x.id = unstuck.number(o ->> 'resume') AND x.scope = o ->> 'scope' AND x.key = o ->> 'key' AND x.plan_hash = o ->> 'plan_hash';
  IF d.id IS NULL THEN
    outcome := 'refused';
    why := 'This decision does not exist. Reload the list.';
  ELSIF d.state <> 'open' THEN
    outcome := 'conflict';
    why := pg_catalog.format('Decision %s is already %s%s.', d.id, d.state, ' by ' || d.worker);
  ELSE
    UPDATE unstuck.decision x SET state = 'withdrawn', state_at = pg_catalog.clock_timestamp(), worker = 'operator:' || (o ->> 'operator'),
        detail = nullif(pg_catalog.btrim(o ->> 'reason'), '')
      WHERE x.id = d.id;
    outcome := 'done';
    data := pg_catalog.jsonb_build_object('resume_id', d.id, 'event', 'withdrawn');
  END IF;
END
$body$;
