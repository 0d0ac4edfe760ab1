-- The database's environment, its limits, and the audit log with its hash chain.

CREATE TABLE IF NOT EXISTS unstuck.environment (
  one                boolean     PRIMARY KEY DEFAULT true CHECK (one),
  name               text        NOT NULL CHECK (name ~ '^[[:graph:]]{1,40}$'),
  kind               text        NOT NULL CHECK (kind ~ '^[a-z][a-z_-]{0,39}$'),
  max_evidence_age_s bigint      NOT NULL DEFAULT 300 CHECK (max_evidence_age_s BETWEEN 1 AND 3600),
  max_hold_s         bigint      NOT NULL DEFAULT 900 CHECK (max_hold_s BETWEEN 1 AND 900),
  set_at             timestamptz NOT NULL,
  set_by             text        NOT NULL
);
COMMENT ON TABLE unstuck.environment IS 'The environment of this database, and limits that no client can loosen. One row, set by unstuck install.';

CREATE TABLE IF NOT EXISTS unstuck.action_log (
  id           bigint      PRIMARY KEY,                -- gapless: a missing number is a missing row
  at           timestamptz NOT NULL,
  entry        text        NOT NULL CHECK (entry IN ('intent', 'outcome', 'event')),
  action       text        NOT NULL,
  scope        text,
  key          text,
  operator     text        NOT NULL,                   -- the name the person gave
  session_role text        NOT NULL,                   -- session_user: the database user that acted
  application  text,
  environment  text        NOT NULL,
  plan_hash    text,
  reason       text,
  ticket       text,
  result       text,
  detail       text,
  intent_id    bigint      REFERENCES unstuck.action_log (id),
  evidence_id  bigint,
  data         jsonb,
  prev_hash    bytea       NOT NULL,
  hash         bytea       NOT NULL,
  CHECK ((entry = 'intent') = (result IS NULL)),
  CHECK ((entry = 'outcome') = (intent_id IS NOT NULL))
);
COMMENT ON TABLE unstuck.action_log IS 'The audit log of intents and their outcomes. Append-only. hash = sha256(prev_hash || unstuck.log_text(row)).';
-- The condition `entry = 'outcome'` would select the same rows. But a query about one record's outcomes could then use this index,
-- and a plan that was made for a nearly empty log would read all of it.
CREATE UNIQUE INDEX IF NOT EXISTS uq_action_log_intent ON unstuck.action_log (intent_id) WHERE intent_id IS NOT NULL;
CREATE INDEX IF NOT EXISTS ix_action_log_record ON unstuck.action_log (scope, key, id);
CREATE INDEX IF NOT EXISTS ix_action_log_at ON unstuck.action_log (at);

-- The limits for approvals and retry requests. They have their own table, so that an older
-- installation gets it when the script is applied again.
CREATE TABLE IF NOT EXISTS unstuck.limits (
  one                 boolean PRIMARY KEY DEFAULT true CHECK (one),
  approval_wait_s     bigint  NOT NULL DEFAULT 1800  CHECK (approval_wait_s BETWEEN 1 AND 86400),       -- how long a request waits for an approver
  act_window_s        bigint  NOT NULL DEFAULT 1800  CHECK (act_window_s BETWEEN 1 AND 3600),           -- how long an approval can be used
  break_glass_after_s bigint  NOT NULL DEFAULT 600   CHECK (break_glass_after_s BETWEEN 1 AND 86400),   -- only for marking as paid
  resume_life_s       bigint  NOT NULL DEFAULT 900   CHECK (resume_life_s BETWEEN 1 AND 900),           -- how long a retry request can be claimed
  resume_answer_s     bigint  NOT NULL DEFAULT 60    CHECK (resume_answer_s BETWEEN 1 AND 900),         -- after this, a retry request counts as unanswered
  key_margin_s        bigint  NOT NULL DEFAULT 3600  CHECK (key_margin_s BETWEEN 0 AND 86400),
  max_key_retention_s bigint  NOT NULL DEFAULT 86400 CHECK (max_key_retention_s BETWEEN 1 AND 7776000),
  absence_gap_s       bigint  NOT NULL DEFAULT 290   CHECK (absence_gap_s BETWEEN 1 AND 86400),         -- just under five minutes, because lookups vary in duration
  absence_gap_max_s   bigint  NOT NULL DEFAULT 1860  CHECK (absence_gap_max_s BETWEEN 1 AND 86400),
  settle_s            bigint  NOT NULL DEFAULT 120   CHECK (settle_s BETWEEN 0 AND 86400)               -- the wait after the last attempt, and after the key expires
);
COMMENT ON TABLE unstuck.limits IS 'Limits that a client can tighten but never loosen. One row, changed by unstuck.set_limit.';
INSERT INTO unstuck.limits (one) VALUES (true) ON CONFLICT (one) DO NOTHING;

