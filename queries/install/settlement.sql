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
  hash     text        NOT NULL UNIQUE,
  lines    bigint      NOT NULL,
  matched  bigint      NOT NULL,
  from_at  timestamptz,
  to_at    timestamptz,
  ours     jsonb       NOT NULL,
  theirs   jsonb       NOT NULL,
  stated   jsonb
);
COMMENT ON TABLE unstuck.settlement_report IS 'Settlement reports that were loaded completely, one row per file. Append-only.';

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
GRANT UPDATE (matched, ours, theirs) ON unstuck.settlement_report TO unstuck_definer;

-- Loads a settlement report in three steps: begin, rows (once per batch) and finish. Staged rows
-- are invisible until the last step, which compares them with the service's rows and publishes them
-- in one transaction. The service's rows are never changed.
CREATE OR REPLACE FUNCTION unstuck.settled(p_load bigint) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT pg_catalog.jsonb_build_object(
    'report', pg_catalog.jsonb_build_object('hash', r.hash, 'name', r.name, 'provider', r.provider, 'lines', r.lines, 'matched', r.matched,
      'loaded_at', r.at, 'from', r.from_at, 'to', r.to_at, 'ours', r.ours, 'theirs', r.theirs, 'stated', r.stated),
    'breaks', (SELECT coalesce(pg_catalog.jsonb_object_agg(k.kind, k.n), '{}'::jsonb)
      FROM (SELECT b.kind, pg_catalog.count(*) AS n FROM unstuck.settlement_break b WHERE b.load_id = p_load GROUP BY b.kind) k))
  FROM unstuck.settlement_report r WHERE r.load_id = p_load
$body$;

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
  outcome := 'refused';
  IF o ->> 'step' = 'begin' THEN
    IF coalesce(o ->> 'provider', '') = '' OR coalesce(o ->> 'hash', '') !~ '^[0-9a-f]{64}$' THEN
      why := 'A report needs a provider and the SHA-256 hash of its file.';
    ELSE
      SELECT r.load_id INTO before FROM unstuck.settlement_report r WHERE r.hash = o ->> 'hash';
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
    SELECT r.load_id INTO before FROM unstuck.settlement_report r WHERE r.hash = l.hash;
    SELECT pg_catalog.count(*) INTO staged FROM unstuck.settlement_row x WHERE x.load_id = l.id;
    IF before IS NULL AND staged IS DISTINCT FROM unstuck.number(o ->> 'lines') THEN
      why := pg_catalog.format('%s lines were received, but the report has %s. Load it again.', staged, coalesce(o ->> 'lines', '(none)'));
    ELSE
      outcome := 'done';
      -- If one file is loaded twice at once, the second load waits here for the first to commit,
      -- and then finds its report.
      INSERT INTO unstuck.settlement_report (load_id, provider, name, hash, lines, matched, from_at, to_at, ours, theirs, stated)
      SELECT l.id, l.provider, l.name, l.hash, staged, 0,
        pg_catalog.min(x.at), pg_catalog.max(x.at), '{}'::jsonb, '{}'::jsonb, nullif(o -> 'stated', 'null'::jsonb)
      FROM unstuck.settlement_row x WHERE x.load_id = l.id AND x.kind = 'charge'
      ON CONFLICT (hash) DO NOTHING;
      IF FOUND THEN
        PERFORM unstuck.compare_settlement(l.id);
        read_back := unstuck.settled(l.id);
      ELSE
        why := 'This file was loaded before.';
        SELECT unstuck.settled(r.load_id) INTO read_back FROM unstuck.settlement_report r WHERE r.hash = l.hash;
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
    SELECT e.ref FROM unstuck.settlement_row e JOIN unstuck.settlement_report f ON f.load_id = e.load_id
    WHERE x.ref IS NULL AND e.movement = x.movement AND e.ref IS NOT NULL AND f.provider = p_provider
    ORDER BY e.load_id LIMIT 1
  ) k ON true
  WHERE x.load_id = p_load AND (x.kind = 'charge' OR x.part = 'undone')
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
