-- The guard around `sql` of [finish]. It runs the team's statements one by one, and judges what each has done, in the same
-- transaction. An exception with the SQLSTATE UN001 undoes them all. Its message names statements and tables, and never a value.
--
-- The server counts the row versions that a transaction writes in each table, also in triggers and functions, and pg_locks names
-- the tables that it has used. The counts include earlier transactions of the session, so only their differences are used.

-- The first of these schemas in which somebody can create objects who is no administrator and may be an operator, or NULL.
CREATE OR REPLACE FUNCTION unstuck.open_schema(p_names text[]) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT pg_catalog.min(n.nspname::text) FROM pg_catalog.pg_namespace n
  WHERE n.nspname = ANY (p_names) AND EXISTS (
    SELECT 1 FROM pg_catalog.pg_roles r
    WHERE (pg_catalog.pg_has_role(r.oid, 'unstuck_operator', 'MEMBER') OR pg_catalog.pg_has_role(r.oid, 'unstuck_approver', 'MEMBER'))
      AND pg_catalog.has_schema_privilege(r.oid, n.oid, 'CREATE')
      AND NOT pg_catalog.pg_has_role(r.oid, (SELECT u.nspowner FROM pg_catalog.pg_namespace u WHERE u.nspname = 'unstuck'), 'MEMBER')
      AND NOT pg_catalog.pg_has_role(r.oid, 'pg_database_owner', 'MEMBER'))
$body$;

-- The numbers of inserted, updated and deleted rows of each of these tables that has any, by its oid.
CREATE OR REPLACE FUNCTION unstuck.row_counts(p_tables oid[]) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT coalesce(pg_catalog.jsonb_object_agg(c.relation, c.counts), '{}')
  FROM (
    SELECT t.relation, ARRAY[pg_catalog.pg_stat_get_xact_tuples_inserted(t.relation), pg_catalog.pg_stat_get_xact_tuples_updated(t.relation),
      pg_catalog.pg_stat_get_xact_tuples_deleted(t.relation)] AS counts
    FROM pg_catalog.unnest(p_tables) AS t (relation)
  ) c
  WHERE c.counts <> '{0, 0, 0}'
$body$;

-- The table for which the rows of this one count: the mapped table from which it inherits, or the top of its partitions.
CREATE OR REPLACE FUNCTION unstuck.counted_table(p_table oid, p_own jsonb) RETURNS oid
LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  above oid := p_table;
BEGIN
  WHILE above IS NOT NULL AND NOT p_own @> pg_catalog.jsonb_build_array(pg_catalog.jsonb_build_object('relation', above)) LOOP
    SELECT i.inhparent INTO above FROM pg_catalog.pg_inherits i WHERE i.inhrelid = above AND i.inhseqno = 1;
  END LOOP;
  RETURN coalesce(above, pg_catalog.pg_partition_root(p_table)::oid, p_table);
END
$body$;

-- What was written between two results of `row_counts`. `p_own` is a result of `service_own_rows`.
CREATE OR REPLACE FUNCTION unstuck.rows_written(p_before jsonb, p_after jsonb, p_own jsonb)
RETURNS TABLE (relation oid, inserted bigint, updated bigint, deleted bigint)
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT unstuck.counted_table(a.key::oid, p_own),
    pg_catalog.sum((a.value -> 0)::bigint - coalesce((p_before -> a.key -> 0)::bigint, 0))::bigint,
    pg_catalog.sum((a.value -> 1)::bigint - coalesce((p_before -> a.key -> 1)::bigint, 0))::bigint,
    pg_catalog.sum((a.value -> 2)::bigint - coalesce((p_before -> a.key -> 2)::bigint, 0))::bigint
  FROM pg_catalog.jsonb_each(p_after) a
  WHERE a.value IS DISTINCT FROM p_before -> a.key
  GROUP BY 1
$body$;

-- What is wrong with the way in which the transaction has used its tables so far, or NULL. `p_tables` were there before the SQL ran.
CREATE OR REPLACE FUNCTION unstuck.misused_table(p_tables oid[], OUT why text, OUT written oid[])
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  emptied  oid;
  remote   oid;
  secured  oid[];
  updated  oid[];
  hidden   text;