CREATE TABLE IF NOT EXISTS unstuck.approval_limit (
  currency text        PRIMARY KEY CHECK (currency ~ '^[A-Z]{3}$'),
  amount   bigint      NOT NULL CHECK (amount >= 0),   -- minor units; this amount or more needs approval
  set_at   timestamptz NOT NULL,
  set_by   text        NOT NULL
);
COMMENT ON TABLE unstuck.approval_limit IS 'In production, marking a payment as paid or failed needs approval at or above this amount. A currency without a row always needs approval.';

-- How long after its creation a payment may still be sent, for services that store no lease and no
-- attempt. NULL means that it is not known.
ALTER TABLE unstuck.limits ADD COLUMN IF NOT EXISTS last_send_after_s bigint CHECK (last_send_after_s BETWEEN 1 AND 7776000);

REVOKE ALL ON unstuck.environment, unstuck.action_log, unstuck.limits, unstuck.approval_limit FROM PUBLIC;
GRANT SELECT ON unstuck.environment, unstuck.action_log, unstuck.limits, unstuck.approval_limit TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.action_log, unstuck.environment, unstuck.approval_limit TO unstuck_definer;
GRANT SELECT ON unstuck.limits TO unstuck_definer;

CREATE OR REPLACE FUNCTION unstuck.refuse_change() RETURNS trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RAISE EXCEPTION '%.% is append-only, so % is not allowed', TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_OP USING ERRCODE = 'insufficient_privilege';
END
$body$;

CREATE OR REPLACE TRIGGER only_grows BEFORE UPDATE OR DELETE OR TRUNCATE ON unstuck.action_log
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.action_log ENABLE ALWAYS TRIGGER only_grows;

-- The canonical text of a row, independent of session settings. The hash chain is computed over
-- this text.
CREATE OR REPLACE FUNCTION unstuck.log_text(l unstuck.action_log) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN pg_catalog.jsonb_build_array(
    l.id, pg_catalog.to_char(l.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"'), l.entry, l.action, l.scope, l.key, l.operator,
    l.session_role, l.application, l.environment, l.plan_hash, l.reason, l.ticket, l.result, l.detail, l.intent_id, l.evidence_id, l.data
  )::text;
END
$body$;

-- Locks the audit log until the end of the transaction, because each row's number and hash depend
-- on the previous row. The lock is on a row that no user can lock directly. A session that holds it
-- and goes idle is disconnected, so that a forgotten transaction blocks nobody.
CREATE OR REPLACE FUNCTION unstuck.lock_log() RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s'
AS $body$
DECLARE
  silence text := pg_catalog.current_setting('idle_in_transaction_session_timeout');
BEGIN
  PERFORM 1 FROM unstuck.limits l WHERE l.one FOR UPDATE;
  IF silence = '0' OR silence::interval > interval '15 seconds' THEN
    PERFORM pg_catalog.set_config('idle_in_transaction_session_timeout', '15s', true);
  END IF;
END
$body$;

-- Names the database user that has locked the audit log, for the message that everybody else gets.
CREATE OR REPLACE FUNCTION unstuck.log_holder() RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT coalesce((
    SELECT pg_catalog.format(' (database user %s, process %s, holds the audit log''s lock)', a.usename, a.pid)
    FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid
    WHERE l.locktype = 'relation' AND l.relation = 'unstuck.limits'::pg_catalog.regclass AND l.mode = 'RowShareLock'
      AND l.database = (SELECT d.oid FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database())
      AND l.pid <> pg_catalog.pg_backend_pid() AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_locks w WHERE w.pid = l.pid AND NOT w.granted)
    ORDER BY a.pid LIMIT 1), '')
$body$;

