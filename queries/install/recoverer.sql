-- The only functions of this schema that the service's own code may call. The service can listen on
-- `unstuck_resume`, whose payload is the decision's id.
--
-- None of them shows or accepts a correction. A recoverer takes `adopt` to be about an open payment,
-- and `reverse` to mean that another payment paid the order.

-- The decisions that are waiting to be claimed, oldest first.
CREATE OR REPLACE FUNCTION unstuck.recoverer_open()
RETURNS TABLE (id bigint, action text, scope text, key text, attempt bigint, payment_id text, order_id text, provider_ref text, amount bigint, currency text,
  words text, version text, not_after timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT w.id, w.action, w.scope, w.key, greatest(w.attempt, 0), w.payment_id, w.order_id, w.provider_ref, w.amount, w.currency, w.words, w.version, w.not_after
  FROM (SELECT d.*, d AS whole FROM unstuck.decision d
    WHERE d.state = 'open' AND d.correction IS NULL AND d.not_after > pg_catalog.clock_timestamp() ORDER BY d.id OFFSET 0) w
  WHERE NOT unstuck.service_agrees(w.whole) AND unstuck.decision_obstacle(w.whole) IS NULL
  LIMIT 50
$body$;

-- The same without scope, key and attempt.
CREATE OR REPLACE FUNCTION unstuck.recoverer_decisions()
RETURNS TABLE (id bigint, action text, payment_id text, order_id text, provider_ref text, amount bigint, currency text, words text, version text, not_after timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT d.id, d.action, d.payment_id, d.order_id, d.provider_ref, d.amount, d.currency, d.words, d.version, d.not_after
  FROM unstuck.recoverer_open() d
  ORDER BY d.id
$body$;

-- Only the retries, for a recoverer that does nothing else.
CREATE OR REPLACE FUNCTION unstuck.recoverer_waiting()
RETURNS TABLE (id bigint, scope text, key text, attempt bigint, version text, not_after timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT d.id, d.scope, d.key, greatest(d.attempt, 0), d.version, d.not_after
  FROM unstuck.decision d
  WHERE d.action = 'hand_back' AND d.state = 'open' AND d.not_after > pg_catalog.clock_timestamp()
  ORDER BY d.id
  LIMIT 50
$body$;

-- The results of the lookups behind a decision: the first of its proof, and all later ones.
CREATE OR REPLACE FUNCTION unstuck.recoverer_evidence(p_id bigint)
RETURNS TABLE (id bigint, operator text, provider text, started_at timestamptz, outcome text, definitive boolean, observed jsonb)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT e.id, e.operator, e.provider, least(e.started_at, e.at), e.outcome, e.definitive, e.observed
  FROM unstuck.decision d
  JOIN unstuck.evidence e ON e.scope = d.scope AND e.key = d.key AND e.id >= least(d.proof_id, d.evidence_id)
  WHERE d.id = p_id AND d.correction IS NULL
  ORDER BY e.id DESC
  LIMIT 50
$body$;

-- The decisions that this database user claimed and that are still open. A restarted worker begins
-- with these.
CREATE OR REPLACE FUNCTION unstuck.recoverer_unfinished()
RETURNS TABLE (id bigint, scope text, key text, attempt bigint, worker text, not_after timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT d.id, d.scope, d.key, greatest(d.attempt, 0), d.worker, d.not_after
  FROM unstuck.decision d
  WHERE d.state IN ('taken', 'expired') AND d.worker_role = session_user
  ORDER BY d.id
  LIMIT 50
$body$;

-- Claims a decision, which is possible only once. Call it in the transaction in which the service
-- takes the lease or writes its rows, before it does so.
CREATE OR REPLACE FUNCTION unstuck.recoverer_take(
  p_id bigint, p_worker text, OUT outcome text, OUT why text, OUT scope text, OUT key text, OUT attempt bigint, OUT not_after timestamptz
)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  d      unstuck.decision;
  t      unstuck.target;
  moment timestamptz;
BEGIN
  outcome := 'refused';
  IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
    why := 'A decision must be claimed in a READ COMMITTED transaction.';
    RETURN;
  END IF;
  SELECT x.* INTO d FROM unstuck.decision x WHERE x.id = p_id AND x.correction IS NULL;
  IF NOT FOUND OR coalesce(pg_catalog.btrim(p_worker), '') = '' OR pg_catalog.length(p_worker) > 500 THEN
    why := 'The decision does not exist, or the worker''s name is missing or longer than 500 characters.';
    RETURN;
  END IF;
  scope := d.scope;
  key := d.key;
  attempt := greatest(d.attempt, 0);
  not_after := d.not_after;
  BEGIN
    PERFORM unstuck.service_lock_rows(d.scope, d.key, d.order_id);
    PERFORM unstuck.lock_log();
    SELECT x.* INTO d FROM unstuck.decision x WHERE x.id = p_id;
    t := unstuck.target_of(d.scope, d.key, d.payment_id);
    t.order_id := coalesce(t.order_id, d.order_id);
    moment := pg_catalog.clock_timestamp();
    IF d.state <> 'open' AND (d.state <> 'expired' OR d.worker IS NOT NULL) THEN
      why := pg_catalog.format('Decision %s is already %s%s.', d.id, d.state, ' by ' || d.worker);
    ELSIF moment > d.not_after THEN
      why := pg_catalog.format('Decision %s could only be claimed until %s.', d.id, unstuck.shown_time(d.not_after));
    ELSIF unstuck.service_hidden() IS NOT NULL THEN
      why := (unstuck.check_installation('{}')).why;
    ELSIF t.scope IS NULL OR t.payment_id IS DISTINCT FROM d.payment_id OR t.status <> 'processing' OR d.version NOT IN (t.version, t.content_version) THEN
      why := 'The payment''s row changed after the decision was made. It has another attempt, is done, or was written again.';
    ELSIF unstuck.any_disputed(d.scope, d.key) IS NOT NULL AND d.action <> 'adopt' THEN
      why := pg_catalog.format('Lookup %s is disputed, so a person must decide about this payment. Nothing may be charged.', unstuck.any_disputed(d.scope, d.key));
    ELSIF unstuck.decision_obstacle(d) IS NOT NULL THEN
      why := pg_catalog.format('Decision %s has ended, because %s.', d.id, unstuck.decision_obstacle(d));
    ELSIF d.action = 'adopt' AND (unstuck.check_order('{}', t, 'adopt')).outcome IS NOT NULL THEN
      why := (unstuck.check_order('{}', t, 'adopt')).why;
    ELSIF d.action = 'hand_back' AND unstuck.service_paid_by(t) IS NOT NULL THEN
      why := pg_catalog.format('Payment %s has already paid the order. Nothing may be charged.', unstuck.service_paid_by(t));
    ELSIF t.locked_until > moment THEN
      outcome := 'conflict';
      why := pg_catalog.format('%s holds the lease.', coalesce(t.locked_by, 'Somebody'));
    ELSE
      why := unstuck.service_objection(t, d.provider_ref, CASE WHEN d.action IN ('adopt', 'hand_back') THEN 'succeeded' ELSE 'failed' END);
    END IF;
    IF why IS NULL THEN
      UPDATE unstuck.decision x SET state = 'taken', state_at = moment, worker = p_worker, worker_role = session_user WHERE x.id = d.id;
      outcome := 'taken';
    END IF;
    PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'recoverer_take', 'scope', d.scope, 'key', d.key, 'operator', p_worker,
      'plan_hash', d.plan_hash), outcome, why, NULL, pg_catalog.jsonb_build_object('resume_id', d.id, 'decision', d.action, 'attempt', attempt));
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('Another session has locked this payment or the audit log%s. Try again in a moment.', unstuck.log_holder());
  END;
END
$body$;

-- Reports the result of a decision. `finished` is accepted only if the rows confirm it. A retry
-- with an attempt counter is exempt, because its worker's writes are fenced, and it may report
-- before it commits them.
CREATE OR REPLACE FUNCTION unstuck.recoverer_close(p_id bigint, p_worker text, p_outcome text, p_detail text, OUT outcome text, OUT why text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  d     unstuck.decision;
  t     unstuck.target;
  -- A long detail is truncated, not refused, so that it cannot keep a decision open.
  story text := pg_catalog.left(p_detail, 4000);
BEGIN
  outcome := 'refused';
  IF coalesce(p_outcome, '') NOT IN ('finished', 'refused') OR coalesce(pg_catalog.btrim(p_worker), '') = '' OR pg_catalog.length(p_worker) > 500 THEN
    why := 'The outcome must be finished or refused, and the worker needs a name of at most 500 characters.';
    RETURN;
  END IF;
  BEGIN
    PERFORM unstuck.lock_log();
    SELECT x.* INTO d FROM unstuck.decision x WHERE x.id = p_id AND x.correction IS NULL;
    t := unstuck.service_target(d.scope, d.key, d.payment_id);
    IF d.id IS NULL THEN
      why := 'There is no such decision.';
    ELSIF d.state IN ('finished', 'refused', 'withdrawn') THEN
      outcome := 'conflict';
      why := pg_catalog.format('Decision %s has already ended as %s.', d.id, d.state);
    ELSIF d.worker IS NULL AND p_outcome = 'finished' THEN
      why := pg_catalog.format('Decision %s has not been claimed. Call recoverer_take first.', d.id);
    ELSIF d.worker IS NOT NULL AND (d.worker <> p_worker OR d.worker_role IS DISTINCT FROM session_user) THEN
      why := pg_catalog.format('Decision %s was claimed by %s.', d.id, d.worker);
    ELSIF p_outcome = 'finished' AND NOT coalesce(CASE
        WHEN d.action = 'hand_back' THEN d.attempt >= 0 OR t.status = 'done'
        WHEN d.payment_id IS NULL THEN t.status = 'done'
        WHEN d.action = 'adopt' THEN t.payment_status = 'succeeded' AND coalesce(t.provider_ref, d.provider_ref) IS NOT DISTINCT FROM d.provider_ref
        ELSE t.payment_status IN ('failed', 'refunded') END, false) THEN
      why := pg_catalog.format('Payment %s has status %s and charge %s, so decision %s has not been carried out.', coalesce(d.payment_id, d.key),
        coalesce(t.payment_status, t.status, '(not there)'),
        coalesce(t.provider_ref, '(none)'), d.id);
    ELSE
      UPDATE unstuck.decision x SET state = p_outcome, state_at = pg_catalog.clock_timestamp(), worker = p_worker, worker_role = session_user, detail = story
        WHERE x.id = d.id;
      PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'recoverer_close', 'scope', d.scope, 'key', d.key, 'operator', p_worker,
        'plan_hash', d.plan_hash), p_outcome, story, NULL, pg_catalog.jsonb_build_object('resume_id', d.id, 'decision', d.action));
      outcome := 'done';
    END IF;
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('The audit log is locked%s. Try again in a moment.', unstuck.log_holder());
  WHEN active_sql_transaction THEN
    -- Citus lets no other role read a shard that this transaction has written.
    outcome := 'conflict';
    why := 'Your writes cannot be verified before they are committed. Commit, then close the decision.';
  END;
END
$body$;
