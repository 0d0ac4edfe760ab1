-- Settlement reports, and their differences from the service's rows.

CREATE TABLE IF NOT EXISTS unstuck.settlement_load (
  id           bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at           timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
  provider     text        NOT NULL,
  name         text        NOT NULL,
  hash         text        NOT NULL,
  operator     text        NOT NULL,
  session_role text        NOT NULL
);
COMMENT ON TABLE unstuck.settlement_load IS 'Loads of settlement reports that were started. Append-only. An unfinished load is never read.';

CREATE TABLE IF NOT EXISTS unstuck.settlement_row (
  load_id  bigint NOT NULL REFERENCES unstuck.settlement_load (id),
  line     bigint NOT NULL,
  kind     text   NOT NULL CHECK (kind IN ('charge', 'refund', 'chargeback', 'fee', 'other')),
  ref      text,
  order_id text,
  amount   bigint NOT NULL,
  currency text   NOT NULL,
  at       timestamptz,
  PRIMARY KEY (load_id, line)
);
COMMENT ON TABLE unstuck.settlement_row IS 'Lines of settlement reports, in minor units. They count once their load is in settlement_report. Append-only.';
CREATE INDEX IF NOT EXISTS ix_settlement_row_moved ON unstuck.settlement_row (ref) WHERE kind IN ('charge', 'refund', 'chargeback');
-- The id of the movement itself, and whether the line is a capture or reverses money that was never
-- received.
ALTER TABLE unstuck.settlement_row ADD COLUMN IF NOT EXISTS movement text;
ALTER TABLE unstuck.settlement_row ADD COLUMN IF NOT EXISTS part text CHECK (part IN ('capture', 'undone'));
CREATE INDEX IF NOT EXISTS ix_settlement_row_movement ON unstuck.settlement_row (movement) WHERE movement IS NOT NULL;
CREATE INDEX IF NOT EXISTS ix_settlement_row_order ON unstuck.settlement_row (pg_catalog.lower(pg_catalog.btrim(order_id, '# ')))
  WHERE kind IN ('charge', 'refund', 'chargeback');

CREATE TABLE IF NOT EXISTS unstuck.settlement_alias (
  load_id bigint NOT NULL REFERENCES unstuck.settlement_load (id),
  line    bigint NOT NULL,
  ref     text   NOT NULL
);
COMMENT ON TABLE unstuck.settlement_alias IS 'Other ids of a line''s charge, from the provider or from the service. Append-only.';
CREATE INDEX IF NOT EXISTS ix_settlement_alias_ref ON unstuck.settlement_alias (ref);
CREATE INDEX IF NOT EXISTS ix_settlement_alias_line ON unstuck.settlement_alias (load_id, line);

CREATE TABLE IF NOT EXISTS unstuck.settlement_report (
  load_id  bigint      PRIMARY KEY REFERENCES unstuck.settlement_load (id),
  at       timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
  provider text        NOT NULL,
  name     text        NOT NULL,
  hash     text        NOT NULL,
  lines    bigint      NOT NULL,
  matched  bigint      NOT NULL,
  from_at  timestamptz,
  to_at    timestamptz,
  ours     jsonb       NOT NULL,
  theirs   jsonb       NOT NULL,
  stated   jsonb
);
COMMENT ON TABLE unstuck.settlement_report IS 'Settlement reports that were loaded completely, one row per load. Rows are never removed.';
-- The row of the audit log that withdrew the report. A withdrawn report is kept but counts nowhere,
-- and its file can be loaded again.
ALTER TABLE unstuck.settlement_report ADD COLUMN IF NOT EXISTS withdrawal bigint;
-- Whether every line has a time of day and a time zone. That is not known of a report from before version 9.
ALTER TABLE unstuck.settlement_report ADD COLUMN IF NOT EXISTS has_exact_times boolean NOT NULL DEFAULT false;
ALTER TABLE unstuck.settlement_report DROP CONSTRAINT IF EXISTS settlement_report_hash_key;
CREATE UNIQUE INDEX IF NOT EXISTS uq_settlement_report_file ON unstuck.settlement_report (hash, pg_catalog.lower(provider)) WHERE withdrawal IS NULL;

