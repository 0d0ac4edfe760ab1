-- The pool: the charges that no row records, as far as the database knows them. They come from loaded reports, and from the ids that
-- people have typed. crates/payments/src/pool.rs judges them, and a `none` is checked against them again under the lock.

CREATE TABLE IF NOT EXISTS unstuck.stated_charge (
  evidence_id bigint PRIMARY KEY,
  provider    text   NOT NULL,
  ref         text   NOT NULL,
  amount      bigint,            -- minor units
  reference   text,              -- the payment that the charge names
  charge      jsonb  NOT NULL
);
COMMENT ON TABLE unstuck.stated_charge IS 'Charges that were read for statements, also for refused ones. One has a further row if it has changed. Append-only.';
CREATE INDEX IF NOT EXISTS ix_stated_charge_ref ON unstuck.stated_charge (ref, evidence_id);
CREATE INDEX IF NOT EXISTS ix_stated_charge_reference ON unstuck.stated_charge (reference) WHERE reference IS NOT NULL;
REVOKE ALL ON unstuck.stated_charge FROM PUBLIC;
GRANT SELECT ON unstuck.stated_charge TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.stated_charge TO unstuck_definer;
CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.stated_charge
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.stated_charge ENABLE ALWAYS TRIGGER only_grows;

-- The row for the charge that a lookup has read for its statement, without the card. There is none if a report supplied the charge,
-- because that report can be withdrawn.
CREATE OR REPLACE FUNCTION unstuck.stated_charge_of(e unstuck.evidence) RETURNS SETOF unstuck.stated_charge
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT e.id, e.provider, c.charge ->> 'ref', unstuck.number(c.charge ->> 'amount'), c.charge ->> 'reference', c.charge - 'extras' - 'card'
  FROM pg_catalog.jsonb_path_query_first(e.steps, '$[*].statement.charge') AS c (charge)
  WHERE c.charge ->> 'ref' IS NOT NULL AND c.charge ->> 'raw' IS DISTINCT FROM 'in a report'
$body$;

CREATE OR REPLACE FUNCTION unstuck.keep_stated_charge(p_evidence bigint) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  INSERT INTO unstuck.stated_charge
  SELECT r.* FROM unstuck.evidence e, unstuck.stated_charge_of(e) r
  WHERE e.id = p_evidence AND r.charge IS DISTINCT FROM (
    SELECT s.charge FROM unstuck.stated_charge s WHERE s.ref = r.ref AND s.provider = r.provider ORDER BY s.evidence_id DESC LIMIT 1)
$body$;

-- The charges with which no resume has paid a payment, in the form of `ObservedCharge`. An acknowledged one stays, and one that is in
-- several reports occurs once for each.
CREATE OR REPLACE VIEW unstuck.pool AS
SELECT c.* FROM (
  SELECT s.provider, s.ref, s.amount, s.reference, (s.charge ->> 'created_at')::timestamptz AS made_at, false AS is_reported, s.charge
  FROM unstuck.stated_charge s
  WHERE NOT EXISTS (SELECT 1 FROM unstuck.stated_charge n WHERE n.ref = s.ref AND n.provider = s.provider AND n.evidence_id > s.evidence_id)
  UNION ALL
  SELECT f.provider, b.ref, b.theirs_amount, b.order_id, b.at, true,
    pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object('ref', b.ref, 'order', b.order_id, 'raw', 'in a report',
      'aliases', (SELECT pg_catalog.jsonb_agg(a.ref ORDER BY a.ref) FROM unstuck.settlement_alias a WHERE a.load_id = b.load_id AND a.line = b.line),
      'amount', b.theirs_amount, 'captured', b.theirs_amount, 'currency', b.theirs_currency, 'created_at', b.at, 'has_rough_time', NOT f.has_exact_times)
    -- Reports may overlap, so only the one with the most money given back counts.
    || (
      SELECT pg_catalog.jsonb_build_object('refunded', greatest(pg_catalog.max(m.amount), 0), 'class', CASE
        WHEN pg_catalog.max(m.by_bank) > 0 THEN 'charged_back' WHEN pg_catalog.max(m.amount) >= b.theirs_amount THEN 'reversed' ELSE 'succeeded' END)
      FROM (
        SELECT -pg_catalog.sum(x.amount) AS amount, -pg_catalog.sum(x.amount) FILTER (WHERE x.kind = 'chargeback') AS by_bank
        FROM (
          SELECT r.* FROM unstuck.settlement_row r WHERE r.ref = b.ref AND r.kind IN ('charge', 'refund', 'chargeback')
          UNION
          SELECT r.* FROM unstuck.settlement_alias a JOIN unstuck.settlement_row r ON r.load_id = a.load_id AND r.line = a.line WHERE a.ref = b.ref
        ) x
        JOIN unstuck.settlement_report y ON y.load_id = x.load_id AND y.provider = f.provider AND y.withdrawal IS NULL
        WHERE x.kind IN ('refund', 'chargeback')
        GROUP BY x.load_id
      ) m))
  FROM unstuck.settlement_break b JOIN unstuck.settlement_report f ON f.load_id = b.load_id AND f.withdrawal IS NULL
  WHERE b.kind = 'orphan'
) c
WHERE NOT EXISTS (
  SELECT 1 FROM unstuck.decision d WHERE d.action = 'adopt' AND d.state IN ('open', 'taken', 'finished') AND d.provider_ref = c.ref);
