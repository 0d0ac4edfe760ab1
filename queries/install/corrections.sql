-- A correction is an `adopt` or a `reverse` that the ordinary checks refuse, because the shop may have acted on the state that it
-- changes. The plan names it, so the approval covers it. The values are those of `Correction` in
-- crates/payments/src/resume/correction.rs.

-- The correction that a call or a stored plan names, or NULL.
CREATE OR REPLACE FUNCTION unstuck.correction(o jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN o -> 'expect' ->> 'correction';
END
$body$;

-- Whether a call or a stored plan names a correction of a payment that is final.
CREATE OR REPLACE FUNCTION unstuck.corrects_final(o jsonb) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (unstuck.correction(o) IN ('failed_row', 'waiting_order')) IS TRUE;
END
$body$;

-- The charges of a lookup that count for a call. A correction leaves out those that were refunded in full, except the one that it
-- names. A charge with a pending refund always counts.
CREATE OR REPLACE FUNCTION unstuck.counted_charges(o jsonb, p_observed jsonb) RETURNS jsonb
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  IF unstuck.correction(o) IS NULL THEN
    RETURN coalesce(p_observed, '[]'::jsonb);
  END IF;
  RETURN (
    SELECT coalesce(pg_catalog.jsonb_agg(h.one), '[]'::jsonb)
    FROM pg_catalog.jsonb_array_elements(p_observed) AS h(one)
    WHERE (h.one ->> 'ref' <> o -> 'expect' ->> 'provider_ref' AND h.one ->> 'class' = 'reversed'
      AND coalesce((h.one ->> 'refunded')::bigint, (h.one ->> 'amount')::bigint) >= coalesce((h.one ->> 'captured')::bigint, (h.one ->> 'amount')::bigint)
      AND NOT h.one @> '{"refunds": [{"state": "pending"}]}') IS NOT TRUE
  );
END
$body$;

-- Checks the correction that a call names, if it names one: it is turned on, the rows are in the state that it corrects, and nothing
-- shows that this state is meant. The checks of the ordinary step are made as well.
CREATE OR REPLACE FUNCTION unstuck.check_correction(o jsonb, t unstuck.target, p_action text, OUT outcome text, OUT why text)
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  wanted       text := unstuck.correction(o);
  s            jsonb;
  charge       jsonb;
  acknowledged bigint;
BEGIN
  IF wanted IS NULL THEN
    RETURN;
  END IF;
  s := unstuck.service_standing(t);
  SELECT h.one INTO charge FROM pg_catalog.jsonb_array_elements((unstuck.lookup_of(o)).observed) AS h(one)
    WHERE h.one ->> 'ref' = o -> 'expect' ->> 'provider_ref'
    LIMIT 1;
  SELECT l.id INTO acknowledged FROM unstuck.action_log l, pg_catalog.unnest(unstuck.refs(charge)) AS x(ref)
    WHERE p_action = 'adopt' AND l.scope = 'finding' AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done'
      AND pg_catalog.strpos(l.key, ':' || x.ref || ':') > 0
    LIMIT 1;
  IF (CASE wanted
      WHEN 'failed_row' THEN p_action = 'adopt' AND t.payment_status = 'failed'
      WHEN 'waiting_order' THEN p_action = 'adopt' AND t.payment_status = 'succeeded' AND t.status = 'done' AND (s ->> 'order_must_be_paid')::boolean
      WHEN 'refunded_row' THEN p_action = 'reverse'
      WHEN 'refunded_double' THEN p_action = 'adopt'
    END) IS NOT TRUE THEN
    why := 'The payment is not in the state that this correction is for. Make a new plan.';
  ELSIF unstuck.corrects_final(o) AND (s ->> 'order_standing' IN ('cancelled', 'expired', 'missing', 'unclear')
      OR (t.paid_once AND s ->> 'order_standing' <> 'unpaid')) THEN
    why := pg_catalog.format('Order %s is %s, so it does not simply wait for this payment. Escalate it.', t.order_id,
      coalesce(s ->> 'order_status', s ->> 'order_standing'));
  ELSIF p_action = 'adopt' AND s ->> 'order_standing' = 'unpaid' AND NOT (s ->> 'order_is_waiting')::boolean THEN
    why := pg_catalog.format('Order %s is %s, so somebody may be holding it. Escalate it.', t.order_id, s ->> 'order_status');
  ELSIF charge @> '{"refunds": [{"state": "pending"}]}' THEN
    why := pg_catalog.format('A refund of charge %s is pending. Wait, then look the payment up again.', charge ->> 'ref');
  ELSIF acknowledged IS NOT NULL THEN
    why := pg_catalog.format('Charge %s was acknowledged in row %s of the audit log, so somebody has dealt with it in another way. Escalate it.',
      charge ->> 'ref', acknowledged);
  ELSE
    why := unstuck.service_correction(t, CASE WHEN unstuck.is_failed_on_statement(t) THEN 'stated ' || wanted ELSE wanted END);
  END IF;
  outcome := CASE WHEN why IS NOT NULL THEN 'refused' END;
END
$body$;