CREATE TABLE IF NOT EXISTS unstuck.settlement_break (
  id              bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  load_id         bigint NOT NULL REFERENCES unstuck.settlement_report (load_id),
  kind            text   NOT NULL CHECK (kind IN ('orphan', 'missing', 'amount', 'currency', 'duplicate')),
  line            bigint,
  ref             text,
  scope           text,
  key             text,
  order_id        text,
  payment_id      text,
  ours_amount     bigint,
  ours_currency   text,
  theirs_amount   bigint,
  theirs_currency text,
  at              timestamptz
);
COMMENT ON TABLE unstuck.settlement_break IS 'Differences between a report and the service''s rows when the report was loaded. Append-only. The console hides those that were resolved later.';

REVOKE ALL ON unstuck.settlement_load, unstuck.settlement_row, unstuck.settlement_alias, unstuck.settlement_report, unstuck.settlement_break FROM PUBLIC;
GRANT SELECT ON unstuck.settlement_load, unstuck.settlement_row, unstuck.settlement_alias, unstuck.settlement_report, unstuck.settlement_break TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.settlement_load, unstuck.settlement_row, unstuck.settlement_alias, unstuck.settlement_report, unstuck.settlement_break TO unstuck_definer;
GRANT SELECT ON unstuck.settlement_row, unstuck.settlement_alias, unstuck.settlement_report TO unstuck_books;
GRANT UPDATE (matched, ours, theirs, withdrawal) ON unstuck.settlement_report TO unstuck_definer;

-- The result of a load, with the number of lines of each kind that are not compared.
CREATE OR REPLACE FUNCTION unstuck.settled(p_load bigint) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT pg_catalog.jsonb_build_object(
    'report', pg_catalog.jsonb_build_object('hash', r.hash, 'name', r.name, 'provider', r.provider, 'lines', r.lines, 'matched', r.matched,
      'loaded_at', r.at, 'from', r.from_at, 'to', r.to_at, 'ours', r.ours, 'theirs', r.theirs, 'stated', r.stated),
    'breaks', (SELECT coalesce(pg_catalog.jsonb_object_agg(k.kind, k.n), '{}'::jsonb)
      FROM (SELECT b.kind, pg_catalog.count(*) AS n FROM unstuck.settlement_break b WHERE b.load_id = p_load GROUP BY b.kind) k),
    'skipped', (SELECT coalesce(pg_catalog.jsonb_object_agg(k.kind, k.n), '{}'::jsonb)
      FROM (SELECT x.kind, pg_catalog.count(*) AS n FROM unstuck.settlement_row x
        WHERE x.load_id = p_load AND x.kind <> 'charge' AND x.part IS DISTINCT FROM 'undone' GROUP BY x.kind) k),
    'without_time', (SELECT pg_catalog.count(*) FROM unstuck.settlement_row x WHERE x.load_id = p_load AND x.kind = 'charge' AND x.at IS NULL),
    'other_names', (SELECT coalesce(pg_catalog.jsonb_agg(o.provider ORDER BY o.load_id), '[]'::jsonb)
      FROM unstuck.settlement_report o WHERE o.hash = r.hash AND o.load_id <> r.load_id AND o.withdrawal IS NULL))
  FROM unstuck.settlement_report r WHERE r.load_id = p_load
$body$;

-- Withdraws the one report that `report` names, by its file name or by at least eight digits of its
-- hash. `provider` may narrow the choice.
CREATE OR REPLACE FUNCTION unstuck.withdraw_settlement(o jsonb, OUT outcome text, OUT why text, OUT log_id bigint)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  loads  bigint[];
  listed text;
  chosen unstuck.settlement_report;
