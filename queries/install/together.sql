-- Resumes that share one transaction, so that tables without an index on the provider's id are searched once for all their charges.

-- Returns what `service_objection` would. Its search is left out if there is no charge, or if `p_holders` lists the rows that store
-- it and all of them are the operation's own.
CREATE OR REPLACE FUNCTION unstuck.objection(t unstuck.target, p_ref text, p_wanted text, p_holders jsonb) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  IF p_ref IS NULL OR p_holders <@ pg_catalog.jsonb_build_array(
      pg_catalog.jsonb_build_object('payment', t.payment_id, 'tenant', t.tenant), pg_catalog.jsonb_build_object('payment', t.payment_id, 'tenant', NULL),
      pg_catalog.jsonb_build_object('scope', t.scope, 'key', t.key)) THEN
    RETURN unstuck.service_other_objection(t, p_ref, p_wanted);
  END IF;
  RETURN unstuck.service_objection(t, p_ref, p_wanted);
END
$body$;

-- The ids of all the charges in the lookup of a call.
CREATE OR REPLACE FUNCTION unstuck.observed_refs(o jsonb) RETURNS text[]
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT ARRAY(
    SELECT pg_catalog.unnest(unstuck.refs(h.one)) FROM pg_catalog.jsonb_array_elements((unstuck.lookup_of(o)).observed) AS h(one))
$body$;

-- `calls` has up to 25 arguments of do_adopt, do_fail, do_reverse or do_not_charged. The rows of all are locked in the order of their
-- keys, and then the log. Nothing waits for a row while it holds others: a call whose row is locked is left to its own function.
-- `read_back` has the result of each call that was made, by its position from 0. A refusal undoes only its own payment.
CREATE OR REPLACE FUNCTION unstuck.do_resume_together(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  calls   jsonb := CASE pg_catalog.jsonb_typeof(o -> 'calls') WHEN 'array' THEN o -> 'calls' ELSE '[]'::jsonb END;
  place   integer;
  locked  integer[] := '{}';
  refs    text[] := '{}';
  holders jsonb;
  answer  record;
BEGIN
  IF pg_catalog.jsonb_array_length(calls) NOT BETWEEN 1 AND 25 OR EXISTS (
    SELECT 1 FROM pg_catalog.jsonb_array_elements(calls) AS c(one) WHERE (c.one ->> 'action' IN ('adopt', 'fail', 'reverse', 'not_charged')) IS NOT TRUE
  ) THEN
    outcome := 'refused';
    why := 'A shared transaction takes 1 to 25 calls that mark a payment as paid, failed, reversed or not charged.';
    RETURN NEXT;
    RETURN;
  END IF;
  FOR place IN
    SELECT c.nth - 1 FROM pg_catalog.jsonb_array_elements(calls) WITH ORDINALITY AS c(one, nth) ORDER BY c.one ->> 'scope', c.one ->> 'key', c.nth
  LOOP
    BEGIN
      PERFORM unstuck.name_payment(calls -> place);
      PERFORM unstuck.service_lock_at_once(calls -> place ->> 'scope', calls -> place ->> 'key', calls -> place -> 'expect' ->> 'order_id');
      refs := refs || unstuck.observed_refs(calls -> place);
      locked := locked || place;
    EXCEPTION WHEN lock_not_available OR data_exception THEN
      CONTINUE;
    END;
  END LOOP;
  PERFORM unstuck.lock_log();
  holders := CASE WHEN refs <> '{}' THEN unstuck.service_holders(refs) END;
  read_back := '{}';
  FOR place IN SELECT l.nth FROM pg_catalog.unnest(locked) AS l(nth) ORDER BY l.nth LOOP
    SELECT r.outcome, r.why, r.log_id INTO answer FROM unstuck.act_with(calls -> place, calls -> place ->> 'action', holders) r;
    read_back := read_back || pg_catalog.jsonb_build_object(place, pg_catalog.to_jsonb(answer));
    -- This call may have stored its charge. A later one with the same charge, in any letter case, has to search for itself.
    holders := holders - ARRAY(
      SELECT a.ref FROM pg_catalog.unnest(refs) AS a(ref)
      JOIN pg_catalog.unnest(unstuck.observed_refs(calls -> place)) AS b(ref) ON pg_catalog.lower(a.ref) = pg_catalog.lower(b.ref));
  END LOOP;
  outcome := 'done';
  RETURN NEXT;
END
$body$;
