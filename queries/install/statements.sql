-- A statement is what a person says about a payment where no lookup can prove it: that a charge is its own, or that there is none.
-- The lookup keeps it in its steps, with the stated charge. The plan names it, so the approval covers it. The values are those of
-- `Statement` and `CheckedStatement` in crates/payments/src/evidence/statement.rs.

CREATE INDEX IF NOT EXISTS ix_approval_request_stated ON unstuck.approval_request ((plan -> 'expect' ->> 'provider_ref'))
  WHERE plan -> 'expect' ? 'statement';

-- The statement that a call or a stored plan names, or NULL.
CREATE OR REPLACE FUNCTION unstuck.statement(o jsonb) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN o -> 'expect' -> 'statement';
END
$body$;

-- The statement that a lookup carries, with what was read to check it, or NULL.
CREATE OR REPLACE FUNCTION unstuck.checked_statement(e unstuck.evidence) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN pg_catalog.jsonb_path_query_first(e.steps, '$[*].statement');
END
$body$;

-- Whether a lookup carries a statement against which it has found nothing, and none of its requests has failed.
CREATE OR REPLACE FUNCTION unstuck.supports_statement(e unstuck.evidence) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (NOT unstuck.checked_statement(e) ?| ARRAY['failure', 'objection']
    AND (e.outcome <> 'unreachable' OR e.steps @> '[{"asked": "nothing to ask"}]')) IS TRUE;
END
$body$;

-- The lookup that a call names. If the call states a charge, and so needs an approver, that charge is among those of the lookup.
CREATE OR REPLACE FUNCTION unstuck.lookup_of(o jsonb) RETURNS unstuck.evidence
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  e      unstuck.evidence;
  charge jsonb;
BEGIN
  SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
  IF unstuck.statement(o) ->> 'charge' IS NULL OR NOT unstuck.supports_statement(e) THEN
    RETURN e;
  END IF;
  charge := unstuck.checked_statement(e) -> 'charge';
  SELECT coalesce(pg_catalog.jsonb_agg(h.one), '[]'::jsonb) || pg_catalog.jsonb_build_array(charge) INTO e.observed
    FROM pg_catalog.jsonb_array_elements(e.observed) AS h(one) WHERE NOT unstuck.refs(h.one) && unstuck.refs(charge);
  e.why := CASE WHEN e.outcome = 'found' THEN e.why END;
  e.outcome := 'found';
  RETURN e;
END
$body$;

-- Whether an operation's rows are as a resume left them that rested on a stated `none`. get_record.sql applies the same conditions.
CREATE OR REPLACE FUNCTION unstuck.is_failed_on_statement(t unstuck.target) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN EXISTS (
    SELECT 1 FROM unstuck.action_log a
    WHERE a.scope = t.scope AND a.key = t.key AND a.entry = 'outcome' AND a.result = 'done' AND a.action IN ('fail', 'not_charged')
      AND a.data -> 'expect' ? 'statement' AND a.data ->> 'version' = t.version);
END
$body$;

-- Why a stated charge cannot be this operation's, or NULL. `e` is the lookup as it is stored.
CREATE OR REPLACE FUNCTION unstuck.stated_charge_obstacle(t unstuck.target, e unstuck.evidence, p_charge jsonb) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  ref   text := p_charge ->> 'ref';
  rival unstuck.approval_request;
BEGIN
  SELECT r.* INTO rival FROM unstuck.approval_request r
    LEFT JOIN unstuck.approval_decision d ON d.request = r.id
    WHERE r.plan -> 'expect' ? 'statement' AND r.plan -> 'expect' ->> 'provider_ref' = ANY (unstuck.refs(p_charge))
      AND (r.scope, r.key) <> (t.scope, t.key) AND (r.payment_id = t.payment_id) IS NOT TRUE
      AND (EXISTS (SELECT 1 FROM unstuck.approval_use u WHERE u.request = r.id) OR pg_catalog.clock_timestamp() <= CASE
        WHEN d.request IS NULL THEN r.expires_at
        WHEN d.verdict = 'approved' THEN unstuck.approval_valid_until(r, d)
      END)
    LIMIT 1;
  RETURN CASE
    WHEN rival.id IS NOT NULL
      THEN pg_catalog.format('Request %s states that charge %s belongs to %s %s, and a charge can pay for only one payment.', rival.id, ref, rival.scope, rival.key)
    WHEN t.stored_ref <> ALL (unstuck.refs(p_charge))
      THEN pg_catalog.format('The record stores charge %s, so %s cannot be stated for it.', t.stored_ref, ref)
    WHEN e.outcome = 'not_found' AND e.definitive
      THEN pg_catalog.format('Lookup %s shows that this payment has no charge, and a statement does not overrule that.', e.id)
    WHEN p_charge ->> 'provider_key' <> '' AND p_charge ->> 'provider_key' <> t.provider_key
      THEN pg_catalog.format('Charge %s was made with another provider key.', ref)
    -- A charge without a time may name its payment instead.
    WHEN coalesce(coalesce(p_charge ->> 'created_at', p_charge ->> 'paid_at')::timestamptz >= t.first_use - unstuck.time_margin(p_charge),
        p_charge ->> 'reference' = t.payment_id) IS NOT TRUE
      THEN pg_catalog.format('Charge %s is not known to have been made after this payment began.', ref)
  END;