BEGIN
  outcome := 'refused';
  IF coalesce(pg_catalog.btrim(o ->> 'reason'), '') = '' THEN
    why := 'A withdrawal needs a reason.';
    RETURN;
  END IF;
  PERFORM unstuck.lock_log();
  SELECT pg_catalog.array_agg(r.load_id),
    pg_catalog.string_agg(pg_catalog.format('%s (%s, loaded under the name %s)', pg_catalog.left(r.hash, 12), r.name, r.provider), ', ' ORDER BY r.load_id)
  INTO loads, listed
  FROM unstuck.settlement_report r
  WHERE r.withdrawal IS NULL AND pg_catalog.lower(r.provider) = pg_catalog.lower(coalesce(o ->> 'provider', r.provider))
    AND (r.name = o ->> 'report' OR (pg_catalog.length(o ->> 'report') >= 8 AND pg_catalog.starts_with(r.hash, pg_catalog.lower(o ->> 'report'))));
  IF loads IS NULL THEN
    why := 'No such report is loaded, or it is already withdrawn. Name its file or its hash, as screen 6 of the console shows them.';
  ELSIF pg_catalog.cardinality(loads) > 1 THEN
    why := pg_catalog.format('Several reports match: %s. Choose one by its hash and --name.', listed);
  ELSE
    SELECT r.* INTO chosen FROM unstuck.settlement_report r WHERE r.load_id = loads[1];
    outcome := 'done';
    why := pg_catalog.format('Report %s is withdrawn.', listed);
    log_id := unstuck.append('event',
      pg_catalog.jsonb_build_object('action', 'withdraw report', 'operator', o ->> 'operator', 'reason', o ->> 'reason', 'ticket', o ->> 'ticket'),
      outcome, why, NULL,
      pg_catalog.jsonb_build_object('load', chosen.load_id, 'hash', chosen.hash, 'name', chosen.name, 'provider', chosen.provider, 'lines', chosen.lines));
    UPDATE unstuck.settlement_report r SET withdrawal = log_id WHERE r.load_id = chosen.load_id;
  END IF;
END
$body$;