-- Returns a message if a field of the call is too long, otherwise NULL. One huge note would make
-- the audit log permanently unreadable. The rows of a settlement report are limited where they are
-- read.
CREATE OR REPLACE FUNCTION unstuck.too_long(o jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (
    SELECT pg_catalog.format('The %s is %s characters long, but the limit is %s. Nothing was changed. Shorten it and try again.', x.what, x.size, x.most)
    FROM (
      SELECT 0 AS nth, pg_catalog.replace(f.name, '_', ' ') AS what, pg_catalog.length(f.value #>> '{}') AS size,
        CASE WHEN f.name IN ('reason', 'note', 'why', 'failure_reason') THEN 4000 ELSE 500 END AS most
      FROM pg_catalog.jsonb_each(CASE pg_catalog.jsonb_typeof(o) WHEN 'object' THEN o ELSE '{}'::jsonb END) AS f(name, value)
      WHERE pg_catalog.jsonb_typeof(f.value) = 'string'
      UNION ALL
      SELECT 1, 'evidence', pg_catalog.length((o -> 'evidence')::text), 200000
      UNION ALL
      SELECT 2, 'order', pg_catalog.length((o - 'evidence' - 'rows')::text), 100000
    ) x
    WHERE x.size > x.most
    ORDER BY x.nth, x.what
    LIMIT 1
  );
END
$body$;

-- The operator's name for an unverified row: the name that the caller gave, and the database user.
CREATE OR REPLACE FUNCTION unstuck.calls_itself(o jsonb) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT CASE WHEN coalesce(pg_catalog.btrim(o ->> 'operator'), '') IN ('', session_user::text) THEN session_user::text
    ELSE pg_catalog.format('%s (says %s)', pg_catalog.left(pg_catalog.btrim(o ->> 'operator'), 100), session_user) END
$body$;

-- Normalises a name for comparison. Case, spaces, invisible characters and variants of a letter are
-- ignored.
CREATE OR REPLACE FUNCTION unstuck.as_seen(name text) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  name := pg_catalog.regexp_replace(name, E'[\\u0001-\\u0020\\u007f-\\u00a0\\u00ad\\u034f\\u061c\\u115f\\u1160\\u1680\\u17b4\\u17b5\\u180b-\\u180f\\u2000-\\u200f'
    '\\u2028-\\u202f\\u205f-\\u206f\\u2800\\u3000\\u3164\\ufe00-\\ufe0f\\ufeff\\uffa0\\ufff0-\\ufffb\\U0001bca0-\\U0001bca3\\U0001d173-\\U0001d17a\\U000e0000-\\U000e0fff]', '', 'g');
  IF pg_catalog.getdatabaseencoding() = 'UTF8' THEN
    name := pg_catalog.normalize(name, 'NFKC');
  END IF;
  RETURN pg_catalog.lower(name);
END
$body$;

-- Parses a number in a call. Anything else gives NULL, so that a malformed call is refused instead
-- of raising an error.
CREATE OR REPLACE FUNCTION unstuck.number(p text) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN CASE WHEN p ~ '^-?[0-9]{1,18}$' THEN p::bigint END;
END
$body$;

-- Appends a row to the audit log and returns its id. `o` is a call, or the intent that it follows,
-- as jsonb. A call that was refused as too long is logged too: its beginning, and for an oversized
-- document its size and hash.
CREATE OR REPLACE FUNCTION unstuck.append(p_entry text, o jsonb, p_result text, p_detail text, p_intent bigint, p_data jsonb) RETURNS bigint
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  l    unstuck.action_log;
  last unstuck.action_log;
BEGIN
  PERFORM unstuck.lock_log();
  SELECT a.* INTO last FROM unstuck.action_log a ORDER BY a.id DESC LIMIT 1;
  l.id := coalesce(last.id, 0) + 1;
  l.at := pg_catalog.clock_timestamp();
  l.entry := p_entry;
  l.action := pg_catalog.left(coalesce(nullif(o ->> 'action', ''), 'unknown'), 100);
  l.scope := pg_catalog.left(o ->> 'scope', 500);
  l.key := pg_catalog.left(o ->> 'key', 500);
  l.operator := pg_catalog.left(coalesce(nullif(o ->> 'operator', ''), session_user), 500);
  l.session_role := session_user;
  l.application := pg_catalog.current_setting('application_name', true);
  l.environment := coalesce((SELECT e.name FROM unstuck.environment e), '(not named)');
  l.plan_hash := pg_catalog.left(o ->> 'plan_hash', 500);
  l.reason := pg_catalog.left(o ->> 'reason', 4000);
  l.ticket := pg_catalog.left(o ->> 'ticket', 500);
  l.result := pg_catalog.left(p_result, 100);
  l.detail := pg_catalog.left(p_detail, 4000);
  l.intent_id := p_intent;
  l.evidence_id := unstuck.number(o ->> 'evidence_id');
  l.data := CASE WHEN pg_catalog.length(p_data::text) > 200000 THEN pg_catalog.jsonb_build_object('too_long', pg_catalog.length(p_data::text),
    'sha256', pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(p_data::text, 'UTF8')), 'hex')) ELSE p_data END;
  l.prev_hash := coalesce(last.hash, pg_catalog.sha256(''::bytea));
  l.hash := pg_catalog.sha256(l.prev_hash || pg_catalog.convert_to(unstuck.log_text(l), 'UTF8'));
  INSERT INTO unstuck.action_log SELECT l.*;
  RETURN l.id;
