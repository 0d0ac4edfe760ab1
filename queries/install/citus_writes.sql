-- On Citus only.
--
-- Citus commits a transaction that wrote one worker in a single phase, and the coordinator's own tables after it. A crash in between
-- would leave a payment changed and the audit log without it. Writing a second table of the cluster makes Citus use two phases, so
-- every change updates this row.
CREATE TABLE IF NOT EXISTS unstuck.two_phase_commit (
  one     boolean PRIMARY KEY DEFAULT true CHECK (one),
  changes bigint  NOT NULL DEFAULT 0
);
INSERT INTO unstuck.two_phase_commit (one) VALUES (true) ON CONFLICT (one) DO NOTHING;
REVOKE ALL ON unstuck.two_phase_commit FROM PUBLIC;
GRANT SELECT, UPDATE ON unstuck.two_phase_commit TO unstuck_definer;