-- Loads a settlement report in three steps: begin, rows (once per batch) and finish. Staged rows
-- are invisible until the last step, which compares them with the service's rows and publishes them
-- in one transaction. The service's rows are never changed. The step `withdraw` takes a load back.
CREATE OR REPLACE FUNCTION unstuck.do_settle(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  l      unstuck.settlement_load;
  before bigint;
  staged bigint;
BEGIN
  SELECT c.outcome, c.why INTO outcome, why FROM unstuck.check_place(o) c;
  IF outcome IS NOT NULL THEN
    RETURN NEXT;
    RETURN;
  END IF;
  IF o ->> 'step' = 'withdraw' THEN
    SELECT w.outcome, w.why, w.log_id INTO outcome, why, log_id FROM unstuck.withdraw_settlement(o) w;
    read_back := pg_catalog.jsonb_build_object('log', log_id, 'what', why);
    RETURN NEXT;
    RETURN;
  END IF;
  outcome := 'refused';
  IF o ->> 'step' = 'begin' THEN
    IF coalesce(o ->> 'provider', '') = '' OR coalesce(o ->> 'hash', '') !~ '^[0-9a-f]{64}$' THEN
      why := 'A report needs a provider and the SHA-256 hash of its file.';
    ELSE
      SELECT r.load_id INTO before FROM unstuck.settlement_report r
      WHERE r.hash = o ->> 'hash' AND pg_catalog.lower(r.provider) = pg_catalog.lower(o ->> 'provider') AND r.withdrawal IS NULL;
      outcome := 'done';
      IF before IS NOT NULL THEN
        why := 'This file was loaded before.';
        read_back := unstuck.settled(before);
      ELSE
        INSERT INTO unstuck.settlement_load (provider, name, hash, operator, session_role)
        VALUES (o ->> 'provider', pg_catalog.left(coalesce(o ->> 'name', ''), 500), o ->> 'hash', o ->> 'operator', session_user)
        RETURNING * INTO l;
        read_back := pg_catalog.jsonb_build_object('number', l.id);
      END IF;
    END IF;
    RETURN NEXT;
    RETURN;
  END IF;
  SELECT v.* INTO l FROM unstuck.settlement_load v WHERE v.id = unstuck.number(o ->> 'number') AND v.session_role = session_user;
  IF NOT FOUND THEN
    why := 'This database user has not started such a load.';
  ELSIF EXISTS (SELECT 1 FROM unstuck.settlement_report r WHERE r.load_id = l.id) THEN
    why := 'This load is already finished.';
  ELSIF o ->> 'step' = 'rows' THEN
    INSERT INTO unstuck.settlement_row (load_id, line, kind, ref, order_id, movement, part, amount, currency, at)
    SELECT l.id, x.line, x.kind, pg_catalog.left(x.ref, 500), pg_catalog.left(x."order", 500), pg_catalog.left(x.movement, 500), x.part, x.amount, x.currency, x.at
    FROM pg_catalog.jsonb_to_recordset(o -> 'rows') AS x (line bigint, kind text, ref text, "order" text, movement text, part text, amount bigint, currency text,
      at timestamptz);
    INSERT INTO unstuck.settlement_alias (load_id, line, ref)
    SELECT l.id, x.line, pg_catalog.left(a.ref, 500)
    FROM pg_catalog.jsonb_to_recordset(o -> 'rows') AS x (line bigint, aliases jsonb)
    CROSS JOIN LATERAL pg_catalog.jsonb_array_elements_text(x.aliases) AS a (ref);
    outcome := 'done';
  ELSIF o ->> 'step' = 'finish' THEN
    SELECT r.load_id INTO before FROM unstuck.settlement_report r
    WHERE r.hash = l.hash AND pg_catalog.lower(r.provider) = pg_catalog.lower(l.provider) AND r.withdrawal IS NULL;
    SELECT pg_catalog.count(*) INTO staged FROM unstuck.settlement_row x WHERE x.load_id = l.id;
    IF before IS NULL AND staged IS DISTINCT FROM unstuck.number(o ->> 'lines') THEN
      why := pg_catalog.format('%s lines were received, but the report has %s. Load it again.', staged, coalesce(o ->> 'lines', '(none)'));
    ELSE
      outcome := 'done';
      -- If one file is loaded twice at once, the second load waits here for the first to commit,
      -- and then finds its report.
      INSERT INTO unstuck.settlement_report (load_id, provider, name, hash, lines, matched, from_at, to_at, ours, theirs, stated, has_exact_times)
      SELECT l.id, l.provider, l.name, l.hash, staged, 0,
        pg_catalog.min(x.at),
        -- A report that gives only days covers the whole of its last day.
        pg_catalog.max(x.at) + CASE WHEN pg_catalog.bool_and((x.at AT TIME ZONE 'UTC')::time = '00:00') THEN interval '23:59:59.999999' ELSE interval '0' END,
        '{}'::jsonb, '{}'::jsonb, nullif(o -> 'stated', 'null'::jsonb), o @> '{"has_exact_times": true}'
      FROM unstuck.settlement_row x WHERE x.load_id = l.id AND x.kind = 'charge'
      ON CONFLICT (hash, pg_catalog.lower(provider)) WHERE withdrawal IS NULL DO NOTHING;
      IF FOUND THEN
        PERFORM unstuck.compare_settlement(l.id);
        read_back := unstuck.settled(l.id);
      ELSE
        why := 'This file was loaded before.';
        SELECT unstuck.settled(r.load_id) INTO read_back FROM unstuck.settlement_report r
        WHERE r.hash = l.hash AND pg_catalog.lower(r.provider) = pg_catalog.lower(l.provider) AND r.withdrawal IS NULL;
      END IF;
    END IF;
  ELSE
    why := pg_catalog.format('There is no step called %s.', coalesce(o ->> 'step', '(none)'));
  END IF;
  RETURN NEXT;
END
$body$;

-- The charges in a report, and those reversed before the money was received. A line that does not
-- name its charge may name it in another report.
-- ROWS is set because freshly loaded rows have no statistics, and a plan made for two lines would
-- take hours for a hundred thousand.
CREATE OR REPLACE FUNCTION unstuck.service_settlement_said(p_load bigint, p_provider text)
RETURNS TABLE (line bigint, charge text, ref text, order_id text, movement text, amount bigint, currency text, at timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER ROWS 10000 SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT x.line, coalesce(x.ref, k.ref, 'line ' || x.line::text), coalesce(x.ref, k.ref), x.order_id, x.movement, x.amount, x.currency, x.at
  FROM unstuck.settlement_row x
  LEFT JOIN LATERAL (
    SELECT (pg_catalog.array_agg(e.ref ORDER BY e.load_id) FILTER (WHERE e.ref IS NOT NULL AND (
      SELECT f.provider = p_provider AND f.withdrawal IS NULL FROM unstuck.settlement_report f WHERE f.load_id = e.load_id)))[1] AS ref
    FROM unstuck.settlement_row e
    WHERE x.ref IS NULL AND e.movement = x.movement
  ) k ON true
  WHERE x.load_id = p_load AND (x.kind = 'charge' OR x.part = 'undone')
$body$;

-- The lines of reports that count and that name one of these charges, directly or by an alias.
-- Statistics are stale during a load, so the settings leave the planner only one index probe per id.
CREATE OR REPLACE FUNCTION unstuck.service_settlement_of_charges(p_refs text[])
RETURNS TABLE (asked text, provider text, load_id bigint, line bigint, kind text, part text, ref text, movement text, amount bigint, currency text, at timestamptz)
LANGUAGE sql STABLE SECURITY DEFINER ROWS 10000 SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
AS $body$
  SELECT n.ref, f.provider, x.load_id, x.line, x.kind, x.part, x.ref, x.movement, x.amount, x.currency, x.at
  FROM (SELECT DISTINCT pg_catalog.unnest(p_refs) AS ref) n
  CROSS JOIN LATERAL (
    SELECT r.* FROM unstuck.settlement_row r WHERE r.ref = n.ref AND r.kind IN ('charge', 'refund', 'chargeback')
    UNION ALL
    SELECT r.* FROM unstuck.settlement_alias a
    CROSS JOIN LATERAL (SELECT e.* FROM unstuck.settlement_row e WHERE e.load_id = a.load_id AND e.line = a.line OFFSET 0) r
    WHERE a.ref = n.ref AND r.ref IS DISTINCT FROM n.ref
    OFFSET 0
  ) x
  CROSS JOIN LATERAL (SELECT v.provider FROM unstuck.settlement_report v WHERE v.load_id = x.load_id AND v.withdrawal IS NULL OFFSET 0) f
$body$;

-- The same for the charges of these orders, in one provider's reports. Case and a leading # are ignored.
CREATE OR REPLACE FUNCTION unstuck.service_settlement_of_orders(p_orders text[], p_provider text)
RETURNS TABLE (asked text, load_id bigint, ref text, movement text, amount bigint)
LANGUAGE sql STABLE SECURITY DEFINER ROWS 10000 SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
AS $body$
  SELECT n.name, x.load_id, x.ref, x.movement, x.amount
  FROM (SELECT DISTINCT pg_catalog.unnest(p_orders) AS name) n
  CROSS JOIN LATERAL (
    SELECT r.* FROM unstuck.settlement_row r
    WHERE pg_catalog.lower(pg_catalog.btrim(r.order_id, '# ')) = pg_catalog.lower(pg_catalog.btrim(n.name, '# ')) AND r.kind IN ('charge', 'refund', 'chargeback')
    OFFSET 0
  ) x
  CROSS JOIN LATERAL (SELECT v.provider FROM unstuck.settlement_report v WHERE v.load_id = x.load_id AND v.withdrawal IS NULL OFFSET 0) f
  WHERE x.kind = 'charge' AND f.provider = p_provider
$body$;

-- Compares a report with the service's rows, and stores its breaks, how many lines agreed and the sums by currency.
CREATE OR REPLACE FUNCTION unstuck.compare_settlement(p_load bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  of_ours jsonb;
  not_compared bigint;
BEGIN
  WITH compared AS MATERIALIZED (
    SELECT c.* FROM unstuck.settlement_report r, unstuck.service_compare(p_load, r.provider, r.from_at, r.to_at) c WHERE r.load_id = p_load
  ),
  stored AS (
    INSERT INTO unstuck.settlement_break (load_id, kind, line, ref, scope, key, order_id, payment_id, ours_amount, ours_currency, theirs_amount, theirs_currency, at)
    SELECT p_load, c.kind, c.line, c.ref, c.scope, c.key, c.order_id, c.payment_id, c.ours_amount, c.ours_currency, c.theirs_amount, c.theirs_currency, c.at
    FROM compared c
    WHERE c.kind NOT IN ('not compared', 'total')
    ORDER BY c.line, c.at, c.payment_id
  )
  SELECT count(*) FILTER (WHERE c.kind = 'not compared'),
    coalesce(jsonb_object_agg(c.ours_currency, c.ours_amount) FILTER (WHERE c.kind = 'total'), '{}'::jsonb)
  INTO not_compared, of_ours
  FROM compared c;
  UPDATE unstuck.settlement_report v SET
    matched = v.lines - not_compared - (SELECT pg_catalog.count(*) FROM unstuck.settlement_break b WHERE b.load_id = p_load AND b.line IS NOT NULL),
    theirs = (SELECT coalesce(pg_catalog.jsonb_object_agg(s.currency, s.total), '{}'::jsonb) FROM (
      SELECT x.currency, pg_catalog.sum(x.amount)::bigint AS total FROM unstuck.settlement_row x
      WHERE x.load_id = p_load AND (x.kind = 'charge' OR x.part = 'undone') GROUP BY x.currency) s),
    ours = of_ours
  WHERE v.load_id = p_load;
END
$body$;
