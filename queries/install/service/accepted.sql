-- A write that a CHECK constraint rejects stops the installation, and not a plan that has been approved.
-- Each probe selects rows as a statement of [finish] would leave them, without the columns whose values only a real
-- step knows. A constraint that reads such a column is not judged, nor is one that calls a team's function or reads a
-- column that a trigger names.

DO $accepted$
DECLARE
  found    record;
  rejected boolean;
BEGIN
  FOR found IN
    SELECT w.place, w.probe, k.conname, k.conrelid::pg_catalog.regclass AS name, pg_catalog.pg_get_expr(k.conbin, k.conrelid) AS condition
    FROM (VALUES {probes}) AS w (place, name, written, probe)
    JOIN pg_catalog.pg_constraint k ON k.conrelid = w.name::pg_catalog.regclass AND k.contype = 'c'
    CROSS JOIN LATERAL (
      SELECT pg_catalog.array_agg(a.attname::text) AS names FROM pg_catalog.pg_attribute a WHERE a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey)
    ) c
    WHERE (pg_catalog.to_jsonb(k.*) ->> 'conenforced')::boolean IS NOT FALSE AND (w.written IS NULL OR w.written::text[] && c.names)
      AND NOT EXISTS (
        SELECT 1 FROM pg_catalog.pg_depend d
        WHERE d.classid = 'pg_catalog.pg_constraint'::pg_catalog.regclass AND d.objid = k.oid
          AND d.refclassid IN ('pg_catalog.pg_proc'::pg_catalog.regclass, 'pg_catalog.pg_operator'::pg_catalog.regclass))
      AND NOT EXISTS (
        SELECT 1 FROM pg_catalog.pg_trigger g JOIN pg_catalog.pg_proc f ON f.oid = g.tgfoid, pg_catalog.unnest(c.names) AS n (name)
        -- The two lowest bits mean FOR EACH ROW and BEFORE.
        WHERE g.tgtype & 3 = 3 AND g.tgenabled <> 'D'
          AND (g.tgrelid = k.conrelid OR g.tgrelid IN (SELECT i.inhrelid FROM pg_catalog.pg_inherits i WHERE i.inhparent = k.conrelid))
          AND pg_catalog.strpos(pg_catalog.lower(f.prosrc || pg_catalog.encode(g.tgargs, 'escape')), pg_catalog.lower(n.name)) > 0)
  LOOP
    BEGIN
      EXECUTE pg_catalog.format('SELECT pg_catalog.bool_and((%s) IS FALSE) FROM (%s) AS t', found.condition, found.probe) INTO rejected;
    EXCEPTION WHEN syntax_error_or_access_rule_violation OR data_exception OR integrity_constraint_violation OR feature_not_supported THEN
      rejected := NULL;
    END;
    IF rejected THEN
      RAISE EXCEPTION '%: the constraint % of % rejects what this step writes: CHECK %. Set the columns of that constraint as your service does',
        found.place, found.conname, found.name, found.condition;
    END IF;
  END LOOP;
END
$accepted$;
