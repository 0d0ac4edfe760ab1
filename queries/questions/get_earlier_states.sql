-- The states that releases before 0.4.0 have stored, under any key. They hold those releases' open findings.
-- No parameters.
SELECT s.state FROM unstuck.live_state s WHERE s.state ->> 'version' IN ('1', '2') ORDER BY s.at DESC LIMIT 100
