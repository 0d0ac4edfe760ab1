-- The checks of the two steps that end an operation without a charge: marking it as not charged, and letting the service retry.

CREATE INDEX IF NOT EXISTS ix_action_log_charged_unsent ON unstuck.action_log (evidence_id) WHERE data ? 'charged_unsent';

-- Whether a charge carries the operation's provider key or payment id, or is stored by it.
CREATE OR REPLACE FUNCTION unstuck.is_own_charge(t unstuck.target, p_charge jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT (p_charge ->> 'provider_key' = t.provider_key OR p_charge ->> 'reference' = t.payment_id OR t.stored_ref = ANY (unstuck.refs(p_charge))) IS TRUE
$body$;

-- Whether an open record has one of these charges although its recovery point is `not_sent`. That disproves fenced_send for all records.
CREATE OR REPLACE FUNCTION unstuck.is_charged_unsent(p_scope text, p_key text, p_observed jsonb) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  stored jsonb := unstuck.service_read_back(p_scope, p_key, NULL);
  charge jsonb;
BEGIN
  IF (stored ->> 'recovery_point' = 'created' AND stored ->> 'record_status' = 'processing') IS NOT TRUE THEN
    RETURN false;
  END IF;
  FOR charge IN SELECT pg_catalog.jsonb_array_elements(p_observed) LOOP
    IF unstuck.is_own_charge(unstuck.service_target(p_scope, p_key, charge ->> 'reference'), charge) THEN
      RETURN true;
    END IF;
  END LOOP;
  RETURN false;
END
$body$;

-- Whether a lookup shows no charge that counts against p_action. The failed attempts of the order's other payments never count.
-- For `not_charged`, neither do their other declines, nor the charges of paid ones that cover the order.
CREATE OR REPLACE FUNCTION unstuck.shows_no_charge(t unstuck.target, e unstuck.evidence, p_action text) RETURNS boolean
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  facts jsonb;
BEGIN
  IF e.outcome IS DISTINCT FROM 'found' OR coalesce(e.why, '') <> '' OR unstuck.is_from_reports(e.id) THEN
    RETURN e.outcome IS NOT DISTINCT FROM 'not_found';
  END IF;
  facts := unstuck.service_uncharged(t);
  RETURN (
    SELECT pg_catalog.bool_and(NOT unstuck.is_own_charge(t, h.charge) AND (
      (h.charge ->> 'found_by' = 'amount_and_time' AND h.charge ->> 'class' = 'failed') IS TRUE
      OR EXISTS (
        SELECT 1 FROM pg_catalog.jsonb_to_recordset(facts -> 'others') AS other (id text, ref text, is_paid boolean)
        WHERE (other.ref = ANY (unstuck.refs(h.charge)) OR other.id = h.charge ->> 'reference') AND CASE
          WHEN h.charge ->> 'class' = 'failed' THEN true
          WHEN p_action = 'not_charged' THEN (h.charge ->> 'class' = 'open' AND h.charge ->> 'declined_because' IS NOT NULL)
            OR (other.is_paid AND (facts ->> 'is_covered')::boolean AND coalesce((h.charge ->> 'refunded')::bigint, 0) = 0
              AND h.charge ->> 'class' NOT IN ('reversed', 'charged_back'))
        END)))
    FROM pg_catalog.jsonb_array_elements(e.observed) AS h(charge)
  ) IS TRUE;
END
$body$;

-- The time after which a lookup shows the charge of any attempt, if the rows allow none after p_sent. A run of retry_command is an
-- attempt too, even if it left no trace in the rows.
CREATE OR REPLACE FUNCTION unstuck.settled_at(o jsonb, t unstuck.target, p_sent timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT greatest(p_sent, (
    SELECT pg_catalog.max(d.state_at) FROM unstuck.decision d
    WHERE d.scope = t.scope AND d.key = t.key AND d.action = 'hand_back' AND d.worker = 'your command'
  )) + interval '1 second' * greatest(l.settle_s, coalesce(unstuck.number(o ->> 'settle_s'), 0))
  FROM unstuck.limits l
$body$;

-- Checks the proof that nothing was charged. It takes two lookups that could not have missed a
-- charge, far enough apart by the database's clock, and both made after the last possible attempt
-- has settled. No lookup may ever have found a charge that counts against the `action` of the call.
CREATE OR REPLACE FUNCTION unstuck.check_absence(t unstuck.target, o jsonb, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  l       unstuck.limits;
  e       unstuck.evidence;
  f       unstuck.evidence;
  settled timestamptz;
  sent    timestamptz;
  other   bigint;
BEGIN
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_look_up(o) c;
  IF outcome IS NOT NULL THEN
    RETURN;
  END IF;
  SELECT v.* INTO l FROM unstuck.limits v;
  SELECT v.* INTO e FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'evidence_id');
  SELECT v.* INTO f FROM unstuck.evidence v WHERE v.id = unstuck.number(o ->> 'proof_id');
  SELECT n.id INTO other FROM unstuck.evidence n WHERE n.scope = e.scope AND n.key = e.key AND n.outcome = 'found'
    AND NOT unstuck.shows_no_charge(t, n, o ->> 'action') ORDER BY n.id DESC LIMIT 1;
  -- Without a lease or an attempt, only the team can say how late a charge may be sent, and only
  -- the provider key makes a late charge harmless.
  sent := coalesce(t.last_attempt, CASE WHEN t.provider_key <> '' THEN t.first_use + interval '1 second' * l.last_send_after_s END);
  settled := unstuck.settled_at(o, t, sent);
  outcome := 'refused';
  IF sent IS NULL THEN
    why := 'It is not known how late the service may still send this charge. Set last_send_after in [policy], and run unstuck install --apply.';
  ELSIF t.stored_ref IS NOT NULL THEN
    why := pg_catalog.format('The record stores charge %s, so a lookup that finds nothing does not prove that nothing was charged. Escalate it.', t.stored_ref);
  ELSIF NOT unstuck.shows_no_charge(t, e, o ->> 'action') OR NOT e.definitive THEN
    why := pg_catalog.format('Lookup %s (%s) does not prove that nothing was charged. Look the payment up again.', e.id, e.outcome);
  ELSIF f.id IS NULL OR f.id = e.id THEN
    why := 'One lookup that finds nothing is not proof. A second lookup must confirm it, so look the payment up again.';
  ELSIF (f.scope, f.key, f.provider) <> (e.scope, e.key, e.provider) OR NOT f.definitive OR NOT unstuck.shows_no_charge(t, f, o ->> 'action') THEN
    why := pg_catalog.format('Lookups %s and %s do not agree. Look the payment up again.', f.id, e.id);
  ELSIF other IS NOT NULL THEN
    why := pg_catalog.format('Lookup %s found a charge for this record. Escalate it.', other);
  ELSIF unstuck.any_disputed(t.scope, t.key) IS NOT NULL THEN
    why := pg_catalog.format('Lookup %s is disputed, so it cannot be proven that nothing was charged. Escalate it.', unstuck.any_disputed(t.scope, t.key));
  ELSIF least(e.started_at, e.at) <= settled OR least(f.started_at, f.at) <= settled THEN
    why := pg_catalog.format('A charge may have been sent so late that it can still appear until %s. Look the payment up again after that.',
      unstuck.shown_time(settled));
  ELSIF e.at - f.at < interval '1 second' * l.absence_gap_s THEN
    why := pg_catalog.format('Lookups %s and %s are less than %s s apart. Look the payment up again later.', f.id, e.id, l.absence_gap_s);
  ELSIF e.at - f.at > interval '1 second' * l.absence_gap_max_s THEN
    why := pg_catalog.format('Lookups %s and %s are more than %s s apart. Make two new lookups.', f.id, e.id, l.absence_gap_max_s);
  ELSE
    outcome := NULL;
  END IF;
END
$body$;

-- Returns when the provider may forget the key. The caller can only make this earlier for a retry,
-- and later for marking a payment as not charged.
CREATE OR REPLACE FUNCTION unstuck.key_end(t unstuck.target, p_retention bigint) RETURNS timestamptz
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT t.first_use + interval '1 second' * p_retention
$body$;

-- Returns the seconds before the end of the key in which nothing may be sent. The caller can only raise the limit. If that would
-- leave no time at a provider that remembers keys for an hour or less, a quarter of its retention takes its place.
CREATE OR REPLACE FUNCTION unstuck.key_margin(o jsonb) RETURNS bigint
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  kept   bigint := unstuck.number(o ->> 'key_retention_s');
  lowest bigint := (SELECT l.key_margin_s FROM unstuck.limits l);
BEGIN
  RETURN greatest(CASE WHEN kept <= 3600 AND kept <= lowest AND lowest <= 3600 THEN kept / 4 ELSE lowest END, unstuck.number(o ->> 'key_margin_s'));
END
$body$;

-- Why an operation that is proven to have no charge cannot be marked as not charged yet, or NULL. It has to wait until the provider
-- has forgotten its key, unless it was never sent or other payments cover its order.
CREATE OR REPLACE FUNCTION unstuck.not_charged_obstacle(o jsonb, t unstuck.target) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  facts  jsonb;
  closed timestamptz;
BEGIN
  SELECT unstuck.key_end(t, greatest(l.max_key_retention_s, unstuck.number(o ->> 'key_retention_s')))
      + interval '1 second' * greatest(l.settle_s, coalesce(unstuck.number(o ->> 'settle_s'), 0))
    INTO closed FROM unstuck.limits l;
  IF pg_catalog.clock_timestamp() > closed THEN
    RETURN NULL;
  ELSIF unstuck.given_back(t) IS NOT NULL THEN
    RETURN pg_catalog.format('The service may be retrying this order (request %s). Wait for its result.', unstuck.given_back(t));
  END IF;
  facts := unstuck.service_uncharged(t);
  IF (facts ->> 'is_covered')::boolean THEN
    RETURN NULL;
  ELSIF (facts ->> 'is_fenced')::boolean AND t.payment_status IS DISTINCT FROM 'unknown'
      AND unstuck.service_read_back(t.scope, t.key, t.payment_id) ->> 'recovery_point' = 'created'
      AND NOT EXISTS (
        SELECT 1 FROM unstuck.action_log l
        WHERE l.action = 'lookup' AND l.result = 'found' AND l.data ? 'charged_unsent' AND NOT unstuck.disputed(l.evidence_id)) THEN
    RETURN NULL;
  END IF;
  RETURN pg_catalog.format('The provider may remember the key until %s, so a charge is still possible. Let the service retry, or wait.',
    pg_catalog.to_char(closed AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI "UTC"'));
END
$body$;

-- Why a retry would not leave the order with its total, or NULL. The service retries with the amount that it stored.
CREATE OR REPLACE FUNCTION unstuck.total_obstacle(t unstuck.target) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT pg_catalog.format('Order %s has a total of %s %s (minor units), but a retry would pay it with %s. Escalate it.',
    t.order_id, x.parts ->> 'total', t.currency, x.parts ->> 'paid')
  FROM unstuck.service_parts(t) AS x(parts)
  WHERE (x.parts ->> 'paid')::numeric <> (x.parts ->> 'total')::numeric
$body$;

-- Why the order forbids running retry_command, or NULL. It has to wait for this payment alone, and be as the plan saw it.
CREATE OR REPLACE FUNCTION unstuck.retry_obstacle(o jsonb, t unstuck.target) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  facts    jsonb := unstuck.service_uncharged(t);
  ordered  jsonb := unstuck.service_standing(t);
  standing text := ordered ->> 'order_standing';
  settling interval := (SELECT interval '1 second' * greatest(l.settle_s, unstuck.number(o ->> 'settle_s')) FROM unstuck.limits l);
BEGIN
  RETURN CASE
    WHEN t.has_orders AND t.paid_once AND t.order_id IS NULL
      THEN 'Neither the record nor the plan names the order, so another payment of it cannot be ruled out.'
    WHEN standing IN ('cancelled', 'expired', 'missing')
        OR (t.paid_once AND (standing <> 'unpaid' OR (ordered ->> 'order_status' IS NOT NULL AND NOT (ordered ->> 'order_is_waiting')::boolean)))
      THEN pg_catalog.format('Order %s is %s, so its customer is not charged.', t.order_id, coalesce(ordered ->> 'order_status', standing))
    WHEN t.paid_once AND facts ->> 'open_payment' IS NOT NULL
      THEN pg_catalog.format('Payment %s of order %s is open and may be charged.', facts ->> 'open_payment', t.order_id)
    WHEN facts ->> 'version' IS DISTINCT FROM o -> 'expect' ->> 'order_version'
      THEN pg_catalog.format('Order %s or one of its payments changed after the plan was made. Make a new plan.', t.order_id)
    WHEN t.paid_once AND (facts ->> 'others_changed_at')::timestamptz + settling > pg_catalog.clock_timestamp()
      THEN pg_catalog.format('Another attempt to pay order %s has only just ended, and its charge may still appear. Plan again later.', t.order_id)
  END;
END
$body$;
