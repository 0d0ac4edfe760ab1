-- The state that live reconciliation stored after its last run.
-- $1 text: the hash of database, mapping, provider address and key.
SELECT s.state FROM unstuck.live_state s WHERE s.key = $1::text