COMMENT ON VIEW unstuck.pool IS 'Charges from reports and statements with which no resume has paid a payment.';
REVOKE ALL ON unstuck.pool FROM PUBLIC;
GRANT SELECT ON unstuck.pool TO unstuck_reader, unstuck_definer;

-- By how much a charge's time may lie outside its payment's attempts.
CREATE OR REPLACE FUNCTION unstuck.time_margin(p_charge jsonb) RETURNS interval
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT CASE WHEN p_charge @> '{"has_rough_time": true}' THEN interval '1 day 5 minutes' ELSE interval '5 minutes' END
$body$;

-- The latest time at which the service may have sent an operation's charge, or NULL if that is not known.
CREATE OR REPLACE FUNCTION unstuck.last_possible_send(t unstuck.target) RETURNS timestamptz
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT coalesce(t.last_attempt, t.first_use + interval '1 second' * l.last_send_after_s) FROM unstuck.limits l
$body$;

-- Why a charge in the pool, or in the lookup `e`, forbids to write a `none` now, or NULL. One that is stated for another payment has
-- to be recorded for that one first.
CREATE OR REPLACE FUNCTION unstuck.pool_obstacle(o jsonb, t unstuck.target, e unstuck.evidence) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  sent    timestamptz := unstuck.last_possible_send(t);
  ignored jsonb := coalesce(unstuck.statement(o) -> 'no_charge_ignoring', '[]'::jsonb);
  listed  text[] := unstuck.observed_refs(o);
  charge  jsonb;
BEGIN
  FOR charge IN
    SELECT h.one FROM pg_catalog.jsonb_array_elements(e.observed) AS h(one)
    UNION ALL
    SELECT p.charge FROM unstuck.pool p
    WHERE (p.provider <> t.provider) IS NOT TRUE AND ((p.amount <> t.amount) IS NOT TRUE OR p.reference = t.payment_id)
      AND (p.made_at < t.first_use - interval '2 days') IS NOT TRUE AND p.ref <> ALL (listed)
  LOOP
    CONTINUE WHEN charge ->> 'class' IN ('failed', 'open');
    IF unstuck.is_own_charge(t, charge) THEN
      RETURN pg_catalog.format('Charge %s names this payment, and a statement does not overrule that.', charge ->> 'ref');
    END IF;
    CONTINUE WHEN charge ->> 'class' IN ('reversed', 'charged_back', 'settled') OR ignored ?| unstuck.refs(charge) OR charge ? 'is_foreign'
      OR charge ->> 'reference' <> t.payment_id OR (charge ->> 'provider_key' <> '' AND charge ->> 'provider_key' <> t.provider_key)
      OR (charge ->> 'order' IS NOT NULL AND (charge ->> 'order' IN (t.order_id, t.payment_id)) IS NOT TRUE)
      OR unstuck.number(charge ->> 'amount') <> t.amount OR pg_catalog.upper(charge ->> 'currency') <> t.currency
      OR (charge ->> 'created_at')::timestamptz NOT BETWEEN t.first_use - unstuck.time_margin(charge) AND sent + unstuck.time_margin(charge);
    CONTINUE WHEN EXISTS (
      SELECT 1 FROM unstuck.decision d
      WHERE d.action = 'adopt' AND d.state IN ('open', 'taken', 'finished') AND d.provider_ref = ANY (unstuck.refs(charge)));
    CONTINUE WHEN unstuck.service_holders(unstuck.refs(charge)) @? '$.*[0]';
    RETURN pg_catalog.format('Charge %s fits this payment, and no row records it. Finish the payment that it belongs to first.', charge ->> 'ref');
  END LOOP;
  IF e.steps @> '[{"asked": "further charges"}]' THEN
    RETURN pg_catalog.format('Lookup %s was made before the charges that fit this payment were recorded. Look the payment up again.', e.id);
  END IF;
  RETURN NULL;
END
$body$;
