-- Whether the writes of [finish] may lock other rows than those which a shared transaction locks beforehand.
-- $1 jsonb: the statements.
WITH RECURSIVE statements AS (
  SELECT pg_catalog.to_regclass(s.qualified)::oid AS id, s.privilege, s.columns
  FROM pg_catalog.jsonb_to_recordset($1::jsonb) AS s (qualified text, privilege text, columns text[])
  WHERE s.privilege <> 'SELECT'
),
-- A partition can have triggers, rules and foreign keys of its own.
written AS (
  SELECT s.id, s.privilege, s.columns FROM statements s
  UNION
  SELECT i.inhrelid, w.privilege, w.columns FROM written w JOIN pg_catalog.pg_inherits i ON i.inhparent = w.id
),
-- The columns that get a value, which in a new row includes those with a default.
assigned AS (
  SELECT w.id, a.attnum, a.attname <> ALL (w.columns) AS is_default
  FROM written w JOIN pg_catalog.pg_attribute a ON a.attrelid = w.id
  WHERE a.attname = ANY (w.columns) OR (w.privilege = 'INSERT' AND a.atthasdef)
)
SELECT EXISTS (
    -- The triggers of keys are left out. 28 has the bits of the three events that concern a row.
    SELECT 1 FROM written w JOIN pg_catalog.pg_trigger g ON g.tgrelid = w.id
    WHERE g.tgenabled <> 'D' AND g.tgtype & 28 <> 0
      AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_constraint k WHERE k.oid = g.tgconstraint AND k.contype <> 't'))
  -- A view has a rule too, so the triggers of its tables need no search.
  OR EXISTS (SELECT 1 FROM written w JOIN pg_catalog.pg_rewrite r ON r.ev_class = w.id WHERE r.ev_enabled <> 'D')
  OR EXISTS (
    -- A foreign key locks the row that it refers to, such as an account. Those of the updated tables are locked already.
    SELECT 1 FROM assigned a JOIN pg_catalog.pg_constraint k ON k.conrelid = a.id AND k.contype = 'f' AND a.attnum = ANY (k.conkey)
    WHERE k.confrelid NOT IN (SELECT w.id FROM written w WHERE w.privilege = 'UPDATE'))
  OR EXISTS (
    -- A default can run the team's own code, as for an invoice number without gaps.
    SELECT 1 FROM assigned a
    JOIN pg_catalog.pg_attrdef e ON e.adrelid = a.id AND e.adnum = a.attnum AND a.is_default
    JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_attrdef'::regclass AND d.objid = e.oid AND d.refclassid = 'pg_catalog.pg_proc'::regclass
    JOIN pg_catalog.pg_proc f ON f.oid = d.refobjid AND f.provolatile = 'v'
    JOIN pg_catalog.pg_language l ON l.oid = f.prolang AND l.lanname NOT IN ('c', 'internal'))