BEGIN
  WITH held AS MATERIALIZED (
    SELECT l.relation, l.mode FROM pg_catalog.pg_locks l
    WHERE l.pid = pg_catalog.pg_backend_pid() AND l.locktype = 'relation' AND l.relation = ANY (p_tables)
  )
  SELECT pg_catalog.array_agg(l.relation) FILTER (WHERE l.mode = 'RowExclusiveLock'),
    pg_catalog.min(l.relation) FILTER (WHERE l.mode = 'AccessExclusiveLock'),
    pg_catalog.min(l.relation) FILTER (WHERE l.mode = 'RowExclusiveLock' AND c.relkind = 'f'),
    -- The check of a foreign key locks as FOR UPDATE does, but sees every row.
    pg_catalog.array_agg(l.relation) FILTER (WHERE c.relrowsecurity AND NOT c.relispartition AND (l.mode <> 'RowShareLock' OR NOT EXISTS (
      SELECT 1 FROM pg_catalog.pg_constraint k JOIN held w ON w.mode = 'RowExclusiveLock'
      WHERE k.contype = 'f' AND (w.relation, l.relation) IN ((k.conrelid, k.confrelid), (k.confrelid, k.conrelid))))),
    pg_catalog.array_agg(l.relation) FILTER (WHERE c.relrowsecurity AND l.mode = 'RowExclusiveLock')
  INTO written, emptied, remote, secured, updated
  FROM held l LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation;
  IF secured IS NOT NULL THEN
    hidden := unstuck.team_hidden(secured, updated);
  END IF;
  written := ARRAY(SELECT DISTINCT w.relation FROM pg_catalog.unnest(written) AS w (relation));
  why := CASE
    WHEN emptied IS NOT NULL THEN pg_catalog.format('truncated, altered, dropped or locked all of %s. Nothing may be deleted', emptied::pg_catalog.regclass)
    WHEN remote IS NOT NULL THEN pg_catalog.format('wrote to the foreign table %s, whose rows cannot be counted. Use a command', remote::pg_catalog.regclass)
    WHEN hidden IS NOT NULL THEN pg_catalog.format('used %s, where row security may hide rows. For each of these tables, have its owner run: '
      'CREATE POLICY unstuck_own_sql ON name TO unstuck_sql USING (true)', hidden)
  END;
END
$body$;

-- What is wrong with the rows that one statement has written, or NULL. `p_ran` is the result of `team_statement`, and `p_own_before`
-- and `p_own_after` are those of `service_own_rows`. The mapped tables `p_idle` have nothing to write for this operation.
CREATE OR REPLACE FUNCTION unstuck.wrong_rows(p_ran jsonb, p_before jsonb, p_after jsonb, p_own_before jsonb, p_own_after jsonb, p_idle oid[]) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  WITH written AS (
    SELECT w.* FROM unstuck.rows_written(p_before, p_after, p_own_before) w
  ),
  -- One table may be mapped twice, as the payments and as the orders.
  own AS (
    SELECT b.relation, pg_catalog.bool_or(b.has_filter) AS has_filter, pg_catalog.bool_or(b.place IS NULL) AS lacks_row,
      pg_catalog.bool_or(b.place IS NOT NULL AND a.place IS NULL) AS has_lost_row,
      pg_catalog.count(DISTINCT (b.home, b.place)) FILTER (WHERE b.place IS NOT NULL AND (a.home, a.place) IS DISTINCT FROM (b.home, b.place)) AS changed,
      pg_catalog.count(DISTINCT (b.home, b.place)) FILTER (WHERE a.home <> b.home) AS moved
    FROM pg_catalog.jsonb_to_recordset(p_own_before) AS b (role text, relation oid, has_filter boolean, home oid, place text)
    JOIN pg_catalog.jsonb_to_recordset(p_own_after) AS a (role text, home oid, place text) ON a.role = b.role
    GROUP BY b.relation
  ),
  named AS (
    SELECT s.kind, s.relation, s.written AS direct, pg_catalog.count(*) FILTER (WHERE s.written IS NULL) OVER same AS statements,
      coalesce(pg_catalog.sum(s.written) OVER same, 0) AS outermost
    FROM pg_catalog.jsonb_to_recordset(p_ran -> 'writes') AS s (kind text, relation oid, written bigint)
    WINDOW same AS (PARTITION BY s.kind, s.relation)
  ),
  -- The server tells only the rows of the outermost command. Those inside WITH are taken from the counts of their table.
  counted AS (
    SELECT n.kind, n.relation, CASE WHEN n.direct IS NULL THEN n.statements ELSE 1 END AS most,
      coalesce(n.direct, CASE n.kind WHEN 'INSERT' THEN w.inserted + w.updated ELSE w.updated + w.deleted END - n.outermost, 0) AS count
    FROM named n LEFT JOIN written w ON w.relation = unstuck.counted_table(n.relation, p_own_before)
  ),
  wrong AS (
    -- A row that moves to another partition is deleted there and inserted here.
    SELECT 1 AS nth, pg_catalog.format('deleted from %s. Nothing may be deleted, so mark the rows in another way, or use a command', w.relation::pg_catalog.regclass) AS why
    FROM written w LEFT JOIN own o ON o.relation = w.relation
    WHERE w.deleted > coalesce(o.moved, 0)
    UNION ALL
    SELECT 2, pg_catalog.format('updated %s rows of %s, where this payment accounts for %s. A WHERE is too wide, or a function or a trigger writes another row, or the same row twice',
      w.updated + w.deleted, w.relation::pg_catalog.regclass, o.changed)
    FROM written w JOIN own o ON o.relation = w.relation WHERE w.updated + w.deleted <> o.changed
    UNION ALL
    SELECT 3, pg_catalog.format('changed what the mapping finds this payment''s row of %s by', o.relation::pg_catalog.regclass) FROM own o WHERE o.has_lost_row
    UNION ALL
    -- A table with `only` also has rows of other kinds, such as fees.
    SELECT 4, pg_catalog.format('inserted a further row into %s, beside this payment''s own', w.relation::pg_catalog.regclass)
    FROM written w JOIN own o ON o.relation = w.relation WHERE NOT o.has_filter AND w.inserted - w.deleted > o.lacks_row::integer
    UNION ALL
    SELECT 5, pg_catalog.format('wrote %s rows of %s with its %s. If that is meant, put the line "-- any rows" above it', c.count, c.relation::pg_catalog.regclass, c.kind)
    FROM counted c
    WHERE (c.count = 0 AND c.relation <> ALL (p_idle) AND NOT (p_ran -> 'may_be_idle')::boolean) OR (c.kind = 'UPDATE' AND c.count > c.most)
  )
  SELECT w.why FROM wrong w ORDER BY w.nth, w.why LIMIT 1
