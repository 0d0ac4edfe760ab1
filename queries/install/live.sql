-- Live reconciliation: its progress between runs, the open items, and the acknowledgement of a finding.

CREATE TABLE IF NOT EXISTS unstuck.live_state (
  key          text        PRIMARY KEY CHECK (key ~ '^[0-9a-f]{64}$'),   -- a hash of database, mapping, provider address and key
  state        jsonb       NOT NULL,
  at           timestamptz NOT NULL,
  session_role text        NOT NULL
);
COMMENT ON TABLE unstuck.live_state IS 'Calibration and progress of live reconciliation. Each run replaces its row.';
REVOKE ALL ON unstuck.live_state FROM PUBLIC;
GRANT SELECT ON unstuck.live_state TO unstuck_reader;
GRANT SELECT, INSERT, UPDATE ON unstuck.live_state TO unstuck_definer;

-- Stores the state. This is not logged, because it decides nothing and does not change the
-- service's tables.
CREATE OR REPLACE FUNCTION unstuck.do_save_live_state(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
BEGIN
  outcome := 'refused';
  IF coalesce(o ->> 'key', '') !~ '^[0-9a-f]{64}$' OR pg_catalog.jsonb_typeof(o -> 'state') IS DISTINCT FROM 'object' THEN
    why := 'The state must be a JSON object, and its key must be a SHA-256 hash.';
  ELSIF pg_catalog.length((o -> 'state')::text) > 20000000 THEN
    why := 'The state is longer than 20,000,000 characters.';
  ELSE
    INSERT INTO unstuck.live_state (key, state, at, session_role) VALUES (o ->> 'key', o -> 'state', pg_catalog.clock_timestamp(), session_user)
      ON CONFLICT (key) DO UPDATE SET state = excluded.state, at = excluded.at, session_role = excluded.session_role;
    outcome := 'done';
  END IF;
  RETURN NEXT;
END
$body$;

CREATE TABLE IF NOT EXISTS unstuck.live_item (
  subject      text        NOT NULL,   -- provider:NAME, rules, keep or readiness
  id           text        NOT NULL,   -- the charge, or the rule and the payment
  is_open      boolean     NOT NULL,
  read_at      timestamptz NOT NULL,
  judged_at    timestamptz NOT NULL,
  entry        jsonb       NOT NULL,
  session_role text        NOT NULL,
  PRIMARY KEY (subject, id)
);
COMMENT ON TABLE unstuck.live_item IS 'The problems that stay open until somebody has seen them end. All who watch this database share them.';

CREATE TABLE IF NOT EXISTS unstuck.live_position (
  subject     text        PRIMARY KEY,
  compared_to timestamptz NOT NULL
);
COMMENT ON TABLE unstuck.live_position IS 'The time up to which live_item is complete.';
REVOKE ALL ON unstuck.live_item, unstuck.live_position FROM PUBLIC;
GRANT SELECT ON unstuck.live_item, unstuck.live_position TO unstuck_reader;
GRANT SELECT, INSERT, UPDATE ON unstuck.live_item, unstuck.live_position TO unstuck_definer;

-- Merges items into those that are stored. An entry replaces only one that rests on an older reading,
-- so two processes never lose each other's items. Like the state, this is not logged.
CREATE OR REPLACE FUNCTION unstuck.do_save_open_items(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
BEGIN
  outcome := 'refused';
  IF coalesce(o ->> 'subject', '') = '' OR pg_catalog.jsonb_typeof(o -> 'entries') IS DISTINCT FROM 'object' THEN
    why := 'The items need a subject, and their entries must be a JSON object.';
  ELSIF pg_catalog.length(o::text) > 50000000 THEN
    why := 'The items are longer than 50,000,000 characters.';
  ELSE
    BEGIN
      INSERT INTO unstuck.live_item AS i (subject, id, is_open, read_at, judged_at, entry, session_role)
        SELECT o ->> 'subject', e.key, coalesce(pg_catalog.jsonb_typeof(e.value -> 'content') = 'object', false),
          (e.value ->> 'read_at')::timestamptz, (e.value ->> 'judged_at')::timestamptz, e.value, session_user
        FROM pg_catalog.jsonb_each(o -> 'entries') e
        ORDER BY e.key
        ON CONFLICT (subject, id) DO UPDATE SET is_open = excluded.is_open, read_at = excluded.read_at,
          judged_at = excluded.judged_at, entry = excluded.entry, session_role = excluded.session_role
        WHERE (i.read_at, i.judged_at) < (excluded.read_at, excluded.judged_at);
      INSERT INTO unstuck.live_position AS c (subject, compared_to)
        SELECT o ->> 'subject', least((o ->> 'compared_to')::timestamptz, pg_catalog.clock_timestamp())
        WHERE o ->> 'compared_to' IS NOT NULL
        ON CONFLICT (subject) DO UPDATE SET compared_to = greatest(c.compared_to, excluded.compared_to);
      outcome := 'done';
    EXCEPTION WHEN data_exception OR not_null_violation THEN
      why := 'Each entry needs the times read_at and judged_at.';
    END;
  END IF;
  RETURN NEXT;
END
$body$;

-- Acknowledges a finding. This only writes the intent's outcome to the audit log. Alarms leave out
-- findings that are acknowledged there.
CREATE OR REPLACE FUNCTION unstuck.do_acknowledge(o jsonb)
RETURNS TABLE (outcome text, why text, log_id bigint, version text, read_back jsonb)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  i       unstuck.action_log;
  earlier unstuck.action_log;
  fits    boolean;
BEGIN
  BEGIN
    PERFORM unstuck.lock_log();
    SELECT c.fits, c.outcome, c.why INTO fits, outcome, why FROM unstuck.check_intent(o, 'acknowledge') c;
    IF fits THEN
      SELECT l.* INTO i FROM unstuck.action_log l WHERE l.id = unstuck.number(o ->> 'intent');
      SELECT l.* INTO earlier FROM unstuck.action_log l
      WHERE l.scope = i.scope AND l.key = i.key AND l.action = 'acknowledge' AND l.entry = 'outcome' AND l.result = 'done'
      ORDER BY l.id LIMIT 1;
      IF outcome IS NOT NULL THEN
        NULL;
      ELSIF i.scope <> 'finding' OR coalesce(pg_catalog.btrim(i.ticket), '') = '' THEN
        outcome := 'refused';
        why := 'An acknowledgement needs a finding and a ticket.';
      ELSIF earlier.id IS NOT NULL THEN
        outcome := 'conflict';
        why := pg_catalog.format('%s has already acknowledged this finding, in row %s of the audit log.', earlier.operator, earlier.id);
      ELSE
        outcome := 'done';
        why := i.data ->> 'note';
      END IF;
      log_id := unstuck.append('outcome', pg_catalog.to_jsonb(i), outcome, why, i.id, NULL);
    END IF;
  EXCEPTION WHEN serialization_failure OR deadlock_detected OR lock_not_available OR unique_violation THEN
    outcome := 'conflict';
    why := pg_catalog.format('The audit log is locked%s, so nothing was changed. Try again in a moment.', unstuck.log_holder());
    log_id := NULL;
  END;
  RETURN NEXT;
END
$body$;
