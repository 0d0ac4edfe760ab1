-- Approvals, and the steps that finish a payment or let the service retry it.
--
-- The functions `finish` and `give_back` decide who writes the payment row.

-- The limits that an administrator can set.
GRANT UPDATE (name, kind, set_at, set_by) ON unstuck.environment TO unstuck_definer;
GRANT UPDATE (amount, set_at, set_by) ON unstuck.approval_limit TO unstuck_definer;
GRANT UPDATE (approval_wait_s, act_window_s, break_glass_after_s, resume_life_s, resume_answer_s, key_margin_s, max_key_retention_s, absence_gap_s,
  absence_gap_max_s, settle_s, last_send_after_s) ON unstuck.limits TO unstuck_definer;

CREATE TABLE IF NOT EXISTS unstuck.approval_request (
  id           bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at           timestamptz NOT NULL,
  action       text        NOT NULL CHECK (action IN ('adopt', 'fail', 'hand_back', 'reverse', 'not_charged')),
  scope        text        NOT NULL,
  key          text        NOT NULL,
  payment_id   text,
  order_id     text,
  amount       bigint,
  currency     text,
  version      text        NOT NULL,
  attempt      bigint      NOT NULL,
  plan_hash    text        NOT NULL,
  plan         jsonb       NOT NULL,                   -- the requester's complete plan
  evidence_id  bigint      NOT NULL,
  operator     text        NOT NULL,
  session_role text        NOT NULL,
  reason       text        NOT NULL,
  ticket       text,
  expires_at   timestamptz NOT NULL,
  intent_id    bigint      NOT NULL
);
COMMENT ON TABLE unstuck.approval_request IS 'Plans that were submitted for approval. Append-only.';
CREATE INDEX IF NOT EXISTS ix_approval_request_record ON unstuck.approval_request (scope, key, id);

CREATE TABLE IF NOT EXISTS unstuck.approval_decision (
  request      bigint      PRIMARY KEY REFERENCES unstuck.approval_request (id),
  at           timestamptz NOT NULL,
  verdict      text        NOT NULL CHECK (verdict IN ('approved', 'refused', 'withdrawn')),
  operator     text        NOT NULL,
  session_role text        NOT NULL,
  evidence_id  bigint     ,   -- the approver's own lookup
  reason       text,
  intent_id    bigint      NOT NULL,
  CHECK (verdict <> 'approved' OR evidence_id IS NOT NULL)
);
COMMENT ON TABLE unstuck.approval_decision IS 'The approver''s decision on each request, which is final. Append-only.';

CREATE TABLE IF NOT EXISTS unstuck.approval_use (
  request     bigint      PRIMARY KEY REFERENCES unstuck.approval_request (id),
  at          timestamptz NOT NULL,
  break_glass boolean     NOT NULL,
  intent_id   bigint      NOT NULL
);
COMMENT ON TABLE unstuck.approval_use IS 'Approvals that have been used. Each can be used once. Append-only.';
CREATE INDEX IF NOT EXISTS ix_approval_decision_at ON unstuck.approval_decision (at);
CREATE INDEX IF NOT EXISTS ix_approval_use_at ON unstuck.approval_use (at);
CREATE INDEX IF NOT EXISTS ix_action_log_contradicted ON unstuck.action_log (at) WHERE result = 'contradicted';

REVOKE ALL ON unstuck.approval_request, unstuck.approval_decision, unstuck.approval_use FROM PUBLIC;
GRANT SELECT ON unstuck.approval_request, unstuck.approval_decision, unstuck.approval_use TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.approval_request, unstuck.approval_decision, unstuck.approval_use TO unstuck_definer;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.approval_request
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.approval_request ENABLE ALWAYS TRIGGER only_grows;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.approval_decision
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.approval_decision ENABLE ALWAYS TRIGGER only_grows;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.approval_use
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.approval_use ENABLE ALWAYS TRIGGER only_grows;

-- Checks. Each returns its first objection as (outcome, why), or two NULLs if there is none.