$body$;

-- What is wrong with the operation's rows after all statements, beyond what `require_served` checks, or NULL.
-- `p_order` is the result of `service_standing` from before them.
CREATE OR REPLACE FUNCTION unstuck.wrong_result(t unstuck.target, p_step text, p_values jsonb, p_order jsonb, p_own_before jsonb, p_own jsonb) RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  after       unstuck.target := unstuck.service_target(t.scope, t.key, NULL);
  stored      jsonb := unstuck.service_read_back(t.scope, t.key, p_values ->> 'payment');
  ordered     jsonb := unstuck.service_standing(t);
  ends        boolean := p_values -> 'ends_order';
  own_payment jsonb := pg_catalog.jsonb_path_query_first(p_own, '$[*] ? (@.role == "payments")');
  own_order   jsonb := pg_catalog.jsonb_path_query_first(p_own, '$[*] ? (@.role == "orders")');
  ranks       text[] := '{advanced, paid, later}';
  is_ok       boolean := CASE WHEN t.record_state = 'open' THEN (stored ->> 'response_code')::integer BETWEEN 200 AND 299 END;
BEGIN
  IF after.has_payment AND t.payment_id IS NOT NULL THEN
    after := unstuck.service_target(t.scope, t.key, t.payment_id);
  END IF;
  RETURN CASE
    WHEN p_step = 'adopt' AND own_payment -> 'place' = 'null'
      THEN 'no payment row would store the charge'
    WHEN EXISTS (
      SELECT 1 FROM (VALUES (t.stored_ref, after.stored_ref), (t.provider_ref, after.provider_ref)) AS r (old, new)
      WHERE r.new IS DISTINCT FROM r.old AND (p_values -> 'refs' ? r.new) IS NOT TRUE)
      THEN 'the rows would store another id than that of their charge. Write {ref}, without quotes'
    WHEN (own_payment ->> 'amount')::bigint <> t.amount OR after.amount <> t.amount OR after.currency <> t.currency
      THEN 'the payment would have another amount or currency'
    WHEN t.payment_id IS NOT NULL AND t.order_id IS NOT NULL AND after.order_id IS DISTINCT FROM t.order_id
      THEN 'the payment would belong to another order'
    WHEN p_step = 'adopt' AND t.record_state = 'open' AND after.record_state = 'done' AND (NOT is_ok OR stored ->> 'record_status' <> 'done')
      THEN 'the record would replay a failure'
    WHEN p_step = 'fail' AND is_ok AND after.payment_id IS NULL
      THEN 'the record would replay a success'
    -- An order that is its own payment changes with it.
    WHEN p_step = 'fail' AND NOT ends AND own_order -> 'relation' IS DISTINCT FROM own_payment -> 'relation'
        AND own_order -> 'content' <> pg_catalog.jsonb_path_query_first(p_own_before, '$[*] ? (@.role == "orders").content')
      THEN pg_catalog.format('order %s would change, although another payment has paid it or still may. Add AND {ends_order} to that statement', t.order_id)
    WHEN ordered ->> 'order_status' IS NOT DISTINCT FROM p_order ->> 'order_status' AND ordered ->> 'order_standing' = p_order ->> 'order_standing'
      THEN NULL
    WHEN p_step = 'fail' AND ordered ->> 'order_standing' IN ('paid', 'later')
      THEN pg_catalog.format('order %s would be paid by a failed payment', t.order_id)
    WHEN p_step = 'adopt' AND ordered ->> 'order_standing' IN ('cancelled', 'expired')
      THEN pg_catalog.format('order %s would be given up, although it is paid', t.order_id)
    WHEN p_step = 'adopt' AND NOT ends AND p_order ->> 'order_standing' <> 'missing'
        AND (pg_catalog.array_position(ranks, ordered ->> 'order_standing') > pg_catalog.array_position(ranks, p_order ->> 'order_standing')) IS NOT TRUE
      THEN pg_catalog.format('order %s would go back from %s. Add AND {ends_order} to that statement', t.order_id, p_order ->> 'order_status')
  END;