END
$body$;

-- Verifies the hash chain: every row must be intact and follow the previous one. The head is the
-- hash of the last row.
CREATE OR REPLACE VIEW unstuck.log_check AS
  SELECT
    l.id,
    l.at,
    l.hash = pg_catalog.sha256(l.prev_hash || pg_catalog.convert_to(unstuck.log_text(l), 'UTF8')) AS intact,
    l.id = coalesce(pg_catalog.lag(l.id) OVER w, 0) + 1
      AND l.prev_hash = coalesce(pg_catalog.lag(l.hash) OVER w, pg_catalog.sha256(''::bytea)) AS follows,
    pg_catalog.encode(l.hash, 'hex') AS hash
  FROM unstuck.action_log l
  WINDOW w AS (ORDER BY l.id);
REVOKE ALL ON unstuck.log_check FROM PUBLIC;
GRANT SELECT ON unstuck.log_check TO unstuck_reader;

-- Sets the environment. Only the user who installed the schema, or a superuser, may call it.
CREATE OR REPLACE FUNCTION unstuck.set_environment(p_name text, p_kind text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  IF EXISTS (SELECT 1 FROM unstuck.environment e WHERE e.name = p_name AND e.kind = p_kind) THEN
    RETURN;
  END IF;
  INSERT INTO unstuck.environment (name, kind, set_at, set_by) VALUES (p_name, p_kind, pg_catalog.clock_timestamp(), session_user)
    ON CONFLICT (one) DO UPDATE SET name = excluded.name, kind = excluded.kind, set_at = excluded.set_at, set_by = excluded.set_by;
  PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'set environment'), 'done', p_name || ' (' || p_kind || ')', NULL, NULL);
END
$body$;

-- Changes one of the limits. Only the user who installed the schema, or a superuser, may call it.
CREATE OR REPLACE FUNCTION unstuck.set_limit(p_limit text, p_value bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  IF NOT (SELECT pg_catalog.to_jsonb(l) - 'one' FROM unstuck.limits l) ? p_limit THEN
    RAISE EXCEPTION 'there is no limit called %', p_limit;
  END IF;
  UPDATE unstuck.limits l SET
    approval_wait_s = CASE p_limit WHEN 'approval_wait_s' THEN p_value ELSE l.approval_wait_s END,
    act_window_s = CASE p_limit WHEN 'act_window_s' THEN p_value ELSE l.act_window_s END,
    break_glass_after_s = CASE p_limit WHEN 'break_glass_after_s' THEN p_value ELSE l.break_glass_after_s END,
    resume_life_s = CASE p_limit WHEN 'resume_life_s' THEN p_value ELSE l.resume_life_s END,
    resume_answer_s = CASE p_limit WHEN 'resume_answer_s' THEN p_value ELSE l.resume_answer_s END,
    key_margin_s = CASE p_limit WHEN 'key_margin_s' THEN p_value ELSE l.key_margin_s END,
    max_key_retention_s = CASE p_limit WHEN 'max_key_retention_s' THEN p_value ELSE l.max_key_retention_s END,
    absence_gap_s = CASE p_limit WHEN 'absence_gap_s' THEN p_value ELSE l.absence_gap_s END,
    absence_gap_max_s = CASE p_limit WHEN 'absence_gap_max_s' THEN p_value ELSE l.absence_gap_max_s END,
    settle_s = CASE p_limit WHEN 'settle_s' THEN p_value ELSE l.settle_s END,
    last_send_after_s = CASE p_limit WHEN 'last_send_after_s' THEN p_value ELSE l.last_send_after_s END;
  PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'set limit'), 'done', p_limit || ' = ' || p_value::text, NULL, NULL);
END
$body$;

-- Sets the amount (minor units) at or above which marking a payment as paid or failed needs
-- approval in production. The same users may call it.
CREATE OR REPLACE FUNCTION unstuck.set_approval_limit(p_currency text, p_amount bigint) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  INSERT INTO unstuck.approval_limit (currency, amount, set_at, set_by) VALUES (p_currency, p_amount, pg_catalog.clock_timestamp(), session_user)
    ON CONFLICT (currency) DO UPDATE SET amount = excluded.amount, set_at = excluded.set_at, set_by = excluded.set_by;
  PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'set limit'), 'done', 'approval from ' || p_currency || ' ' || p_amount::text, NULL, NULL);
