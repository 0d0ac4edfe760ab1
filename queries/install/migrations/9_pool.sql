-- Migration to version 9: the charges that were read for earlier statements join the pool, and two functions are replaced.

INSERT INTO unstuck.stated_charge (evidence_id, provider, ref, amount, reference, charge)
SELECT r.* FROM unstuck.evidence e, unstuck.stated_charge_of(e) r
WHERE NOT EXISTS (SELECT 1 FROM unstuck.stated_charge) AND e.steps @? '$[*].statement.charge.ref'
ORDER BY e.id;

DROP FUNCTION IF EXISTS unstuck.as_stated(unstuck.evidence);
DROP FUNCTION IF EXISTS unstuck.stated_absence_obstacle(jsonb, unstuck.target, unstuck.evidence, text);