END
$body$;

-- Says why a statement failed. The server's message is passed on only if it names objects. One from inside a function may quote a
-- customer's data, whatever its SQLSTATE.
CREATE OR REPLACE FUNCTION unstuck.failure_of_statement(p_state text, p_message text, p_stack text, p_table text, p_constraint text) RETURNS text
LANGUAGE sql IMMUTABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
  SELECT coalesce('failed in your function ' || f.name, 'failed') || CASE
    WHEN p_state = '42501' AND (f.name IS NULL OR p_message ~ '^permission denied for (table|view|schema|sequence|function) ')
      THEN pg_catalog.format(': %s. It runs as unstuck_sql, which may remove no rows. If that object is new, run unstuck install --apply', p_message)
    WHEN pg_catalog.starts_with(p_state, '42') AND f.name IS NULL THEN ': ' || p_message
    WHEN p_state IN ('42P01', '42883') THEN ': it names a table or a function that is not on the search path of unstuck_sql'
    WHEN pg_catalog.starts_with(p_state, '23') THEN pg_catalog.format(': the constraint %s of %s rejected it', coalesce(nullif(p_constraint, ''), 'NOT NULL'), coalesce(nullif(p_table, ''), 'a type'))
    WHEN pg_catalog.starts_with(p_state, '22') THEN pg_catalog.format(': a value does not fit its type (SQLSTATE %s)', p_state)
    ELSE pg_catalog.format(' with SQLSTATE %s', p_state)
  END
  FROM (SELECT (pg_catalog.regexp_match(p_stack, '^PL/pgSQL \S+ (?!unstuck[.])(\S+[(].*?[)])', 'n'))[1] AS name) f
$body$;

