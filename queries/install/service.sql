-- Schema `unstuck`, part 5, for the reference tables: the only functions that name the service's tables, what they may write, and the
-- contract with the service's own recoverer. Payments are written here, fenced by lease and attempt.

-- Who may do what. The definer reads; unstuck_books may write these columns and no others.

GRANT USAGE ON SCHEMA public TO unstuck_definer, unstuck_books;
GRANT SELECT ON public.idempotency_keys, public.payments TO unstuck_definer;
-- An earlier version wrote as the definer.
REVOKE INSERT, UPDATE ON public.idempotency_keys, public.payments, public.payment_attempts, public.payment_transitions, public.outbox FROM unstuck_definer;
GRANT SELECT ON public.idempotency_keys, public.payments, public.payment_attempts, public.settlement_lines TO unstuck_books;
GRANT SELECT (scope, key, at) ON public.api_requests TO unstuck_books;
GRANT SELECT (scope, key, at, purpose) ON public.provider_calls TO unstuck_books;
GRANT UPDATE (status, recovery_point, locked_until, locked_by, attempt, provider_ref, response_code, response_body, updated_at)
  ON public.idempotency_keys TO unstuck_books;
GRANT UPDATE (status, provider_ref, failure_reason, updated_at) ON public.payments TO unstuck_books;
GRANT INSERT (scope, key, attempt, worker, lease_until, started_at, finished_at, outcome), UPDATE (finished_at, outcome)
  ON public.payment_attempts TO unstuck_books;
GRANT INSERT (payment_id, from_status, to_status, at, actor, reason) ON public.payment_transitions TO unstuck_books;
GRANT INSERT (payment_id, type, payload, created_at) ON public.outbox TO unstuck_books;

-- A grant by somebody who may not give it is only a warning.
DO $granted$
DECLARE
  lacks text;
BEGIN
  SELECT pg_catalog.format('%s belongs to %s', c.oid::pg_catalog.regclass, pg_catalog.pg_get_userbyid(c.relowner)) INTO lacks
  FROM pg_catalog.pg_class c
  JOIN (VALUES ('idempotency_keys', 'UPDATE'), ('payments', 'UPDATE'), ('payment_attempts', 'INSERT'), ('payment_transitions', 'INSERT'), ('outbox', 'INSERT'))
    AS n(name, may) ON c.oid = pg_catalog.to_regclass('public.' || n.name)
  WHERE NOT pg_catalog.has_any_column_privilege('unstuck_books', c.oid, n.may)
  ORDER BY c.relname LIMIT 1;
  IF FOUND THEN
    RAISE EXCEPTION '%, and % may not pass on rights on it. Install as the owner of the service''s tables, or as a member of that role', lacks, current_user;
  END IF;
END
$granted$;


CREATE TABLE IF NOT EXISTS unstuck.resume_request (
  id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at           timestamptz NOT NULL,
  scope        text        NOT NULL,
  key          text        NOT NULL,
  payment_id   text        NOT NULL,
  order_id     text,
  amount       bigint      NOT NULL,
  currency     text        NOT NULL,
  version      text        NOT NULL,
  attempt      bigint      NOT NULL,
  approval     bigint      NOT NULL UNIQUE REFERENCES unstuck.approval_request (id),
  plan_hash    text        NOT NULL,
  evidence_id  bigint      NOT NULL,
  proof_id     bigint      NOT NULL,
  operator     text        NOT NULL,
  session_role text        NOT NULL,
  reason       text        NOT NULL,
  ticket       text,
  not_after    timestamptz NOT NULL,
  intent_id    bigint      NOT NULL
);
COMMENT ON TABLE unstuck.resume_request IS 'Records handed back to the service''s own recoverer. Only grows; what became of each is in unstuck.resume_event.';
CREATE INDEX IF NOT EXISTS ix_resume_request_record ON unstuck.resume_request (scope, key, id);