END
$body$;

-- Why the rows or the stored lookups forbid to state that an operation has no charge, or NULL. `e` is the call's lookup.
CREATE OR REPLACE FUNCTION unstuck.stated_absence_obstacle(o jsonb, t unstuck.target, e unstuck.evidence) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  sent    timestamptz := unstuck.last_possible_send(t);
  settled timestamptz := unstuck.settled_at(o, t, sent);
  other   bigint;
BEGIN
  -- Only the newest reading of a charge counts, because a pending one may have failed since.
  SELECT pg_catalog.max(c.id) INTO other FROM (
    SELECT DISTINCT ON (h.one ->> 'ref') n.id, h.one FROM unstuck.evidence n, pg_catalog.jsonb_array_elements(n.observed) AS h(one)
    WHERE n.scope = t.scope AND n.key = t.key
    ORDER BY h.one ->> 'ref', n.id DESC
  ) c WHERE unstuck.is_own_charge(t, c.one) AND coalesce(c.one ->> 'class', '') NOT IN ('failed', 'open');
  RETURN CASE
    WHEN other IS NOT NULL
      THEN pg_catalog.format('Lookup %s found a charge for this record, and a statement does not overrule that.', other)
    WHEN unstuck.service_read_back(t.scope, t.key, t.payment_id) ->> 'recovery_point' = 'charged'
      THEN 'The record says that the payment was charged, and a statement does not overrule that.'
    WHEN unstuck.any_disputed(t.scope, t.key) IS NOT NULL
      THEN pg_catalog.format('Lookup %s is disputed. Escalate it.', unstuck.any_disputed(t.scope, t.key))
    WHEN e.steps @> '[{"order_search": {"state": "incomplete"}}]'
      THEN pg_catalog.format('Lookup %s is incomplete, so the provider may have a charge. Look the payment up again.', e.id)
    WHEN sent IS NULL
      THEN 'It is not known how late the service may still send this charge. Set last_send_after in [policy], and run unstuck install --apply.'
    WHEN least(e.started_at, e.at) <= settled
      THEN pg_catalog.format('A charge can still appear until %s. State it again after that.', unstuck.shown_time(settled))
    WHEN unstuck.given_back(t) IS NOT NULL
      THEN pg_catalog.format('The service may be retrying this order (request %s). Wait for its result.', unstuck.given_back(t))
  END;
END
$body$;

-- Checks the statement that a call names, if it names one. A stated charge then gets the checks of any other charge as well.
CREATE OR REPLACE FUNCTION unstuck.check_statement(o jsonb, t unstuck.target, p_action text, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  named jsonb := unstuck.statement(o);
  e     unstuck.evidence;
  s     jsonb;
BEGIN
  IF named IS NULL THEN
    RETURN;
  END IF;
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_look_up(o) c;
  IF outcome IS NOT NULL THEN
    RETURN;
  END IF;
  SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
  s := unstuck.checked_statement(e);
  IF s -> 'statement' IS DISTINCT FROM named OR NOT unstuck.supports_statement(e) THEN
    why := pg_catalog.format('Lookup %s does not support the statement. Make a new plan.', e.id);
  ELSIF p_action IN ('not_charged', 'fail') AND named ?| ARRAY['no_charge', 'no_charge_ignoring'] THEN
    why := unstuck.stated_absence_obstacle(o, t, e);
  ELSIF p_action = 'adopt' AND named ->> 'charge' = ANY (unstuck.refs(s -> 'charge')) AND s -> 'charge' ->> 'ref' = o -> 'expect' ->> 'provider_ref' THEN
    why := unstuck.stated_charge_obstacle(t, e, s -> 'charge');
  ELSE
    why := 'A statement can only mark a payment as paid with the stated charge, as failed or as not charged. Make a new plan.';
  END IF;
  outcome := CASE WHEN why IS NOT NULL THEN 'refused' END;
END
$body$;
