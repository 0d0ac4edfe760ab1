-- Every resume is stored as one decision. If the mapping has [finish], the installed function
-- carries it out at once. Otherwise it waits for the service: for a recoverer (docs/guides/recoverer.md),
-- or for anything else that makes the rows agree with it. A recoverer is never given a correction.

CREATE TABLE IF NOT EXISTS unstuck.decision (
  id             bigint      GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at             timestamptz NOT NULL,
  action         text        NOT NULL CHECK (action IN ('adopt', 'fail', 'reverse', 'not_charged', 'hand_back')),
  scope          text        NOT NULL,
  key            text        NOT NULL,
  payment_id     text,                                 -- NULL: there is no payment row yet
  order_id       text,
  provider       text,
  provider_ref   text,
  amount         bigint,                               -- minor units
  currency       text,
  version        text        NOT NULL,                 -- the row version that was decided on; any other is refused
  words          text,                                 -- the provider's reason, or the basis of the decision
  approval       bigint      REFERENCES unstuck.approval_request (id),
  plan_hash      text        NOT NULL,
  evidence_id    bigint      NOT NULL,
  proof_id       bigint,
  operator       text        NOT NULL,
  session_role   text        NOT NULL,
  reason         text        NOT NULL,
  ticket         text,
  not_after      timestamptz NOT NULL,
  intent_id      bigint      NOT NULL,
  state          text        NOT NULL DEFAULT 'open' CHECK (state IN ('open', 'taken', 'finished', 'refused', 'withdrawn', 'expired')),
  state_at       timestamptz NOT NULL,
  worker         text,
  worker_role    text,
  detail         text,
  attempt        bigint      NOT NULL DEFAULT -1,      -- -1 if the schema does not count attempts
  carried_out_by text        NOT NULL DEFAULT 'service' CHECK (carried_out_by IN ('service', 'function')),
  correction     text        CHECK (correction IN ('failed_row', 'waiting_order', 'refunded_row', 'refunded_double')),
  is_further_record boolean  NOT NULL DEFAULT false    -- an earlier decision has finished another record of this payment with this charge
);
COMMENT ON TABLE unstuck.decision IS 'Operators'' decisions about payments. Rows are never deleted. Only their state changes, and the audit log records every change.';
CREATE UNIQUE INDEX IF NOT EXISTS uq_decision_payment ON unstuck.decision (payment_id) WHERE state IN ('open', 'taken');
CREATE UNIQUE INDEX IF NOT EXISTS uq_decision_operation ON unstuck.decision (scope, key) WHERE state IN ('open', 'taken');
CREATE INDEX IF NOT EXISTS ix_decision_operation ON unstuck.decision (scope, key, id);
CREATE INDEX IF NOT EXISTS ix_decision_at ON unstuck.decision (at) WHERE carried_out_by = 'service';
-- A correction may name the charge of an earlier decision about the same operation. `finish` refuses that of another operation.
CREATE UNIQUE INDEX IF NOT EXISTS uq_decision_ref ON unstuck.decision (provider, provider_ref)
  WHERE action = 'adopt' AND state IN ('open', 'taken', 'finished') AND correction IS NULL AND NOT is_further_record;
CREATE INDEX IF NOT EXISTS ix_decision_ref ON unstuck.decision (provider_ref) WHERE action = 'adopt';
-- Where an order may be paid several times, `give_back` leaves the order out.
CREATE UNIQUE INDEX IF NOT EXISTS uq_decision_order ON unstuck.decision (order_id) WHERE action = 'hand_back' AND state IN ('open', 'taken');

REVOKE ALL ON unstuck.decision FROM PUBLIC;
GRANT SELECT ON unstuck.decision TO unstuck_reader;
GRANT SELECT, INSERT, UPDATE (state, state_at, worker, worker_role, detail) ON unstuck.decision TO unstuck_definer;
CREATE OR REPLACE TRIGGER only_grows BEFORE DELETE OR TRUNCATE ON unstuck.decision
  FOR EACH STATEMENT EXECUTE FUNCTION unstuck.refuse_change();
ALTER TABLE unstuck.decision ENABLE ALWAYS TRIGGER only_grows;