END
$body$;

CREATE TABLE IF NOT EXISTS unstuck.accepted_privilege (
  name     text PRIMARY KEY,   -- as unstuck doctor prints it
  relation regclass
);
COMMENT ON TABLE unstuck.accepted_privilege IS 'The privileges beyond SELECT and EXECUTE that an operator may have in production.';
REVOKE ALL ON unstuck.accepted_privilege FROM PUBLIC;
GRANT SELECT ON unstuck.accepted_privilege TO unstuck_reader;
GRANT SELECT, INSERT ON unstuck.accepted_privilege TO unstuck_definer;

-- Accepts a privilege that the owner cannot take from the operators, such as one that the host gives to PUBLIC. The
-- same users may call it. A privilege through which a mapped table or this schema can be written is refused.
CREATE OR REPLACE FUNCTION unstuck.accept_privilege(p_name text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  target text := pg_catalog.substring(p_name, '^(?!OWNER)[A-Z]+ on (.+)$');
  held   pg_catalog.pg_class;
BEGIN
  SELECT c.* INTO held FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
    WHERE n.nspname || '.' || c.relname = target;
  IF held.oid IS NULL AND p_name !~ '^(EXECUTE as its owner on function|CREATE on schema|CREATE on database|CREATEDB on role|BYPASSRLS on role) ' THEN
    RAISE EXCEPTION '"%" cannot be accepted. Name a privilege on a table, a function or a schema exactly as unstuck doctor prints it', p_name;
  END IF;
  IF p_name ~ ' on (function |schema )?unstuck([. ]|$)' OR held.relkind NOT IN ('r', 'S')
    OR EXISTS (SELECT 1 FROM pg_catalog.aclexplode(held.relacl) g WHERE g.grantee = 'unstuck_books'::pg_catalog.regrole)
    OR EXISTS (SELECT 1 FROM pg_catalog.pg_inherits i WHERE held.oid IN (i.inhrelid, i.inhparent))
    OR EXISTS (
      SELECT 1 FROM pg_catalog.pg_depend d JOIN pg_catalog.pg_rewrite w ON w.oid = d.objid AND d.classid = 'pg_catalog.pg_rewrite'::pg_catalog.regclass
      JOIN pg_catalog.pg_class v ON v.oid = w.ev_class, pg_catalog.aclexplode(v.relacl) g
      WHERE d.refobjid = held.oid AND g.grantee = 'unstuck_books'::pg_catalog.regrole)
  THEN
    RAISE EXCEPTION '"%" cannot be accepted, because it may allow writing to a mapped table or to schema unstuck. Revoke it', p_name;
  END IF;
  INSERT INTO unstuck.accepted_privilege (name, relation) VALUES (p_name, held.oid) ON CONFLICT DO NOTHING;
  IF FOUND THEN
    PERFORM unstuck.append('event', pg_catalog.jsonb_build_object('action', 'accept privilege'), 'done', p_name, NULL, NULL);
  END IF;
END
$body$;

-- A time for a message, with its date unless that is today's.
CREATE OR REPLACE FUNCTION unstuck.shown_time(p_at timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN pg_catalog.to_char(p_at AT TIME ZONE 'UTC',
    CASE WHEN (p_at AT TIME ZONE 'UTC')::date = (pg_catalog.now() AT TIME ZONE 'UTC')::date THEN '' ELSE 'YYYY-MM-DD ' END || 'HH24:MI:SS "UTC"');
END
$body$;

-- Hashes a list of texts, each with its length, in the same way as the console.
CREATE OR REPLACE FUNCTION unstuck.plan_hash(p_parts jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
BEGIN
  RETURN (
    SELECT pg_catalog.encode(pg_catalog.sha256(coalesce(pg_catalog.string_agg(
      pg_catalog.convert_to(pg_catalog.length(pg_catalog.convert_to(x.part, 'UTF8'))::text || ':' || x.part, 'UTF8'), ''::bytea ORDER BY x.nth), ''::bytea)), 'hex')
    FROM pg_catalog.jsonb_array_elements_text(CASE pg_catalog.jsonb_typeof(p_parts) WHEN 'array' THEN p_parts ELSE '[]'::jsonb END) WITH ORDINALITY AS x(part, nth)
  );
END
$body$;