-- Checks the locked record: it is unchanged since the plan, not leased by anybody but this operator,
-- and still processing, unless the plan corrects a final payment.
CREATE OR REPLACE FUNCTION unstuck.check_record(o jsonb, t unstuck.target, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  IF t.scope IS NULL THEN
    outcome := 'refused';
    why := 'The record with this scope and key no longer exists. Do not retry the payment. Escalate it.';
  ELSIF t.version IS DISTINCT FROM o ->> 'version' THEN
    outcome := 'conflict';
    why := 'The record or its payment changed after the plan was made. Reload the record and make a new plan.';
  ELSIF t.attempt IS DISTINCT FROM coalesce(unstuck.number(o ->> 'attempt'), -1) THEN
    outcome := 'conflict';
    why := pg_catalog.format('Somebody took the lease after the plan was made (the attempt is now %s). Reload the record and make a new plan.', t.attempt);
  ELSIF t.status <> 'processing' AND NOT (t.status = 'done' AND unstuck.corrects_final(o)) THEN
    outcome := 'refused';
    why := 'The record is already done, so there is nothing to resume.';
  ELSIF (t.locked_until > pg_catalog.clock_timestamp()) IS TRUE AND NOT unstuck.own_hold(o, t) THEN
    outcome := 'refused';
    why := pg_catalog.format('%s holds the lease until %s and may be working on this payment. Wait until then, and look it up again.',
      coalesce(t.locked_by, 'Somebody'), unstuck.shown_time(t.locked_until));
  END IF;
END
$body$;

-- Completes an operation with facts that its rows lack: the order that the plan names, and the
-- amount of the charge that was made with its provider key.
CREATE OR REPLACE FUNCTION unstuck.completed(o jsonb, t unstuck.target) RETURNS unstuck.target
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  charge jsonb;
BEGIN
  IF NOT t.has_payment THEN
    t.order_id := coalesce(t.order_id, nullif(o -> 'expect' ->> 'order_id', ''));
  END IF;
  IF t.amount IS NULL OR t.currency IS NULL THEN
    SELECT h.one INTO charge FROM unstuck.evidence e, pg_catalog.jsonb_array_elements(e.observed) AS h(one)
      WHERE e.id = unstuck.number(o ->> 'evidence_id') AND h.one ->> 'ref' = o -> 'expect' ->> 'provider_ref' AND h.one ->> 'provider_key' = t.provider_key
      LIMIT 1;
    t.amount := coalesce(t.amount, (charge ->> 'amount')::bigint);
    t.currency := coalesce(t.currency, pg_catalog.upper(charge ->> 'currency'));
  END IF;
  RETURN t;
END
$body$;

-- Checks the payment that a plan names: it belongs to this key and order, and has the plan's amount.
-- It is open, or already has the plan's result while its record does not, or the plan corrects it.
CREATE OR REPLACE FUNCTION unstuck.check_payment(o jsonb, t unstuck.target, p_wanted text, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  outcome := 'refused';
  IF t.payment_id IS DISTINCT FROM o -> 'expect' ->> 'payment_id' THEN
    why := 'The payment in the plan does not have this idempotency key. Escalate it.';
  ELSIF t.payment_id IS NULL AND NOT t.payment_last AND p_wanted NOT IN ('failed', 'fail', 'not charged', 'not_charged') THEN
    why := 'This record has no payment row, although the service writes that row first. Escalate it.';
  ELSIF t.payment_id IS NULL AND t.has_orders AND t.order_id IS NULL AND p_wanted IN ('succeeded', 'adopt') THEN
    why := 'Neither the record nor the plan names the order, so a second payment for the order cannot be ruled out. Enter the order.';
  ELSIF o -> 'expect' ->> 'order_id' <> t.order_id THEN
    why := pg_catalog.format('The plan is for order %s, but the record belongs to order %s. Make a new plan.', o -> 'expect' ->> 'order_id', t.order_id);
  ELSIF t.amount IS NULL AND p_wanted IN ('succeeded', 'adopt') THEN
    why := 'Our database stores no amount, and the charge was not made with this record''s provider key. Escalate it.';
  ELSIF t.payment_status NOT IN ('created', 'pending', 'unknown') AND NOT unstuck.corrects_final(o) AND (t.record_state = 'open' AND t.payment_status = CASE
      WHEN p_wanted IN ('succeeded', 'adopt') THEN 'succeeded' WHEN p_wanted NOT IN ('charged', 'hand_back') THEN 'failed' END) IS NOT TRUE THEN
    why := pg_catalog.format('Payment %s is already %s, which is a final state. Open triage.', t.payment_id, t.payment_status);
  ELSIF (p_wanted <> 'failed' OR o -> 'expect' ->> 'amount' IS NOT NULL) AND (unstuck.number(o -> 'expect' ->> 'amount') IS DISTINCT FROM t.amount
      OR o -> 'expect' ->> 'currency' IS DISTINCT FROM t.currency) THEN
    why := pg_catalog.format('The plan''s amount differs from the payment''s, which is %s %s (minor units). Make a new plan.', t.amount, t.currency);
  ELSIF t.record_order IS NOT NULL AND t.record_order <> t.order_id THEN
    why := pg_catalog.format('The record belongs to order %s, but its payment belongs to order %s. Escalate it.', t.record_order, t.order_id);
  ELSE
    outcome := NULL;
  END IF;
END
$body$;

-- Checks a charge that was refunded in full. Unless the plan is a correction, another payment must
-- have paid the order. `ref` is the charge's id.
CREATE OR REPLACE FUNCTION unstuck.check_reversed(
  t unstuck.target, p_observed jsonb, o jsonb, OUT ref text, OUT outcome text, OUT why text
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  stored text := t.stored_ref;
  place  text;
  other  text;
  moved  bigint;
  unsure bigint;
  mine   jsonb;
BEGIN
  outcome := 'refused';
  SELECT v.kind INTO place FROM unstuck.environment v;
  SELECT
    pg_catalog.count(*) FILTER (WHERE h.moves),
    pg_catalog.count(*) FILTER (WHERE NOT h.moves AND coalesce(h.one ->> 'class', '') <> 'failed')
    INTO moved, unsure
    FROM (
      SELECT DISTINCT d.one, unstuck.moved(d.one) AS moves
      FROM pg_catalog.jsonb_array_elements(p_observed) AS d(one)
      WHERE d.one ->> 'provider_key' = t.provider_key OR d.one ->> 'reference' = t.payment_id OR stored = ANY (unstuck.refs(d.one))
    ) h;
  SELECT d.one INTO mine FROM pg_catalog.jsonb_array_elements(p_observed) AS d(one)
    WHERE d.one ->> 'class' = 'reversed'
      AND (d.one ->> 'provider_key' = t.provider_key OR d.one ->> 'reference' = t.payment_id OR stored = ANY (unstuck.refs(d.one)))
    LIMIT 1;
  ref := nullif(mine ->> 'ref', '');
  other := unstuck.service_paid_by(t);
  IF mine IS NULL OR ref IS NULL THEN
    why := 'The lookup shows no refunded charge for this record. Escalate it.';
  ELSIF unstuck.service_owner(t, mine) IS NOT NULL THEN
    why := pg_catalog.format('Charge %s refers to %s, but this is payment %s of order %s. Escalate it.', ref, unstuck.service_owner(t, mine), t.payment_id, t.order_id);
  ELSIF moved > 1 OR unsure > 0 THEN
    why := pg_catalog.format('Besides the refunded charge, the provider reports %s more for this record. Escalate it.', moved + unsure - 1);
  ELSIF (mine ->> 'live')::boolean = (place <> 'production') AND (place = 'production' OR t.live_in_staging IS NOT TRUE) THEN
    why := pg_catalog.format('The provider responded in the wrong mode (test or live) for a %s environment. Check the provider''s configuration.', place);
  ELSIF stored <> ALL (unstuck.refs(mine)) THEN
    why := pg_catalog.format('The record stores provider id %s, but the lookup found %s. Escalate it.', stored, ref);
  ELSIF o -> 'expect' ->> 'provider_ref' IS DISTINCT FROM ref THEN
    why := pg_catalog.format('The plan names charge %s, but the lookup found %s. Make a new plan.', coalesce(o -> 'expect' ->> 'provider_ref', '(none)'), ref);
  ELSIF pg_catalog.upper(mine ->> 'currency') IS DISTINCT FROM pg_catalog.upper(t.currency)
      OR coalesce((mine ->> 'refunded')::bigint, (mine ->> 'amount')::bigint) < coalesce((mine ->> 'captured')::bigint, (mine ->> 'amount')::bigint) THEN
    why := pg_catalog.format('Charge %s was not refunded in full. Escalate it.', ref);
  ELSIF other IS NULL AND unstuck.correction(o) IS NULL THEN
    why := pg_catalog.format('No other payment paid order %s, so this payment cannot be marked as reversed. Escalate it.', t.order_id);
  ELSE
    outcome := NULL;
  END IF;
END
$body$;

-- Checks whether the observed charges justify `succeeded` or `failed`. `ref` is the id of the
-- deciding charge.
CREATE OR REPLACE FUNCTION unstuck.check_charges(
  t unstuck.target, p_observed jsonb, p_wanted text, o jsonb, OUT ref text, OUT outcome text, OUT why text
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  stored text := t.stored_ref;
  asked  jsonb := o -> 'expect';
  place  text;
  seen   bigint;
  moved  bigint;
  unsure bigint;
  not_no bigint;
  odd    bigint;
  mine   jsonb;
BEGIN
  outcome := 'refused';
  SELECT v.kind INTO place FROM unstuck.environment v;
  SELECT
    pg_catalog.count(*),
    pg_catalog.count(*) FILTER (WHERE h.moves),
    pg_catalog.count(*) FILTER (WHERE NOT h.moves AND coalesce(h.one ->> 'class', '') NOT IN ('failed', 'authorised')),
    pg_catalog.count(*) FILTER (WHERE h.moves OR coalesce(h.one ->> 'class', '') <> 'failed'),
    pg_catalog.count(*) FILTER (WHERE (h.one ->> 'live')::boolean = (place <> 'production') AND (place = 'production' OR t.live_in_staging IS NOT TRUE))
    INTO seen, moved, unsure, not_no, odd
    FROM (
      SELECT DISTINCT d.one, unstuck.moved(d.one) AS moves
      FROM pg_catalog.jsonb_array_elements(p_observed) AS d(one)
      -- An unattributed charge prevents marking the payment as failed. It does not prevent marking
      -- it as paid with a charge that is linked to it.
      -- Nor does another payment's attempt that was declined, although the customer could repeat it.
      WHERE p_wanted <> 'succeeded' OR (d.one ->> 'found_by' IS DISTINCT FROM 'amount_and_time' AND (
        d.one ->> 'class' = 'open' AND d.one ->> 'declined_because' IS NOT NULL
        AND (d.one ->> 'provider_key' = t.provider_key OR d.one ->> 'reference' = t.payment_id OR stored = ANY (unstuck.refs(d.one))) IS NOT TRUE
      ) IS NOT TRUE)
    ) h;
  IF seen = 0 THEN
    why := 'The lookup shows no charge. Look the payment up again.';
    RETURN;
  ELSIF odd > 0 THEN
    why := pg_catalog.format('The provider responded in the wrong mode (test or live) for a %s environment. Check the provider''s configuration.', place);
    RETURN;
  ELSIF moved > 1 THEN
    why := pg_catalog.format('The provider reports %s charges that moved money. That is probably a double charge: open triage.', moved);
    RETURN;
  ELSIF p_wanted = 'succeeded' AND moved = 0 THEN
    why := 'No charge in the lookup moved money, so the payment cannot be marked as paid.';
    RETURN;
  ELSIF p_wanted = 'succeeded' AND unsure > 0 THEN
    why := 'The provider also reports another charge that is not final. Wait, then look the payment up again.';
    RETURN;
  ELSIF p_wanted = 'failed' AND not_no > 0 THEN
    why := 'Not every charge in the lookup has definitely failed. Wait, then look the payment up again. If money moved, make a new plan.';
    RETURN;
  END IF;
  SELECT d.one INTO mine FROM pg_catalog.jsonb_array_elements(p_observed) AS d(one)
    WHERE coalesce(d.one ->> 'class', '') = p_wanted AND (
      d.one ->> 'provider_key' = t.provider_key OR d.one ->> 'reference' = t.payment_id OR stored = ANY (unstuck.refs(d.one)))
    ORDER BY (d.one ->> 'ref' = asked ->> 'provider_ref') DESC NULLS LAST, d.one ->> 'created_at' DESC NULLS LAST, d.one ->> 'ref'
    LIMIT 1;
  IF mine IS NULL AND p_wanted = 'succeeded' AND stored IS NULL THEN
    -- This is the order's only charge, and it names no payment and no key. check_approval requires
    -- an approver for it.
    SELECT d.one INTO mine FROM pg_catalog.jsonb_array_elements(p_observed) AS d(one)
      WHERE d.one ->> 'class' = 'succeeded' AND d.one ->> 'order' = t.order_id
        AND d.one ->> 'reference' IS NULL AND d.one ->> 'provider_key' IS NULL AND d.one -> 'stored_by' IS NULL
      LIMIT 1;
  END IF;
  IF mine IS NULL THEN
    why := pg_catalog.format('The lookup has no charge that %s and has this record''s provider key, payment id or stored provider id. The charge may belong to another payment. Escalate it.', p_wanted);
    RETURN;
  END IF;
  ref := nullif(mine ->> 'ref', '');
  IF unstuck.service_owner(t, mine) IS NOT NULL THEN
    why := pg_catalog.format('Charge %s refers to %s, but this is payment %s of order %s. Escalate it.', coalesce(ref, '(no id)'), unstuck.service_owner(t, mine), t.payment_id, t.order_id);
  ELSIF NOT t.has_payment AND t.record_order IS NULL AND nullif(mine ->> 'order', '') <> t.order_id THEN
    why := pg_catalog.format('Charge %s is for order %s, but the plan is for order %s. Make a new plan.', coalesce(ref, '(no id)'), mine ->> 'order', t.order_id);
  ELSIF p_wanted = 'succeeded' AND ref IS NULL THEN
    why := 'The provider returned no id for the charge. Escalate it.';
  ELSIF stored IS NOT NULL AND stored <> ALL (coalesce(unstuck.refs(mine), '{}')) THEN
    why := pg_catalog.format('The record stores provider id %s, but the lookup found %s. Escalate it.', stored, coalesce(ref, '(none)'));
  ELSIF asked ->> 'provider_ref' IS DISTINCT FROM ref AND (p_wanted = 'succeeded' OR asked ->> 'provider_ref' IS NOT NULL) THEN
    why := pg_catalog.format('The plan names charge %s, but the lookup found %s. Make a new plan.', coalesce(asked ->> 'provider_ref', '(none)'), coalesce(ref, '(none)'));
  ELSIF p_wanted = 'succeeded' AND (((mine ->> 'amount')::bigint IS DISTINCT FROM t.amount
      AND (unstuck.number(mine ->> 'subtotal') = t.amount AND mine ->> 'amount' IS NOT NULL) IS NOT TRUE)
      OR pg_catalog.upper(mine ->> 'currency') IS DISTINCT FROM pg_catalog.upper(t.currency)) THEN
    why := pg_catalog.format('The provider charged %s %s (minor units), but the payment is for %s %s. Escalate it.',
      coalesce(mine ->> 'amount', '?'), coalesce(mine ->> 'currency', '?'), t.amount, t.currency);
  ELSIF p_wanted = 'succeeded' AND (mine ->> 'captured')::bigint <> (mine ->> 'amount')::bigint THEN
    why := pg_catalog.format('Only %s of %s %s was captured. Escalate it.', mine ->> 'captured', mine ->> 'amount', t.currency);
  ELSIF coalesce((mine ->> 'refunded')::bigint, 0) <> 0 THEN
    why := pg_catalog.format('%s %s of the charge was refunded. Escalate it.', mine ->> 'refunded', t.currency);
  ELSE
    outcome := NULL;
  END IF;
END
$body$;

-- Returns the time until which an approval can be used. The approvals of one plan, which have the
-- same requester and reason, stay valid while others of that plan are being given. act_window_s
-- limits the start of a run. Once one approval is used, the others last for approval_wait_s, however
-- slow the provider is. A step that rests on the absence of a charge gets two minutes at most. An approval to retry ends as soon as
-- any retry contradicts its plan, as by making two charges, because the approver did not know that.
-- The requests are read in subqueries, so that each search stops at its first row. As a join, it reads the whole plan for each payment.
CREATE OR REPLACE FUNCTION unstuck.approval_valid_until(r unstuck.approval_request, d unstuck.approval_decision)
RETURNS timestamptz
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (
    SELECT least(greatest(d.at, CASE WHEN r.reason LIKE '% [plan %]' THEN least(d.at + interval '1 second' * l.approval_wait_s, greatest(
      (SELECT x.at FROM unstuck.approval_decision x
       WHERE x.at >= d.at AND (
         SELECT x.verdict = 'approved' AND q.reason = r.reason AND q.session_role = r.session_role FROM unstuck.approval_request q WHERE q.id = x.request)
       ORDER BY x.at DESC LIMIT 1),
      (SELECT 'infinity'::timestamptz FROM unstuck.approval_use x
       WHERE x.at >= d.at AND (
         SELECT NOT x.break_glass AND q.reason = r.reason AND q.session_role = r.session_role FROM unstuck.approval_request q WHERE q.id = x.request)
       ORDER BY x.at DESC LIMIT 1)
    )) END) + interval '1 second' * CASE WHEN r.action IN ('hand_back', 'not_charged') THEN least(l.act_window_s, 120) ELSE l.act_window_s END, (
      SELECT pg_catalog.min(x.at) FROM unstuck.action_log x
      WHERE r.action = 'hand_back' AND x.result = 'contradicted' AND x.at >= d.at AND x.data ->> 'step' = 'hand_back'))
    FROM (SELECT v.approval_wait_s, v.act_window_s FROM unstuck.limits v LIMIT 1) l
  );
END
$body$;

-- Checks the approval. One is always required for an action that may lead to a charge or that fails
-- a payment without a failure from the provider, and for a correction or a statement. It is also required if a
-- lookup is disputed, if settlement reports replaced the lookup, or if the charge names only the
-- order, has no row or shows no amount, and in production for large amounts.
-- `approval` is the request to use up. `glass` means break-glass: nobody decided, and the incident
-- could not wait.
CREATE OR REPLACE FUNCTION unstuck.check_approval(
  o jsonb, p_action text, t unstuck.target, OUT approval bigint, OUT glass boolean, OUT outcome text, OUT why text
)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  moment timestamptz := pg_catalog.clock_timestamp();
  l      unstuck.limits;
  r      unstuck.approval_request;
  d      unstuck.approval_decision;
  e      unstuck.evidence;
  a      unstuck.evidence;
  place  text;
  most   bigint;
BEGIN
  glass := false;
  SELECT v.kind INTO place FROM unstuck.environment v;
  SELECT v.amount INTO most FROM unstuck.approval_limit v WHERE v.currency = pg_catalog.upper(t.currency);
  -- A client may see further reasons for an approval, such as a repeated order. One that it names is checked and used.
  IF NOT EXISTS (SELECT 1 FROM unstuck.approval_request v WHERE v.id = unstuck.number(o ->> 'approval'))
     AND p_action IN ('adopt', 'fail') AND (place <> 'production' OR t.amount < most) AND unstuck.any_disputed(t.scope, t.key) IS NULL
     AND unstuck.correction(o) IS NULL AND unstuck.statement(o) IS NULL AND NOT unstuck.is_from_reports(unstuck.number(o ->> 'evidence_id'))
     AND (t.has_payment OR t.record_state IS NOT NULL)
     AND (p_action = 'fail' OR EXISTS (
       SELECT 1 FROM unstuck.evidence v, pg_catalog.jsonb_array_elements(v.observed) AS h(one)
       WHERE v.id = unstuck.number(o ->> 'evidence_id') AND h.one ->> 'class' = 'succeeded' AND NOT h.one ? 'lacks_amount'
         AND (h.one ->> 'provider_key' = t.provider_key OR h.one ->> 'reference' = t.payment_id OR t.stored_ref = ANY (unstuck.refs(h.one))))) THEN
    RETURN;
  END IF;
  SELECT v.* INTO l FROM unstuck.limits v;
  outcome := 'refused';
  IF o ->> 'approval' IS NULL THEN
    why := 'This action needs approval. Request it, and run the action once it is approved.';
    RETURN;
  END IF;
  SELECT v.* INTO r FROM unstuck.approval_request v WHERE v.id = unstuck.number(o ->> 'approval');
  IF NOT FOUND THEN
    why := 'This approval request does not exist. Request approval again.';
    RETURN;
  ELSIF r.session_role <> session_user OR r.operator IS DISTINCT FROM o ->> 'operator' THEN
    why := pg_catalog.format('%s made approval request %s (database user %s), and only the requester may use it.', r.operator, r.id, r.session_role);
    RETURN;
  ELSIF r.action <> p_action OR r.scope IS DISTINCT FROM o ->> 'scope' OR r.key IS DISTINCT FROM o ->> 'key'
      OR r.plan_hash IS DISTINCT FROM o ->> 'plan_hash' OR r.version IS DISTINCT FROM o ->> 'version'
      OR r.attempt IS DISTINCT FROM coalesce(unstuck.number(o ->> 'attempt'), -1) OR r.plan -> 'expect' IS DISTINCT FROM o -> 'expect'
      OR r.plan ->> 'failure_reason' IS DISTINCT FROM o ->> 'failure_reason' OR r.plan ->> 'mapping' <> unstuck.service_mapping() THEN
    why := pg_catalog.format('Approval %s is for a different plan. Make the plan again and request approval for it.', r.id);
    RETURN;
  ELSIF EXISTS (SELECT 1 FROM unstuck.approval_use u WHERE u.request = r.id) THEN
    why := pg_catalog.format('Approval %s has already been used. Make a new plan.', r.id);
    RETURN;
  END IF;
  SELECT v.* INTO d FROM unstuck.approval_decision v WHERE v.request = r.id;
  IF d.request IS NOT NULL THEN
    IF d.verdict <> 'approved' THEN
      why := pg_catalog.format('Request %s was %s by %s. Make a new plan.', r.id, d.verdict, d.operator);
      RETURN;
    ELSIF moment > unstuck.approval_valid_until(r, d) THEN
      why := pg_catalog.format('%s''s approval was valid until %s and has expired. Request approval again.', d.operator, unstuck.shown_time(unstuck.approval_valid_until(r, d)));
      RETURN;
    END IF;
  ELSIF p_action <> 'adopt' OR unstuck.correction(o) IS NOT NULL OR unstuck.statement(o) IS NOT NULL OR coalesce(pg_catalog.btrim(o ->> 'incident'), '') = ''
      OR unstuck.any_disputed(t.scope, t.key) IS NOT NULL THEN
    why := pg_catalog.format('Request %s has not been decided yet. Wait for an approver.', r.id);
    RETURN;
  ELSIF moment > r.expires_at THEN
    why := pg_catalog.format('Request %s has expired. Request approval again.', r.id);
    RETURN;
  ELSIF moment < r.at + interval '1 second' * l.break_glass_after_s THEN
    why := pg_catalog.format('An approver has %s s to respond. Break-glass becomes available at %s.', l.break_glass_after_s,
      unstuck.shown_time(r.at + interval '1 second' * l.break_glass_after_s));
    RETURN;
  ELSE
    glass := true;
  END IF;
  SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
  SELECT v.* INTO a FROM unstuck.evidence v WHERE v.id = r.evidence_id;
  IF unstuck.disputed(a.id) OR unstuck.disputed(d.evidence_id) THEN
    why := pg_catalog.format('Approval %s is based on a lookup that is now disputed. Make a new plan and request approval again.', r.id);
  ELSIF d.evidence_id IS NOT NULL AND e.id < d.evidence_id THEN
    why := pg_catalog.format('Lookup %s is older than %s''s lookup %s, on which the approval is based. Look the payment up again, then run the action.', e.id, d.operator, d.evidence_id);
  ELSIF unstuck.agrees(e, a) THEN
    approval := r.id;
    outcome := NULL;
  ELSE
    outcome := 'conflict';
    why := pg_catalog.format('This lookup''s result differs from that of the approved lookup %s. Make a new plan.', r.evidence_id);
  END IF;
END
$body$;

-- Finishes a payment. `succeeded` and `failed` follow the provider's final result. `reversed` and
-- `not charged` mark the payment as failed and need approval.
CREATE OR REPLACE FUNCTION unstuck.step_resume(o jsonb, p_action text, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  wanted   text := CASE p_action WHEN 'adopt' THEN 'succeeded' WHEN 'fail' THEN 'failed' WHEN 'reverse' THEN 'reversed' WHEN 'not_charged' THEN 'not charged' END;
  stored   unstuck.target := unstuck.target_of(o ->> 'scope', o ->> 'key', o -> 'expect' ->> 'payment_id');
  t        unstuck.target := unstuck.completed(o, stored);
  tied     unstuck.target := t;
  stated   jsonb := unstuck.statement(o);
  e        unstuck.evidence;
  ref      text;
  approval bigint;
  glass    boolean := false;
  said     text;
  words    text;
  writing  text;
  moment   timestamptz;
BEGIN
  payment := t.payment_id;
  data := pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object('attempt', t.attempt, 'expect', o -> 'expect'));
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_record(o, t) c;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_payment(o, t, wanted) c;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_correction(o, t, p_action) c;
  END IF;
  -- A row with only a date counts as changed at that day's end. The order of a paid one waits from its charge
  -- instead, which only the client checks.
  IF outcome IS NULL AND t.worker_life_s > 0 AND pg_catalog.clock_timestamp() <= t.workers_gone_at AND NOT unstuck.is_failed_on_statement(t)
    AND (unstuck.correction(o) = 'waiting_order' AND t.is_dated_by_day) IS NOT TRUE THEN
    outcome := 'refused';
    why := pg_catalog.format('A worker may still be running until %s, and could overwrite this change. Wait until then, and look the payment up again.',
      unstuck.shown_time(t.workers_gone_at));
  END IF;
  IF outcome IS NULL AND wanted = 'failed' AND coalesce(pg_catalog.btrim(o ->> 'failure_reason'), '') = '' THEN
    outcome := 'refused';
    why := 'The provider''s reason for the failure is missing. Look the payment up again.';
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_statement(o, t, p_action) c;
  END IF;
  IF outcome IS NULL AND wanted <> 'not charged' THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_evidence(o) c;
  ELSIF outcome IS NULL AND stated IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_absence(t, o || '{"action": "not_charged"}') c;
  END IF;
  e := unstuck.lookup_of(o);
  -- A stated charge is checked as if the rows stored its id.
  tied.stored_ref := coalesce(t.stored_ref, stated ->> 'charge');
  IF outcome IS NULL AND e.provider IS DISTINCT FROM t.provider AND (stated IS NULL OR t.provider IS NOT NULL) THEN
    outcome := 'refused';
    why := pg_catalog.format('The lookup was made at %s, but the payment''s provider is %s. Look it up there.', e.provider, t.provider);
  END IF;
  -- A request may wait for the pairs of its plan, but the write may not.
  IF outcome IS NULL AND stated IS NOT NULL AND wanted <> 'succeeded' THEN
    why := unstuck.pool_obstacle(o, t, e);
    outcome := CASE WHEN why IS NOT NULL THEN 'refused' END;
  END IF;
  IF outcome IS NULL AND wanted IN ('succeeded', 'failed') THEN
    SELECT c.ref, c.outcome, c.why INTO ref, outcome, why FROM unstuck.check_charges(tied,
      unstuck.counted_charges(o, CASE wanted WHEN 'succeeded' THEN unstuck.without_other_parts(t, e.observed) ELSE e.observed END), wanted, o) c;
  ELSIF outcome IS NULL AND wanted = 'reversed' THEN
    SELECT c.ref, c.outcome, c.why INTO ref, outcome, why FROM unstuck.check_reversed(t, unstuck.counted_charges(o, e.observed), o) c;
  ELSIF outcome IS NULL AND stated IS NULL THEN
    why := unstuck.not_charged_obstacle(o, t);
    outcome := CASE WHEN why IS NOT NULL THEN 'refused' END;
  END IF;
  IF outcome IS NULL THEN
    SELECT pg_catalog.min(unstuck.objection(t, x.id, wanted, o -> 'holders' -> x.id)) INTO why
      FROM pg_catalog.unnest(coalesce(
        (SELECT unstuck.refs(h.one) FROM pg_catalog.jsonb_array_elements(e.observed) AS h(one) WHERE h.one ->> 'ref' = ref LIMIT 1), ARRAY[ref])) AS x(id);
    outcome := CASE WHEN why IS NOT NULL THEN 'refused' END;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.order_write, c.outcome, c.why INTO writing, outcome, why FROM unstuck.check_order(o, t, p_action) c;
  END IF;
  IF outcome IS NULL THEN
    -- No approval limit applies to an amount that is known only from the charge, so it counts as
    -- large.
    SELECT c.approval, c.glass, c.outcome, c.why INTO approval, glass, outcome, why FROM unstuck.check_approval(o, p_action, stored) c;
  END IF;
  IF outcome IS NOT NULL THEN
    RETURN;
  END IF;
  moment := pg_catalog.clock_timestamp();
  IF approval IS NOT NULL THEN
    INSERT INTO unstuck.approval_use (request, at, break_glass, intent_id) VALUES (approval, moment, glass, unstuck.number(o ->> 'intent'));
  END IF;
  IF stated IS NOT NULL THEN
    said := pg_catalog.format('stated by %s, not proven: %s', o ->> 'operator',
      CASE wanted WHEN 'succeeded' THEN 'charge ' || ref || ' belongs to this payment' ELSE 'the provider made no charge' END)
      || coalesce(', ignoring ' || (stated ->> 'no_charge_ignoring'), '');
  END IF;
  words := CASE
    WHEN wanted = 'failed' THEN o ->> 'failure_reason'
    WHEN said IS NOT NULL THEN said
    WHEN wanted = 'succeeded' THEN 'adopted charge ' || ref || ' on lookup ' || e.id::text
    WHEN wanted = 'reversed' THEN 'reversed: charge ' || ref || ' was given back' || coalesce(', payment ' || unstuck.service_paid_by(t) || ' paid the order', '')
    ELSE 'not charged: lookups ' || (o ->> 'proof_id') || ' and ' || e.id::text || ' found no charge'
  END;
  -- The service may know the charge by another of its ids, which is the one that its webhooks look
  -- for.
  SELECT f.why, f.payment INTO why, payment FROM unstuck.finish(o, t, p_action, coalesce(t.provider_ref, t.stored_ref, ref), words, approval, moment, writing) f;
  outcome := 'done';
  why := nullif(pg_catalog.concat_ws('; ', said, 'correction: ' || pg_catalog.replace(unstuck.correction(o), '_', ' '), why), '');
  IF glass THEN
    why := pg_catalog.concat_ws('; ', pg_catalog.format('BREAK GLASS, incident %s: no approver had decided request %s', pg_catalog.btrim(o ->> 'incident'), approval), why);
  END IF;
  data := data || pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object('approval', approval, 'break_glass', CASE WHEN glass THEN o ->> 'incident' END,
    'proof', CASE WHEN wanted = 'not charged' AND stated IS NULL THEN pg_catalog.jsonb_build_array(o -> 'proof_id', o -> 'evidence_id') END));
END
$body$;

-- Lets the service retry a payment. Its retry_command or its recoverer may then charge with
-- the same provider key. No lease is taken.
CREATE OR REPLACE FUNCTION unstuck.step_hand_back(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  t        unstuck.target := unstuck.completed(o, unstuck.target_of(o ->> 'scope', o ->> 'key', o -> 'expect' ->> 'payment_id'));
  e        unstuck.evidence;
  l        unstuck.limits;
  approval bigint;
  moment   timestamptz := pg_catalog.clock_timestamp();
  until    timestamptz;
  given    bigint;
  waits    bigint;
BEGIN
  payment := t.payment_id;
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_record(o, t) c;
  IF outcome IS NULL AND t.locked_until > moment THEN
    outcome := 'refused';
    why := 'Your hold on this record would block the recoverer. Release it, look the payment up again, and repeat the request.';
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_payment(o, t, 'charged') c;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_absence(t, o || '{"action": "hand_back"}') c;
  END IF;
  IF outcome IS NULL THEN
    SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
    SELECT v.* INTO l FROM unstuck.limits v;
    until := least(moment + interval '1 second' * l.resume_life_s,
      unstuck.key_end(t, least(l.max_key_retention_s, unstuck.number(o ->> 'key_retention_s')))
        - interval '1 second' * unstuck.key_margin(o));
    waits := unstuck.given_back(t);
    outcome := 'refused';
    why := coalesce(unstuck.service_other_objection(t, NULL, 'succeeded'), CASE WHEN o ? 'command' THEN unstuck.retry_obstacle(o, t) END,
      unstuck.total_obstacle(t));
    IF e.provider IS DISTINCT FROM t.provider THEN
      why := pg_catalog.format('The lookup was made at %s, but the payment''s provider is %s. Look it up there.', e.provider, t.provider);
    ELSIF t.record_state = 'done' THEN
      why := 'The record is already done, so a retry would only replay its stored response. Escalate it.';
    ELSIF coalesce(t.provider_key, '') = '' THEN
      why := 'The record stores no provider key, so the provider could not recognise a retry as the same charge. Escalate it.';
    ELSIF why IS NOT NULL THEN
      NULL;
    ELSIF coalesce(unstuck.number(o ->> 'key_retention_s'), 0) < 1 THEN
      why := 'It is not known how long the provider remembers the key. Escalate it.';
    ELSIF until <= moment THEN
      why := 'The provider may forget the key at any moment, so a retry could charge twice. Wait, then mark the payment as not charged.';
    ELSIF waits IS NOT NULL THEN
      why := pg_catalog.format('The record is already waiting for the service (request %s). Wait for the recoverer, or withdraw the request.', waits);
    ELSE
      outcome := NULL;
    END IF;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.approval, c.outcome, c.why INTO approval, outcome, why FROM unstuck.check_approval(o, 'hand_back', t) c;
  END IF;
  IF outcome IS NULL THEN
    INSERT INTO unstuck.approval_use (request, at, break_glass, intent_id) VALUES (approval, moment, false, unstuck.number(o ->> 'intent'));
    given := unstuck.give_back(o, t, approval, moment, until);
    outcome := 'done';
    why := pg_catalog.format('request %s, which the service can claim until %s', given, unstuck.shown_time(until));
    data := pg_catalog.jsonb_build_object('resume_id', given, 'not_after', until, 'approval', approval,
      'proof', pg_catalog.jsonb_build_array(o -> 'proof_id', o -> 'evidence_id'));
  END IF;
END
$body$;

-- Requests approval and stores the complete plan. The plan's hash is recomputed here, and the plan
-- must match the call.
CREATE OR REPLACE FUNCTION unstuck.step_ask(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  word   text := unstuck.action_word(o ->> 'for_action');
  plan   jsonb := o -> 'plan';
  parts  jsonb := o -> 'plan' -> 'hashed';
  t      unstuck.target := unstuck.completed(o, unstuck.target_of(o ->> 'scope', o ->> 'key', o -> 'expect' ->> 'payment_id'));
  e      unstuck.evidence;
  l      unstuck.limits;
  waits  bigint;
  given  bigint;
  moment timestamptz := pg_catalog.clock_timestamp();
  until  timestamptz;
BEGIN
  payment := t.payment_id;
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_record(o, t) c;
  IF outcome IS NULL THEN
    outcome := 'refused';
    IF word NOT IN ('adopt', 'fail', 'hand_back', 'reverse', 'not_charged') THEN
      why := pg_catalog.format('Approval cannot be requested for the action %s.', coalesce(o ->> 'for_action', '(none)'));
    ELSIF coalesce(pg_catalog.jsonb_typeof(plan), '') <> 'object' OR unstuck.plan_hash(parts) IS DISTINCT FROM o ->> 'plan_hash'
        OR plan ->> 'hash' IS DISTINCT FROM o ->> 'plan_hash' THEN
      why := 'The plan does not match its hash. Make a new plan.';
    ELSIF parts ->> 0 IS DISTINCT FROM o ->> 'scope' OR parts ->> 1 IS DISTINCT FROM o ->> 'key' OR parts ->> 2 IS DISTINCT FROM o ->> 'version'
        OR parts ->> 3 IS DISTINCT FROM coalesce(o ->> 'attempt', '?') OR parts ->> 4 IS DISTINCT FROM word OR parts ->> 5 IS DISTINCT FROM o ->> 'environment'
        OR parts ->> 6 IS DISTINCT FROM o ->> 'operator' OR plan -> 'expect' IS DISTINCT FROM o -> 'expect' OR plan ->> 'mapping' IS DISTINCT FROM o ->> 'mapping' THEN
      why := 'The plan does not match the requested action. Make a new plan.';
    ELSIF word = 'hand_back' AND t.locked_until > moment THEN
      why := 'Your hold on this record would block the recoverer. Release it, look the payment up again, and repeat the request.';
    ELSE
      outcome := NULL;
    END IF;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_payment(o, t, word) c;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_correction(o, t, word) c;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_look_up(o) c;
  END IF;
  IF outcome IS NULL THEN
    SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_statement(o, t, word) c;
  END IF;
  IF outcome IS NULL THEN
    e := unstuck.lookup_of(o);
    SELECT r.id INTO waits FROM unstuck.approval_request r
      WHERE r.scope = t.scope AND r.key = t.key AND r.plan_hash = o ->> 'plan_hash' AND r.expires_at > moment
        AND NOT EXISTS (SELECT 1 FROM unstuck.approval_decision d WHERE d.request = r.id)
        AND NOT EXISTS (SELECT 1 FROM unstuck.approval_use u WHERE u.request = r.id)
      ORDER BY r.id DESC LIMIT 1;
    IF NOT (CASE WHEN word = 'not_charged' AND unstuck.statement(o) IS NOT NULL THEN true
        WHEN word IN ('hand_back', 'not_charged') THEN unstuck.shows_no_charge(t, e, word) ELSE e.outcome = 'found' END) THEN
      outcome := 'refused';
      why := pg_catalog.format('Lookup %s (%s) does not support this plan. Look the payment up again and make a new plan.', e.id, e.outcome);
    ELSIF waits IS NOT NULL THEN
      outcome := 'refused';
      why := pg_catalog.format('The same plan is already waiting for approval (request %s). Wait, or withdraw that request.', waits);
    END IF;
  END IF;
  IF outcome IS NULL THEN
    SELECT v.* INTO l FROM unstuck.limits v;
    until := moment + interval '1 second' * greatest(1, least(l.approval_wait_s, coalesce(unstuck.number(o ->> 'wait_s'), l.approval_wait_s)));
    INSERT INTO unstuck.approval_request (at, action, scope, key, payment_id, order_id, amount, currency, version, attempt, plan_hash, plan, evidence_id,
        operator, session_role, reason, ticket, expires_at, intent_id)
      VALUES (moment, word, t.scope, t.key, t.payment_id, t.order_id, t.amount, t.currency, o ->> 'version', t.attempt, o ->> 'plan_hash', plan, e.id,
        o ->> 'operator', session_user, o ->> 'reason', nullif(o ->> 'ticket', ''), until, unstuck.number(o ->> 'intent'))
      RETURNING id INTO given;
    outcome := 'done';
    why := pg_catalog.format('request %s is waiting for approval until %s', given, unstuck.shown_time(until));
    data := pg_catalog.jsonb_build_object('request_id', given, 'expires_at', until);
  END IF;
END
$body$;

-- Stores the approver's decision. The approver must differ from the requester in both database user
-- and name, and must make their own lookup to approve.
CREATE OR REPLACE FUNCTION unstuck.step_decide(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  verdict text := o ->> 'verdict';
  t       unstuck.target;
  r       unstuck.approval_request;
  d       unstuck.approval_decision;
  e       unstuck.evidence;
  a       unstuck.evidence;
  other   bigint;
  moment  timestamptz := pg_catalog.clock_timestamp();
BEGIN
  SELECT v.* INTO r FROM unstuck.approval_request v
    WHERE v.id = unstuck.number(o ->> 'request') AND v.scope = o ->> 'scope' AND v.key = o ->> 'key';
  SELECT v.* INTO d FROM unstuck.approval_decision v WHERE v.request = r.id;
  SELECT v.* INTO a FROM unstuck.evidence v WHERE v.id = r.evidence_id;
  outcome := 'refused';
  IF verdict IS NULL OR verdict NOT IN ('approved', 'refused') THEN
    why := 'The decision must be approved or refused.';
  ELSIF r.id IS NULL THEN
    why := 'This approval request does not exist. Reload the list.';
  ELSIF r.plan_hash IS DISTINCT FROM o ->> 'plan_hash' THEN
    why := pg_catalog.format('Request %s is for a different plan (%s). Open the request again.', r.id, pg_catalog.left(r.plan_hash, 6));
  ELSIF r.session_role = session_user THEN
    why := pg_catalog.format('Request %s was made by the same database user (%s). The approver must be another person with their own database user.', r.id, r.session_role);
  ELSIF unstuck.as_seen(r.operator) = unstuck.as_seen(o ->> 'operator') THEN
    why := pg_catalog.format('%s made this request. Nobody may approve or refuse their own plan.', r.operator);
  ELSIF NOT pg_catalog.pg_has_role(session_user, 'unstuck_approver', 'MEMBER') THEN
    why := 'This database user is not an approver (role unstuck_approver). Ask somebody who is.';
  ELSIF d.request IS NOT NULL THEN
    outcome := 'conflict';
    why := pg_catalog.format('Request %s was already %s by %s.', r.id, d.verdict, d.operator);
  ELSIF EXISTS (SELECT 1 FROM unstuck.approval_use u WHERE u.request = r.id) THEN
    outcome := 'conflict';
    why := pg_catalog.format('Request %s was already carried out without approval (break-glass).', r.id);
  ELSIF moment > r.expires_at THEN
    why := pg_catalog.format('Request %s has expired. The requester can ask again.', r.id);
  ELSE
    outcome := NULL;
  END IF;
  IF outcome IS NULL AND verdict = 'approved' THEN
    t := unstuck.target_of(r.scope, r.key, r.payment_id);
    IF t.scope IS NULL OR (t.status <> 'processing' AND NOT unstuck.corrects_final(r.plan)) OR t.version <> r.version OR t.attempt <> r.attempt THEN
      outcome := 'conflict';
      why := 'The record or its payment changed after the plan was made. The requester must make a new plan.';
    ELSIF t.locked_until > moment AND t.locked_by IS DISTINCT FROM 'operator:' || r.operator THEN
      outcome := 'refused';
      why := pg_catalog.format('%s holds the lease and may be working on this payment. Wait, then open the request again.', coalesce(t.locked_by, 'Somebody'));
    ELSE
      SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_look_up(o) c;
    END IF;
  END IF;
  IF outcome IS NULL AND verdict = 'approved' THEN
    SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
    SELECT n.id INTO other FROM unstuck.evidence n
      WHERE n.scope = r.scope AND n.key = r.key AND n.id > a.id AND n.outcome <> 'unreachable' AND NOT unstuck.agrees(n, a)
        AND NOT (r.action = 'adopt' AND unstuck.disputed(n.id))
        -- A statement is compared with all of the record's lookups when it is written.
        AND unstuck.statement(r.plan) IS NULL
      ORDER BY n.id DESC LIMIT 1;
    IF NOT unstuck.agrees(e, a) OR unstuck.checked_statement(e) -> 'statement' IS DISTINCT FROM unstuck.statement(r.plan) THEN
      outcome := 'conflict';
      why := pg_catalog.format('Your lookup (%s) and the requester''s (%s) have different results. Refuse the request, or look the payment up again.', e.id, a.id);
    ELSIF other IS NOT NULL THEN
      outcome := 'conflict';
      why := pg_catalog.format('Lookup %s has a different result from the requester''s (%s). Refuse the request, or look the payment up again.', other, a.id);
    END IF;
  END IF;
  IF outcome IS NULL THEN
    INSERT INTO unstuck.approval_decision (request, at, verdict, operator, session_role, evidence_id, reason, intent_id)
      VALUES (r.id, moment, verdict, o ->> 'operator', session_user, CASE verdict WHEN 'approved' THEN e.id END, nullif(pg_catalog.btrim(o ->> 'reason'), ''),
        unstuck.number(o ->> 'intent'));
    outcome := 'done';
    why := pg_catalog.format('request %s by %s was %s', r.id, r.operator, verdict);
    data := pg_catalog.jsonb_build_object('request_id', r.id, 'verdict', verdict, 'asker', r.operator);
  END IF;
END
$body$;

-- Withdraws an undecided approval request or an unclaimed retry request. Only the requester may
-- withdraw the former. Anybody may withdraw the latter, because that only prevents a change.
CREATE OR REPLACE FUNCTION unstuck.step_withdraw(o jsonb, OUT outcome text, OUT why text, OUT payment text, OUT data jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  r      unstuck.approval_request;
  d      unstuck.approval_decision;
  moment timestamptz := pg_catalog.clock_timestamp();
BEGIN
  IF o ->> 'request' IS NULL THEN
    SELECT b.outcome, b.why, b.data INTO outcome, why, data FROM unstuck.take_back(o) b;
    RETURN;
  END IF;
  SELECT x.* INTO r FROM unstuck.approval_request x
    WHERE x.id = unstuck.number(o ->> 'request') AND x.scope = o ->> 'scope' AND x.key = o ->> 'key' AND x.plan_hash = o ->> 'plan_hash';
  SELECT x.* INTO d FROM unstuck.approval_decision x WHERE x.request = r.id;
  IF r.id IS NULL THEN
    outcome := 'refused';
    why := 'This approval request does not exist. Reload the list.';
  ELSIF r.session_role <> session_user OR r.operator IS DISTINCT FROM o ->> 'operator' THEN
    outcome := 'refused';
    why := pg_catalog.format('Only %s may withdraw request %s. An approver can refuse it instead.', r.operator, r.id);
  ELSIF d.request IS NOT NULL THEN
    outcome := 'conflict';
    why := pg_catalog.format('Request %s was already %s by %s.', r.id, d.verdict, d.operator);
  ELSIF EXISTS (SELECT 1 FROM unstuck.approval_use u WHERE u.request = r.id) THEN
    outcome := 'conflict';
    why := pg_catalog.format('Request %s was already carried out without approval (break-glass).', r.id);
  ELSIF moment > r.expires_at THEN
    outcome := 'refused';
    why := pg_catalog.format('Request %s expired without a decision, so there is nothing to withdraw.', r.id);
  ELSE
    INSERT INTO unstuck.approval_decision (request, at, verdict, operator, session_role, evidence_id, reason, intent_id)
      VALUES (r.id, moment, 'withdrawn', o ->> 'operator', session_user, NULL, nullif(pg_catalog.btrim(o ->> 'reason'), ''), unstuck.number(o ->> 'intent'));
    outcome := 'done';
    data := pg_catalog.jsonb_build_object('request_id', r.id, 'verdict', 'withdrawn');
  END IF;
END
$body$;

-- The functions that the console calls. Each takes one jsonb argument, `o`, which is `GuardedCallArguments` as JSON, and
-- returns one row. `act` in evidence.sql locks the rows and logs the outcome. For a resume it calls `step_resume`, which repeats the
-- checks, and that calls `finish` in decisions.sql, which calls `write` in writing.sql.
CREATE OR REPLACE FUNCTION unstuck.do_adopt(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'adopt') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_fail(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'fail') r
$body$;

-- Marks a payment as reversed, because its charge was refunded. The payment becomes failed and keeps
-- its provider id.
CREATE OR REPLACE FUNCTION unstuck.do_reverse(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'reverse') r
$body$;

-- Marks a payment as not charged: nothing was charged, and `not_charged_obstacle` has no objection. The
-- payment becomes failed, and the proof is stored.
CREATE OR REPLACE FUNCTION unstuck.do_not_charged(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'not_charged') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_hand_back(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'hand_back') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_ask(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'ask') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_withdraw(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, 'withdraw') r
$body$;

CREATE OR REPLACE FUNCTION unstuck.do_decide(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT r.outcome, r.why, r.log_id, r.version, r.read_back FROM unstuck.act(o, CASE o ->> 'verdict' WHEN 'approved' THEN 'approve' ELSE 'refuse' END) r
$body$;