CREATE TABLE IF NOT EXISTS unstuck.resume_event (
  id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  request      bigint      NOT NULL REFERENCES unstuck.resume_request (id),
  at           timestamptz NOT NULL,
  event        text        NOT NULL CHECK (event IN ('taken', 'finished', 'refused', 'withdrawn')),
  worker       text,
  session_role text        NOT NULL,
  detail       text
);
COMMENT ON TABLE unstuck.resume_event IS 'What became of a hand back: taken once, ended once. Only grows.';
CREATE UNIQUE INDEX IF NOT EXISTS uq_resume_event_taken ON unstuck.resume_event (request) WHERE event = 'taken';
CREATE UNIQUE INDEX IF NOT EXISTS uq_resume_event_ended ON unstuck.resume_event (request) WHERE event <> 'taken';

REVOKE ALL ON unstuck.resume_request, unstuck.resume_event FROM PUBLIC;
GRANT SELECT ON unstuck.resume_request, unstuck.resume_event TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.resume_request, unstuck.resume_event TO unstuck_definer;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.resume_request
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.resume_request ENABLE ALWAYS TRIGGER only_grows;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.resume_event
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.resume_event ENABLE ALWAYS TRIGGER only_grows;

-- What an action is checked against: the record and every payment with its key, as text. The same expression as in get_record.sql, and
-- the same settings as the console reads under, whoever calls: a recoverer in another time zone would see another text.
CREATE OR REPLACE FUNCTION unstuck.service_version(p_scope text, p_key text) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
  SET timezone = 'UTC' SET datestyle = 'ISO, MDY' SET intervalstyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex'
AS $body$
  SELECT pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(k::text || '|' || coalesce(
    (SELECT pg_catalog.string_agg(p::text, '|' ORDER BY p.id) FROM public.payments p WHERE p.scope = k.scope AND p.key = k.key), ''), 'UTF8')), 'hex')
  FROM public.idempotency_keys k
  WHERE k.scope = p_scope AND k.key = p_key
$body$;

