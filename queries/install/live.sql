-- Live reconciliation: its state between runs, and the acknowledgement of a finding.

CREATE TABLE IF NOT EXISTS unstuck.live_state (
  key          text        PRIMARY KEY CHECK (key ~ '^[0-9a-f]{64}$'),   -- a hash of database, mapping, provider address and key
  state        jsonb       NOT NULL,
  at           timestamptz NOT NULL,
  session_role text        NOT NULL
);
COMMENT ON TABLE unstuck.live_state IS 'Calibration, positions and open findings of live reconciliation. Each run replaces its row.';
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