-- Writes a step's rows, and then runs its SQL if the payment's state changes. `written` says how many rows each table got.
CREATE OR REPLACE FUNCTION unstuck.write_with_sql(t unstuck.target, p_step text, p_values jsonb, OUT payment text, OUT written text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
AS $body$
DECLARE
  tables      oid[] := ARRAY(
    SELECT c.oid FROM pg_catalog.pg_class c
    WHERE c.relkind IN ('r', 'p', 'f') AND c.relpersistence <> 't' AND c.relnamespace <> 'pg_catalog'::pg_catalog.regnamespace);
  at_start    jsonb := unstuck.row_counts(tables);
  own_start   jsonb := unstuck.service_own_rows(t);
  ordered     jsonb := unstuck.service_standing(t);
  is_booked   boolean := (t.payment_status = CASE p_step WHEN 'adopt' THEN 'succeeded' ELSE 'failed' END) IS TRUE;
  ends        boolean := p_values -> 'ends_order';
  idle        oid[];
  now_at      unstuck.target := t;
  counts      jsonb := at_start;
  own         jsonb := own_start;
  counts_then jsonb;
  own_then    jsonb;
  used        oid[];
  ran         jsonb := '{}';
  number      integer := 0;
  is_last     boolean := false;
  part        text;
  why         text;
  stack       text;
  subject     text;
  broken      text;
BEGIN
  why := unstuck.open_schema(ARRAY(
    SELECT (pg_catalog.parse_ident(n.name[1]))[1]
    FROM pg_catalog.pg_proc f, pg_catalog.unnest(f.proconfig) AS s (setting), pg_catalog.regexp_matches(pg_catalog.substr(s.setting, 13), '(?:"[^"]*")+|[^, ]+', 'g') AS n (name)
    WHERE f.oid = 'unstuck.team_statement'::pg_catalog.regproc AND pg_catalog.starts_with(s.setting, 'search_path=')));
  IF why IS NOT NULL THEN
    RAISE EXCEPTION 'An operator can create objects in schema %, where `sql` looks its names up. Have the owner revoke that right.', why USING ERRCODE = 'UN001';
  END IF;
  IF NOT pg_catalog.current_setting('track_counts')::boolean THEN
    RAISE EXCEPTION 'This server has track_counts off, so the rows that `sql` writes cannot be counted. Turn it on, or use a command.' USING ERRCODE = 'UN001';
  END IF;
  idle := ARRAY(
    SELECT o.relation FROM pg_catalog.jsonb_to_recordset(own_start) AS o (role text, relation oid)
    GROUP BY o.relation
    HAVING pg_catalog.bool_and(CASE o.role WHEN 'orders' THEN NOT ends WHEN 'payments' THEN t.payment_id IS NULL ELSE t.record_state IS DISTINCT FROM 'open' END));
  p_values := p_values || pg_catalog.jsonb_build_object('earlier_paid', CASE WHEN is_booked THEN unstuck.service_earlier_paid(t) END);
  -- The rows come first, then the statements, and the deferred constraints last.
  LOOP
    part := pg_catalog.format('%s of [finish.%s]', CASE number WHEN 0 THEN 'Writing the rows' ELSE 'Statement ' || number END, p_step);
    BEGIN
      IF number = 0 THEN
        p_values := unstuck.team_rows(t, p_step, p_values);
      ELSE
        ran := CASE WHEN NOT is_booked THEN unstuck.team_statement(p_step, number, p_values) END;
      END IF;
      IF ran IS NULL THEN
        part := pg_catalog.format('The check of the deferred constraints after [finish.%s]', p_step);
        is_last := true;
        ran := unstuck.team_statement(p_step, 0, p_values);
      END IF;
    EXCEPTION
      WHEN SQLSTATE 'UN001' OR serialization_failure OR deadlock_detected OR lock_not_available THEN
        RAISE;
      WHEN OTHERS OR assert_failure THEN
        GET STACKED DIAGNOSTICS stack = PG_EXCEPTION_CONTEXT, subject = TABLE_NAME, broken = CONSTRAINT_NAME;
        RAISE EXCEPTION '% %.', part, unstuck.failure_of_statement(SQLSTATE, SQLERRM, stack, subject, broken) USING ERRCODE = 'UN001';
    END;
    SELECT m.why, m.written INTO why, used FROM unstuck.misused_table(tables) m;
    counts_then := counts;
    counts := counts || unstuck.row_counts(used);
    -- A statement may have inserted the payment, which the later ones then know as {payment}.
    IF now_at.payment_id IS NULL AND counts <> counts_then THEN
      now_at.payment_id := coalesce(p_values ->> 'payment', (unstuck.service_target(t.scope, t.key, NULL)).payment_id, (
        SELECT pg_catalog.min(h.holder #>> '{}')
        FROM pg_catalog.jsonb_path_query(unstuck.service_holders(ARRAY(SELECT pg_catalog.jsonb_array_elements_text(p_values -> 'refs'))), '$.*[*].payment') AS h (holder)));
      p_values := p_values || pg_catalog.jsonb_build_object('payment', now_at.payment_id);
    END IF;
    own_then := own;
    own := unstuck.service_own_rows(now_at);
    ran := ran || pg_catalog.jsonb_build_object('may_be_idle', NOT ends AND ran @> '{"asks_about_order": true}');
    why := coalesce(why, unstuck.wrong_rows(ran, counts_then, counts, own_then, own, idle));
    IF why IS NOT NULL THEN
      RAISE EXCEPTION '% %.', part, why USING ERRCODE = 'UN001';
    END IF;
    EXIT WHEN is_last;
    number := number + 1;
  END LOOP;
  why := unstuck.wrong_result(t, p_step, p_values, ordered, own_start, own);
  IF why IS NOT NULL THEN
    RAISE EXCEPTION 'After the writes of [finish.%] %.', p_step, why USING ERRCODE = 'UN001';
  END IF;
  payment := now_at.payment_id;
  SELECT 'rows written: ' || pg_catalog.string_agg(c.relname || ' ' || (w.inserted + w.updated), ', ' ORDER BY c.relname) INTO written
    FROM unstuck.rows_written(at_start, counts, own) w JOIN pg_catalog.pg_class c ON c.oid = w.relation;
END
$body$;