-- Locks the record, then every payment of its key or order, in order of id, so that nobody changes them until we commit.
CREATE OR REPLACE FUNCTION unstuck.service_lock_rows(p_scope text, p_key text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
DECLARE
  named  text;
  orders text[];
BEGIN
  SELECT r.order_id INTO named FROM public.idempotency_keys r WHERE r.scope = p_scope AND r.key = p_key FOR UPDATE;
  IF FOUND THEN
    SELECT pg_catalog.array_agg(DISTINCT p.order_id) INTO orders FROM public.payments p WHERE p.scope = p_scope AND p.key = p_key;
    PERFORM 1 FROM public.payments p
      WHERE (p.scope = p_scope AND p.key = p_key) OR p.order_id = named OR p.order_id = ANY (orders)
      ORDER BY p.id
      FOR UPDATE;
  END IF;
END
$body$;

-- The earliest moment the key may have reached the provider: a record that was made again lies about its own age. The latest at which a
-- charge may have been sent: a lease counts to its end. The same expressions as in get_record.sql.
CREATE OR REPLACE FUNCTION unstuck.service_target(p_scope text, p_key text, p_payment text) RETURNS unstuck.target
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT k.scope, k.key, k.status, k.order_id, coalesce(k.provider_ref, p.provider_ref), k.provider_key, k.attempt::bigint, k.locked_by, k.locked_until,
    least(k.created_at,
      (SELECT pg_catalog.min(p.created_at) FROM public.payments p WHERE p.scope = k.scope AND p.key = k.key),
      (SELECT pg_catalog.min(r.at) FROM public.api_requests r WHERE r.scope = k.scope AND r.key = k.key),
      (SELECT pg_catalog.min(c.at) FROM public.provider_calls c WHERE c.scope = k.scope AND c.key = k.key),
      (SELECT pg_catalog.min(a.started_at) FROM public.payment_attempts a WHERE a.scope = k.scope AND a.key = k.key)),
    greatest(k.created_at, k.locked_until,
      (SELECT pg_catalog.max(c.at) FROM public.provider_calls c WHERE c.scope = k.scope AND c.key = k.key AND c.purpose = 'charge'),
      (SELECT pg_catalog.max(a.started_at) FROM public.payment_attempts a
        WHERE a.scope = k.scope AND a.key = k.key AND NOT pg_catalog.starts_with(a.worker, 'operator:'))),
    unstuck.service_version(k.scope, k.key), p.id, p.order_id, p.status, p.amount, p.currency, p.provider, p.provider_ref
  FROM public.idempotency_keys k
  LEFT JOIN public.payments p ON p.id = p_payment AND p.scope = k.scope AND p.key = k.key
  WHERE k.scope = p_scope AND k.key = p_key
$body$;

-- Another payment that paid the same order; NULL when there is none.
CREATE OR REPLACE FUNCTION unstuck.service_paid_by(t unstuck.target) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT o.id FROM public.payments o WHERE o.order_id = t.order_id AND o.id <> t.payment_id AND o.status = 'succeeded' ORDER BY o.id LIMIT 1
$body$;

-- The first reason why this payment may not be finished, seen from the other payments; NULL when there is none.
CREATE OR REPLACE FUNCTION unstuck.service_objection(t unstuck.target, p_ref text, p_final text) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  other text;
BEGIN
  SELECT o.id INTO other FROM public.payments o
    WHERE o.provider_ref = p_ref AND o.provider = t.provider AND o.id <> t.payment_id ORDER BY o.id LIMIT 1;
  IF FOUND THEN
    RETURN pg_catalog.format('Charge %s already belongs to payment %s. One charge pays for one payment: open triage for order %s.', p_ref, other, t.order_id);
  END IF;
  SELECT r.scope || ' ' || r.key INTO other FROM public.idempotency_keys r
    WHERE r.provider_ref = p_ref AND r.provider = t.provider AND (r.scope, r.key) <> (t.scope, t.key) ORDER BY r.scope, r.key LIMIT 1;
  IF FOUND THEN
    RETURN pg_catalog.format('Charge %s is stored with record %s. Open triage for order %s.', p_ref, other, t.order_id);
  END IF;
  SELECT o.id INTO other FROM public.payments o
    WHERE o.scope = t.scope AND o.key = t.key AND o.id <> t.payment_id AND o.status <> 'failed' ORDER BY o.id LIMIT 1;
  IF FOUND THEN
    RETURN pg_catalog.format('Payment %s carries the same key as %s. Which of them the charge pays for cannot be told here: escalate it.', other, t.payment_id);
  END IF;
  IF p_final = 'failed' THEN
    SELECT s.report INTO other FROM public.settlement_lines s
      WHERE s.provider_ref = p_ref AND s.provider = t.provider AND s.type = 'charge' ORDER BY s.id LIMIT 1;
    IF FOUND THEN
      RETURN pg_catalog.format('Settlement report %s pays out charge %s, so it did not fail. Look the payment up again, then escalate it.', other, p_ref);
    END IF;
  ELSIF p_final = 'succeeded' THEN
    other := unstuck.service_paid_by(t);
    IF other IS NOT NULL THEN
      RETURN pg_catalog.format('Order %s was already paid by payment %s. Adopting %s would make two: open triage, refund one first.', t.order_id, other, t.payment_id);
    END IF;
  END IF;
  RETURN NULL;
END
$body$;

-- When a charge may have been sent last: what a look-up saw before that may be over. As last_attempt_at in get_record.sql.
CREATE OR REPLACE FUNCTION unstuck.service_last_sent(p_scope text, p_key text) RETURNS timestamptz
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT greatest(
    (SELECT pg_catalog.max(c.at) FROM public.provider_calls c WHERE c.scope = p_scope AND c.key = p_key AND c.purpose = 'charge'),
    (SELECT pg_catalog.max(a.started_at) FROM public.payment_attempts a
      WHERE a.scope = p_scope AND a.key = p_key AND NOT pg_catalog.starts_with(a.worker, 'operator:')))
$body$;

-- Whose a charge is when an id on it belongs to another payment or order of ours; NULL when none does.
CREATE OR REPLACE FUNCTION unstuck.service_owner(t unstuck.target, p_charge jsonb) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT coalesce(
    (SELECT 'payment ' || o.id FROM public.payments o WHERE o.id = p_charge ->> 'reference' AND o.id <> t.payment_id LIMIT 1),
    (SELECT 'order ' || o.order_id FROM public.payments o WHERE o.order_id = p_charge ->> 'order' AND o.order_id <> t.order_id LIMIT 1))
$body$;

-- Takes the lease: one more attempt, and nobody else's write of an earlier attempt counts any more. Returns the new attempt.
CREATE OR REPLACE FUNCTION unstuck.service_take_lease(t unstuck.target, p_who text, p_until timestamptz, p_at timestamptz, p_outcome text) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
DECLARE
  taken bigint;
BEGIN
  UPDATE public.idempotency_keys r
    SET attempt = r.attempt + 1, locked_by = p_who, locked_until = p_until, updated_at = p_at
    WHERE r.scope = t.scope AND r.key = t.key AND r.status = 'processing' AND r.attempt = t.attempt
    RETURNING r.attempt INTO STRICT taken;
  INSERT INTO public.payment_attempts (scope, key, attempt, worker, lease_until, started_at, finished_at, outcome)
    VALUES (t.scope, t.key, taken, p_who, p_until, p_at, CASE WHEN p_outcome = 'held' THEN NULL ELSE p_at END, p_outcome);
  RETURN taken;
END
$body$;

-- Finishes a payment and its record together: payment, transitions (no edge skipped), outbox, record with its stored answer.
CREATE OR REPLACE FUNCTION unstuck.service_finish(
  t unstuck.target, p_attempt bigint, p_final text, p_ref text, p_code integer, p_reason text, p_who text, p_at timestamptz
) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
DECLARE
  body jsonb := pg_catalog.jsonb_build_object('payment_id', t.payment_id, 'status', p_final, 'provider_ref', p_ref, 'amount', t.amount, 'currency', t.currency);
BEGIN
  UPDATE public.payments q
    SET status = p_final, provider_ref = coalesce(p_ref, q.provider_ref), updated_at = p_at,
      failure_reason = CASE WHEN p_final = 'failed' THEN p_reason ELSE q.failure_reason END
    WHERE q.id = t.payment_id AND q.status = t.payment_status;
  IF NOT FOUND THEN
    RAISE EXCEPTION 'payment % changed under our lock', t.payment_id USING ERRCODE = 'serialization_failure';
  END IF;
  IF t.payment_status = 'created' THEN
    INSERT INTO public.payment_transitions (payment_id, from_status, to_status, at, actor, reason)
      VALUES (t.payment_id, 'created', 'pending', p_at, p_who, CASE WHEN p_ref IS NULL THEN 'the provider was asked' ELSE 'the provider knows the charge' END);
  END IF;
  INSERT INTO public.payment_transitions (payment_id, from_status, to_status, at, actor, reason)
    VALUES (t.payment_id, CASE t.payment_status WHEN 'created' THEN 'pending' ELSE t.payment_status END, p_final, p_at, p_who, p_reason);
  IF p_final = 'failed' THEN
    body := body || pg_catalog.jsonb_build_object('reason', p_reason);
  END IF;
  INSERT INTO public.outbox (payment_id, type, payload, created_at)
    VALUES (t.payment_id, 'payment.' || p_final, body || pg_catalog.jsonb_build_object('order_id', t.order_id), p_at);
  UPDATE public.idempotency_keys r
    SET status = 'done', recovery_point = 'done', provider_ref = coalesce(p_ref, r.provider_ref), response_code = p_code, response_body = body,
      locked_until = p_at, updated_at = p_at
    WHERE r.scope = t.scope AND r.key = t.key AND r.status = 'processing' AND r.attempt = p_attempt;
  IF NOT FOUND THEN
    RAISE EXCEPTION 'record % % changed under our lock', t.scope, t.key USING ERRCODE = 'serialization_failure';
  END IF;
END
$body$;

-- Consecutive takes, up to this one, that were holds of the same holder.
CREATE OR REPLACE FUNCTION unstuck.service_holds(t unstuck.target) RETURNS bigint
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT pg_catalog.count(*) FROM public.payment_attempts a
  WHERE a.scope = t.scope AND a.key = t.key AND a.attempt IN (t.attempt, t.attempt - 1) AND a.worker = t.locked_by AND a.outcome = 'held'
$body$;

-- Ends a hold. The attempt stays: what was taken was taken.
CREATE OR REPLACE FUNCTION unstuck.service_give_back(t unstuck.target, p_at timestamptz) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
BEGIN
  UPDATE public.idempotency_keys r SET locked_until = p_at, locked_by = NULL, updated_at = p_at
    WHERE r.scope = t.scope AND r.key = t.key AND r.status = 'processing' AND r.attempt = t.attempt;
  UPDATE public.payment_attempts a SET finished_at = p_at, outcome = 'released'
    WHERE a.scope = t.scope AND a.key = t.key AND a.attempt = t.attempt AND a.worker = t.locked_by AND a.outcome = 'held';
END
$body$;

-- What stands in the tables now, for the column "read back".
CREATE OR REPLACE FUNCTION unstuck.service_read_back(p_scope text, p_key text, p_payment text) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT pg_catalog.jsonb_build_object(
    'record_status', k.status, 'recovery_point', k.recovery_point, 'attempt', k.attempt, 'lease_until', k.locked_until, 'lease_holder', k.locked_by,
    'response_code', k.response_code, 'payment_id', p.id, 'payment_status', p.status, 'provider_ref', coalesce(p.provider_ref, k.provider_ref),
    'amount', p.amount, 'currency', p.currency, 'failure_reason', p.failure_reason)
  FROM public.idempotency_keys k
  LEFT JOIN LATERAL (
    SELECT q.* FROM public.payments q
    WHERE q.scope = k.scope AND q.key = k.key AND (p_payment IS NULL OR q.id = p_payment)
    ORDER BY CASE q.status WHEN 'unknown' THEN 0 WHEN 'pending' THEN 1 WHEN 'created' THEN 2 WHEN 'succeeded' THEN 3 ELSE 4 END, q.created_at DESC, q.id
    LIMIT 1
  ) p ON true
  WHERE k.scope = p_scope AND k.key = p_key
$body$;

-- Ends a payment and its record together, as this person, with a lease of their own. The answer needs no more words.
CREATE OR REPLACE FUNCTION unstuck.finish(o jsonb, t unstuck.target, p_action text, p_ref text, p_words text, p_at timestamptz) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  who   text := 'operator:' || (o ->> 'operator');
  taken bigint := unstuck.service_take_lease(t, who, p_at + interval '1 minute', p_at,
    CASE p_action WHEN 'adopt' THEN 'adopted' WHEN 'fail' THEN 'failed' WHEN 'reverse' THEN 'reversed' ELSE 'not charged' END);
BEGIN
  PERFORM unstuck.service_finish(t, taken, CASE p_action WHEN 'adopt' THEN 'succeeded' ELSE 'failed' END, p_ref, CASE p_action WHEN 'adopt' THEN 201 ELSE 402 END,
    p_words, who, p_at);
  RETURN NULL;
END
$body$;

-- The hand back of a record that is open; NULL when there is none.
CREATE OR REPLACE FUNCTION unstuck.given_back(t unstuck.target) RETURNS bigint
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT q.id FROM unstuck.resume_request q
  WHERE q.scope = t.scope AND q.key = t.key AND q.not_after > pg_catalog.clock_timestamp()
    AND NOT EXISTS (SELECT 1 FROM unstuck.resume_event v WHERE v.request = q.id AND v.event <> 'taken')
  ORDER BY q.id DESC LIMIT 1
$body$;

CREATE OR REPLACE FUNCTION unstuck.give_back(o jsonb, t unstuck.target, p_approval bigint, p_at timestamptz, p_until timestamptz) RETURNS bigint
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  INSERT INTO unstuck.resume_request (at, scope, key, payment_id, order_id, amount, currency, version, attempt, approval, plan_hash, evidence_id,
      proof_id, operator, session_role, reason, ticket, not_after, intent_id)
    VALUES (p_at, t.scope, t.key, t.payment_id, t.order_id, t.amount, t.currency, o ->> 'version', t.attempt, p_approval, o ->> 'plan_hash',
      unstuck.number(o ->> 'evidence_id'), unstuck.number(o ->> 'proof_id'), o ->> 'operator', session_user, coalesce(o ->> 'reason', ''),
      nullif(o ->> 'ticket', ''), p_until, unstuck.number(o ->> 'intent'))
    RETURNING id
$body$;

-- Cancels a hand back that no recoverer has taken.
CREATE OR REPLACE FUNCTION unstuck.take_back(o jsonb, OUT outcome text, OUT why text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  q unstuck.resume_request;
  v unstuck.resume_event;
BEGIN
  SELECT x.* INTO q FROM unstuck.resume_request x
    WHERE x.id = unstuck.number(o ->> 'resume') AND x.scope = o ->> 'scope' AND x.key = o ->> 'key' AND x.plan_hash = o ->> 'plan_hash';
  SELECT x.* INTO v FROM unstuck.resume_event x WHERE x.request = q.id ORDER BY x.id DESC LIMIT 1;
  IF q.id IS NULL THEN
    outcome := 'refused';
    why := 'There is no such service retry. Read the list again.';
  ELSIF v.id IS NOT NULL THEN
    outcome := 'conflict';
    why := pg_catalog.format('Service retry %s was %s by %s already.', q.id, v.event, coalesce(v.worker, v.session_role));
  ELSE
    INSERT INTO unstuck.resume_event (request, at, event, worker, session_role, detail)
      VALUES (q.id, pg_catalog.clock_timestamp(), 'withdrawn', 'operator:' || (o ->> 'operator'), session_user, nullif(pg_catalog.btrim(o ->> 'reason'), ''));
    outcome := 'done';
    data := pg_catalog.jsonb_build_object('resume_id', q.id, 'event', 'withdrawn');
  END IF;
END
$body$;

-- Gives an expired lease a person for a holder, so that no sweeper and no retry takes it meanwhile. Renewable once, and never so late
-- that the record comes out of it with a key the provider may forget.
CREATE OR REPLACE FUNCTION unstuck.step_hold(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  t      unstuck.target := unstuck.service_target(o ->> 'scope', o ->> 'key', NULL);
  who    text := 'operator:' || (o ->> 'operator');
  l      unstuck.limits;
  moment timestamptz := pg_catalog.clock_timestamp();
  most   bigint;
  ends   timestamptz;
  edge   timestamptz;
BEGIN
  data := pg_catalog.jsonb_build_object('attempt', t.attempt, 'until', t.locked_until);
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_record(o, t) c;
  IF outcome IS NOT NULL THEN
    RETURN;
  END IF;
  SELECT v.max_hold_s INTO most FROM unstuck.environment v;
  most := least(most, coalesce(unstuck.number(o ->> 'hold_seconds'), most));
  SELECT v.* INTO l FROM unstuck.limits v;
  ends := unstuck.key_end(t, least(l.max_key_retention_s, coalesce(unstuck.number(o ->> 'key_retention_s'), l.max_key_retention_s)));
  edge := ends - interval '1 second' * greatest(l.key_margin_s, coalesce(unstuck.number(o ->> 'key_margin_s'), 0));
  outcome := 'refused';
  IF most < 1 THEN
    why := 'A hold must last at least a second.';
  ELSIF moment < ends AND moment + interval '1 second' * most > edge THEN
    why := pg_catalog.format('The provider may forget the key at %s: a hold must end before %s. Resume the record, or escalate it.',
      pg_catalog.to_char(ends AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI "UTC"'),
      pg_catalog.to_char(edge AT TIME ZONE 'UTC', 'HH24:MI "UTC"'));
  ELSIF t.locked_by = who AND unstuck.service_holds(t) >= 2 THEN
    why := 'This hold was already renewed once. Release the record, or resume it.';
  ELSE
    data := pg_catalog.jsonb_build_object('attempt', unstuck.service_take_lease(t, who, moment + interval '1 second' * most, moment, 'held'),
      'until', moment + interval '1 second' * most);
    outcome := 'done';
  END IF;
END
$body$;

-- Ends a hold, one's own or a colleague's: a hold must never outlive the person who forgot it.
CREATE OR REPLACE FUNCTION unstuck.step_release(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  t unstuck.target := unstuck.service_target(o ->> 'scope', o ->> 'key', NULL);
BEGIN
  data := pg_catalog.jsonb_build_object('attempt', t.attempt, 'held_by', t.locked_by);
  outcome := 'refused';
  IF t.scope IS NULL THEN
    why := 'There is no record for this scope and key any more. Escalate it.';
  ELSIF t.version IS DISTINCT FROM o ->> 'version' OR t.attempt IS DISTINCT FROM unstuck.number(o ->> 'attempt') THEN
    outcome := 'conflict';
    why := 'The record or its payment changed since the plan was made. Read it again and make a new plan.';
  ELSIF t.status <> 'processing' OR t.locked_by IS NULL OR NOT pg_catalog.starts_with(t.locked_by, 'operator:') THEN
    why := 'Nobody holds this record, so there is nothing to release.';
  ELSE
    PERFORM unstuck.service_give_back(t, pg_catalog.clock_timestamp());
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

-- What the service's own recoverer may call; nothing else of this schema. It listens on `unstuck_resume` (the payload is the id).

CREATE OR REPLACE FUNCTION unstuck.recoverer_waiting()
RETURNS TABLE (id bigint, scope text, key text, attempt bigint, version text, not_after timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT q.id, q.scope, q.key, q.attempt, q.version, q.not_after
  FROM unstuck.resume_request q
  WHERE q.not_after > pg_catalog.clock_timestamp() AND NOT EXISTS (SELECT 1 FROM unstuck.resume_event v WHERE v.request = q.id)
  ORDER BY q.id
  LIMIT 50
$body$;

-- What the look-ups said that a hand back rests on, the first of its proof and all since: a recoverer weighs them with its own.
CREATE OR REPLACE FUNCTION unstuck.recoverer_evidence(p_id bigint)
RETURNS TABLE (id bigint, operator text, provider text, started_at timestamptz, outcome text, definitive boolean, observed jsonb)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT e.id, e.operator, e.provider, least(e.started_at, e.at), e.outcome, e.definitive, e.observed
  FROM unstuck.resume_request q
  JOIN unstuck.evidence e ON e.scope = q.scope AND e.key = q.key AND e.id >= least(q.proof_id, q.evidence_id)
  WHERE q.id = p_id
  ORDER BY e.id DESC
  LIMIT 50
$body$;

-- What this login took and nobody ended: the work of a recoverer that died, or of a call without an answer.
CREATE OR REPLACE FUNCTION unstuck.recoverer_unfinished()
RETURNS TABLE (id bigint, scope text, key text, attempt bigint, worker text, not_after timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT q.id, q.scope, q.key, q.attempt, v.worker, q.not_after
  FROM unstuck.resume_event v
  JOIN unstuck.resume_request q ON q.id = v.request
  WHERE v.event = 'taken' AND v.session_role = session_user
    AND NOT EXISTS (SELECT 1 FROM unstuck.resume_event n WHERE n.request = q.id AND n.event <> 'taken')
  ORDER BY q.id
  LIMIT 50
$body$;

-- Takes a hand back, once. To be called in the transaction in which the recoverer takes the lease of the attempt given here.
CREATE OR REPLACE FUNCTION unstuck.recoverer_take(
  p_id bigint, p_worker text, OUT outcome text, OUT why text, OUT scope text, OUT key text, OUT attempt bigint, OUT not_after timestamptz
)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  q      unstuck.resume_request;
  v      unstuck.resume_event;
  t      unstuck.target;
  moment timestamptz;
BEGIN
  IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
    outcome := 'refused';
    why := 'A take must run in READ COMMITTED.';
    RETURN;
  END IF;
  SELECT x.* INTO q FROM unstuck.resume_request x WHERE x.id = p_id;
  IF NOT FOUND OR coalesce(pg_catalog.btrim(p_worker), '') = '' OR pg_catalog.length(p_worker) > 500 THEN
    outcome := 'refused';
    why := 'There is no such service retry, or the worker has no name (of at most 500 characters).';
    RETURN;
  END IF;
  scope := q.scope;
  key := q.key;
  attempt := q.attempt;
  not_after := q.not_after;
  BEGIN
    PERFORM unstuck.service_lock_rows(q.scope, q.key);
    PERFORM unstuck.lock_log();
    SELECT x.* INTO v FROM unstuck.resume_event x WHERE x.request = q.id ORDER BY x.id DESC LIMIT 1;
    t := unstuck.service_target(q.scope, q.key, q.payment_id);
    moment := pg_catalog.clock_timestamp();
    outcome := 'refused';
    IF v.id IS NOT NULL THEN
      why := pg_catalog.format('Service retry %s was %s by %s.', q.id, v.event, coalesce(v.worker, v.session_role));
    ELSIF moment > q.not_after THEN
      why := pg_catalog.format('Service retry %s was to be taken up until %s.', q.id, pg_catalog.to_char(q.not_after AT TIME ZONE 'UTC', 'HH24:MI:SS "UTC"'));
    ELSIF t.scope IS NULL OR t.status <> 'processing' OR t.attempt <> q.attempt OR t.version <> q.version THEN
      why := 'The record is not what was left to the service any more (another attempt, or changed, or done).';
    ELSIF unstuck.any_disputed(q.scope, q.key) IS NOT NULL THEN
      why := pg_catalog.format('Look-up %s is disputed: a person decides about this payment, and nothing may be charged.', unstuck.any_disputed(q.scope, q.key));
    ELSIF unstuck.service_paid_by(t) IS NOT NULL THEN
      why := pg_catalog.format('Payment %s has paid the order: nothing may be charged.', unstuck.service_paid_by(t));
    ELSIF t.locked_until > moment THEN
      outcome := 'conflict';
      why := pg_catalog.format('%s holds the lease.', coalesce(t.locked_by, 'Somebody'));
    ELSE
      INSERT INTO unstuck.resume_event (request, at, event, worker, session_role, detail) VALUES (q.id, moment, 'taken', p_worker, session_user, NULL);
      outcome := 'taken';
    END IF;
    PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'recoverer_take', 'scope', q.scope, 'key', q.key, 'operator', p_worker,
      'plan_hash', q.plan_hash), outcome, why, NULL, pg_catalog.jsonb_build_object('resume_id', q.id, 'attempt', q.attempt));
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('Somebody else is working on this record or on the log%s. Try again in a moment.', unstuck.log_holder());
  END;
END
$body$;

-- Says what became of a hand back. `finished` is said by the worker that took it; `refused` also by one that did not take it.
CREATE OR REPLACE FUNCTION unstuck.recoverer_close(p_id bigint, p_worker text, p_outcome text, p_detail text, OUT outcome text, OUT why text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  q     unstuck.resume_request;
  taken unstuck.resume_event;
  ended unstuck.resume_event;
  -- Cut, not refused: a long story must not keep a hand back open.
  words text := pg_catalog.left(p_detail, 4000);
BEGIN
  outcome := 'refused';
  IF coalesce(p_outcome, '') NOT IN ('finished', 'refused') OR coalesce(pg_catalog.btrim(p_worker), '') = '' OR pg_catalog.length(p_worker) > 500 THEN
    why := 'A service retry ends finished or refused, said by a worker with a name (of at most 500 characters).';
    RETURN;
  END IF;
  BEGIN
    PERFORM unstuck.lock_log();
    SELECT x.* INTO q FROM unstuck.resume_request x WHERE x.id = p_id;
    SELECT x.* INTO taken FROM unstuck.resume_event x WHERE x.request = p_id AND x.event = 'taken';
    SELECT x.* INTO ended FROM unstuck.resume_event x WHERE x.request = p_id AND x.event <> 'taken';
    IF q.id IS NULL THEN
      why := 'There is no such service retry.';
      RETURN;
    ELSIF ended.id IS NOT NULL THEN
      outcome := 'conflict';
      why := pg_catalog.format('Service retry %s ended already: %s.', q.id, ended.event);
      RETURN;
    ELSIF taken.id IS NULL AND p_outcome = 'finished' THEN
      why := pg_catalog.format('Service retry %s was not taken.', q.id);
      RETURN;
    ELSIF taken.id IS NOT NULL AND (taken.worker <> p_worker OR taken.session_role <> session_user) THEN
      why := pg_catalog.format('Service retry %s was taken by %s.', q.id, taken.worker);
      RETURN;
    END IF;
    INSERT INTO unstuck.resume_event (request, at, event, worker, session_role, detail)
      VALUES (q.id, pg_catalog.clock_timestamp(), p_outcome, p_worker, session_user, words);
    PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'recoverer_close', 'scope', q.scope, 'key', q.key, 'operator', p_worker,
      'plan_hash', q.plan_hash), p_outcome, words, NULL, pg_catalog.jsonb_build_object('resume_id', q.id));
    outcome := 'done';
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('The log is busy%s. Try again in a moment.', unstuck.log_holder());
  END;
END
$body$;
