//! The bodies of the functions that lock and write a service's rows.

use std::fmt::Write as _;

use strum::VariantArray as _;

use super::render::{ColumnValue, PLACEHOLDER_VALUES_VARIABLE, placeholder_values_sql};
use super::same_row::DuplicateRowCheck;
use super::statement::{
    WriteStatement, WriteTarget, direct_write_statements, find_table_with_lease_columns,
};
use super::{DirectWriteAction, Placeholder};
use crate::sql::{quote_identifier, quote_literal};
use crate::template::QueryTemplates;
use crate::{ColumnRoleSource, Relation, Schema, zone};

/// The clause that ends a PL/pgSQL `RAISE` whose message is shown to the operator as the reason for a refusal.
const REFUSAL_ERRCODE_CLAUSE: &str = "USING ERRCODE = 'UN001'";

/// How long an action waits for a row that the service has locked.
pub(crate) const LOCK_TIMEOUT: &str = "3s";

/// Makes a team's SQL give up a lock long before the server looks for a deadlock, so that the live service never loses one.
pub(super) const WAIT_BRIEFLY: &str = "PERFORM set_config('lock_timeout', \
    least(200, ceil(200 * extract(epoch FROM current_setting('deadlock_timeout')::interval)))::text, true);";

const PAYMENT_NOT_FINAL_CONDITION: &str =
    "p_target.payment_status IN ('created', 'pending', 'unknown')";

const PAYMENT_FAILED_CONDITION: &str = "p_target.payment_status = 'failed'";

/// The database role that writes a step's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writer {
    /// `unstuck_books`, which may write only the columns that `[finish]` names.
    Books,
    /// `unstuck_sql`, with which the service's triggers work as they are.
    Sql,
}

impl Writer {
    pub(crate) fn of(schema: &Schema, step: DirectWriteAction) -> Self {
        if schema.has_own_sql() && step.marks_paid_or_failed() {
            return Self::Sql;
        }
        Self::Books
    }
}

/// Returns the body of the SQL function `service_writes(p_target, p_step)`, which says whether the installed function
/// writes this `[finish]` step for this payment operation.
pub(crate) fn can_write_function_body(schema: &Schema) -> String {
    let has_lease = match find_table_with_lease_columns(schema) {
        Some(Relation::IdempotencyKeys) => "(p_target).record_state = 'open'",
        _ => "(p_target).payment_id IS NOT NULL",
    };
    let written = DirectWriteAction::VARIANTS
        .iter()
        .filter(|step| schema.writes_step(**step));
    let cases = written.map(|step| match step {
        // The command writes every payment whose state changes.
        _ if schema.mapping.command(*step).is_some() => {
            let state = if *step == DirectWriteAction::Adopt {
                "succeeded"
            } else {
                "failed"
            };
            format!(
                " OR (p_step = '{}' AND (p_target).payment_status = '{state}')",
                step.as_str()
            )
        }
        DirectWriteAction::Adopt | DirectWriteAction::Fail => {
            format!(" OR p_step = '{}'", step.as_str())
        }
        DirectWriteAction::Hold | DirectWriteAction::Release => {
            format!(" OR (p_step = '{}' AND {has_lease})", step.as_str())
        }
    });
    format!("SELECT (false{}) IS TRUE", cases.collect::<String>())
}

/// `service_lock_rows(scope, key, order)`: locks the record, then its order, then the payments of the operation and of its order.
///
/// The order comes before the payments, so that a payment which the service records under the order's lock is seen and locked too.
/// Locking needs a right to update, so only tables that `[finish]` updates are locked. Where the service carries a decision
/// out, it locks its own rows, and the decision is checked again then. Each row has its own statement, because Citus locks in one
/// shard at a time.
pub(crate) fn lock_rows_function_body(
    schema: &Schema,
    templates: &QueryTemplates<'_>,
    lock: &str,
) -> String {
    let mut body =
        "#variable_conflict use_column\nDECLARE\n  unstuck_row record;\nBEGIN\n".to_owned();
    if schema.writes_on_citus() {
        // These settings last for the whole action. Citus finds a tenant's shard only in a plan for the actual
        // values, and workers get only the settings of a SET LOCAL.
        writeln!(
            body,
            "  SET LOCAL plan_cache_mode = force_custom_plan;\n  SET LOCAL citus.propagate_set_commands = 'local';\n  SET LOCAL lock_timeout = '{LOCK_TIMEOUT}';"
        )
        .ok();
    }
    if schema.has_own_sql() {
        writeln!(body, "  {WAIT_BRIEFLY}").ok();
    }
    if schema.updates_relation(Relation::IdempotencyKeys) {
        let record = idempotency_key_condition(schema, Relation::IdempotencyKeys, "$1", "$2");
        let keys = schema.qualified_table_name(Relation::IdempotencyKeys);
        writeln!(body, "  PERFORM 1 FROM {keys} AS t WHERE {record} {lock};").ok();
    }
    for relation in [Relation::Orders, Relation::Payments] {
        let ids = templates.render_file(&format!(
            "install/service/{}_to_lock.sql",
            relation.as_str()
        ));
        let Some(ids) = ids.ok().filter(|_| schema.updates_relation(relation)) else {
            continue;
        };
        let bound = schema.mapped_relation(relation);
        let id = bound.comparable_id_sql(bound.column_role_source("id"));
        writeln!(
            body,
            "  FOR unstuck_row IN\n{}\n  LOOP\n    \
             PERFORM 1 FROM {} AS t WHERE {id} = unstuck_row.id{}{} {lock};\n  END LOOP;",
            ids.sql(),
            schema.qualified_table_name(relation),
            schema.row_in_tenant_clause(relation, "unstuck_row.tenant"),
            row_filter_clause(schema, relation)
        )
        .ok();
    }
    body + "END"
}

/// `service_write(p_target, p_step, p_values)`: runs the statements of a step, and returns the payment's id. For
/// [`Writer::Sql`] it is `team_rows`, which returns the values of all placeholders, and leaves deferred constraints to the guard.
///
/// The caller holds the locks, and has compared the rows with the versions that the plan was made for. It sets `order_write` in
/// `p_values` to `all` or `keep_status` if the order is to be written. Values are computed in UTC, and written in the team's zone,
/// in which its triggers and defaults expect to run.
pub(crate) fn write_rows_function_body(schema: &Schema, writer: Writer) -> String {
    let mut body = format!(
        "#variable_conflict use_column\nDECLARE\n  {PLACEHOLDER_VALUES_VARIABLE} jsonb := {};\n  unstuck_zone text := {};\n  \
         unstuck_column text;\n  unstuck_rows bigint;\nBEGIN\n",
        placeholder_values_sql(schema),
        zone::application_time_zone_sql(schema)
    );
    if writer == Writer::Sql {
        writeln!(body, "  {WAIT_BRIEFLY}").ok();
    }
    for step in DirectWriteAction::VARIANTS {
        if !schema.writes_step(*step) || Writer::of(schema, *step) != writer {
            continue;
        }
        let all = direct_write_statements(schema, *step);
        writeln!(body, "  IF p_step = '{}' THEN", step.as_str()).ok();
        let uses = |wanted: fn(&Placeholder) -> bool| {
            all.iter()
                .any(|statement| statement.uses_placeholder(wanted))
                || (schema.own_sql(*step)).is_some_and(|sql| sql.placeholders().any(wanted))
        };
        if uses(|placeholder| matches!(placeholder, Placeholder::Record(_))) {
            body.push_str(&load_row_sql(schema, Relation::IdempotencyKeys, "record"));
        }
        if uses(|placeholder| matches!(placeholder, Placeholder::Payment(_))) {
            body.push_str(&load_row_sql(schema, Relation::Payments, "payment_row"));
        }
        for statement in &all {
            body.push_str(&statement_block_sql(schema, *step, statement));
        }
        body.push_str("  END IF;\n");
    }
    let set_zone = set_time_zone_sql(schema, "unstuck_zone");
    let end = match writer {
        Writer::Books => format!(
            "SET CONSTRAINTS ALL IMMEDIATE;\n  RETURN {PLACEHOLDER_VALUES_VARIABLE} ->> 'payment';"
        ),
        Writer::Sql => format!("RETURN {PLACEHOLDER_VALUES_VARIABLE};"),
    };
    body + &format!(
        "  {set_zone}\n  {end}\n\
         EXCEPTION WHEN data_exception OR check_violation OR not_null_violation THEN\n  \
         IF unstuck_column IS NULL THEN\n    RAISE;\n  END IF;\n  \
         RAISE EXCEPTION 'The value that [finish.%] gives % is NULL or does not fit its column (SQLSTATE %). Correct that value or \
         the row that it is computed from, and make a new plan.', p_step, unstuck_column, SQLSTATE {REFUSAL_ERRCODE_CLAUSE};\nEND"
    )
}

/// Returns the statement that sets the time zone until the function ends, also for the triggers on a Citus worker.
fn set_time_zone_sql(schema: &Schema, zone: &str) -> String {
    if schema.is_citus_coordinator() {
        format!("EXECUTE format('SET LOCAL timezone = %L', {zone});")
    } else {
        format!("PERFORM set_config('timezone', {zone}, true);")
    }
}

fn load_row_sql(schema: &Schema, relation: Relation, name: &str) -> String {
    let table = schema.qualified_table_name(relation);
    let own = target_row_condition(schema, relation);
    format!(
        "    {PLACEHOLDER_VALUES_VARIABLE} := {PLACEHOLDER_VALUES_VARIABLE} || jsonb_build_object('{name}', (SELECT to_jsonb(t.*) FROM {table} AS t WHERE {own} LIMIT 1));\n"
    )
}

fn row_filter_clause(schema: &Schema, relation: Relation) -> String {
    match schema.mapped_relation(relation).column_role_source("only") {
        Some(ColumnRoleSource::Where(only)) => format!(" AND ({only})"),
        _ => String::new(),
    }
}

/// Returns the SQL condition that the row `t` of a mapped table has this idempotency scope and key.
fn idempotency_key_condition(
    schema: &Schema,
    relation: Relation,
    scope: &str,
    key: &str,
) -> String {
    let bound = schema.mapped_relation(relation);
    let mut condition = format!(
        "{} = {}",
        bound.comparable_id_sql(bound.column_role_source("key")),
        bound.cast_to_mapped_column_type(key, "key")
    );
    if bound.table.has_column_role("scope") {
        write!(
            condition,
            " AND {} = {}",
            bound.comparable_scope_sql(bound.column_role_source("scope")),
            bound.cast_to_mapped_column_type(scope, "scope")
        )
        .ok();
    }
    condition + &row_filter_clause(schema, relation)
}

/// Returns the SQL condition that the row `t` of a mapped table has this id in the tenant of `p_target`.
fn row_id_condition(schema: &Schema, relation: Relation, id: &str) -> String {
    let bound = schema.mapped_relation(relation);
    format!(
        "{} = {}{}{}",
        bound.comparable_id_sql(bound.column_role_source("id")),
        bound.cast_to_mapped_column_type(id, "id"),
        schema.row_in_tenant_clause(relation, "p_target.tenant"),
        row_filter_clause(schema, relation)
    )
}

/// Returns the SQL condition that the row `t` of a mapped table belongs to the payment operation `p_target`.
pub(crate) fn target_row_condition(schema: &Schema, relation: Relation) -> String {
    if relation == Relation::Payments {
        return row_id_condition(schema, relation, "p_target.payment_id");
    }
    if relation == Relation::Orders {
        return row_id_condition(schema, relation, "p_target.order_id");
    }
    let record = idempotency_key_condition(schema, relation, "p_target.scope", "p_target.key");
    match schema
        .mapped_relation(relation)
        .table
        .column_name_for_role("attempt")
        .filter(|_| relation == Relation::Attempts)
    {
        Some(attempt) => format!(
            "{record} AND t.{} = p_target.attempt",
            quote_identifier(attempt)
        ),
        None => record,
    }
}

/// Whether a step may write a payment that has failed, and its finished record.
fn corrects_failures(schema: &Schema, step: DirectWriteAction) -> bool {
    step == DirectWriteAction::Adopt && schema.may_correct()
}

/// Returns the SQL condition under which the installed function runs one write statement of `[finish]`.
fn statement_precondition_sql(
    schema: &Schema,
    step: DirectWriteAction,
    statement: &WriteStatement,
) -> String {
    match &statement.target {
        WriteTarget::Update(Relation::Payments) if corrects_failures(schema, step) => {
            format!("{PAYMENT_NOT_FINAL_CONDITION} OR {PAYMENT_FAILED_CONDITION}")
        }
        WriteTarget::Update(Relation::IdempotencyKeys) if corrects_failures(schema, step) => {
            format!(
                "p_target.record_state = 'open' OR (p_target.record_state = 'done' AND {PAYMENT_FAILED_CONDITION})"
            )
        }
        WriteTarget::Update(Relation::Payments) if step.marks_paid_or_failed() => {
            PAYMENT_NOT_FINAL_CONDITION.to_owned()
        }
        WriteTarget::Update(Relation::Payments) => "p_target.payment_id IS NOT NULL".to_owned(),
        WriteTarget::Update(Relation::Orders) if step.marks_paid_or_failed() => {
            "p_values ->> 'order_write' IS NOT NULL".to_owned()
        }
        // A hold has no plan line for the order, so it writes only one that is still unpaid.
        WriteTarget::Update(Relation::Orders) => {
            "unstuck.service_standing(p_target) ->> 'order_standing' = 'unpaid'".to_owned()
        }
        WriteTarget::Update(_) => "p_target.record_state = 'open'".to_owned(),
        // Without a charge there is nothing to record, and no amount.
        WriteTarget::InsertPayment => {
            format!(
                "NOT p_target.has_payment AND {PLACEHOLDER_VALUES_VARIABLE} ->> 'ref' IS NOT NULL"
            )
        }
        WriteTarget::Insert(only_from) => {
            let mut condition = "true".to_owned();
            if !only_from.is_empty() {
                let states = only_from
                    .iter()
                    .map(|state| quote_literal(if state == "open" { "pending" } else { state }));
                condition = format!(
                    "p_target.payment_status IN ({})",
                    states.collect::<Vec<_>>().join(", ")
                );
            }
            if schema.table(Relation::Payments).is_some()
                && statement
                    .uses_placeholder(|placeholder| *placeholder == Placeholder::Named("payment"))
            {
                write!(
                    condition,
                    " AND {PLACEHOLDER_VALUES_VARIABLE} ->> 'payment' IS NOT NULL"
                )
                .ok();
            }
            condition
        }
    }
}

/// Returns the PL/pgSQL block that runs one statement. Each value is first assigned to a field of the table's row type,
/// which converts it.
fn statement_block_sql(
    schema: &Schema,
    step: DirectWriteAction,
    statement: &WriteStatement,
) -> String {
    let Some(found) = statement.catalog_table(schema) else {
        return String::new();
    };
    let table = found.qualified_name();
    let values = statement.column_values(schema);
    let mut lines = Vec::new();
    let mut old_row = String::new();
    if let WriteTarget::Update(relation) = statement.target {
        old_row = format!(
            "FROM {table} AS t WHERE {}",
            target_row_condition(schema, relation)
        );
    }
    for value in &values {
        lines.extend(column_assignment_sql(&found.name, value, &old_row));
    }
    lines.push("unstuck_column := NULL;".to_owned());
    lines.push(set_time_zone_sql(schema, "unstuck_zone"));
    match statement.target {
        WriteTarget::Update(relation) => {
            lines.extend(update_row_sql(schema, step, relation, &values));
        }
        WriteTarget::InsertPayment => lines.extend(insert_payment_sql(schema, &values)),
        WriteTarget::Insert(_) => {
            lines.extend(insert_if_missing_sql(
                schema,
                step,
                statement,
                &insert_row_sql(&table, &values),
            ));
        }
    }
    lines.push(set_time_zone_sql(schema, "'UTC'"));
    format!(
        "    IF {} THEN\n      DECLARE\n        unstuck_new {table}%ROWTYPE;\n      BEGIN\n        {}\n      END;\n    END IF;\n",
        statement_precondition_sql(schema, step, statement),
        lines.join("\n        ")
    )
}

pub(super) fn new_row_field_sql(column: &str) -> String {
    format!("unstuck_new.{}", quote_identifier(column))
}

fn column_assignment_sql(table: &str, value: &ColumnValue, old_row: &str) -> Vec<String> {
    let evaluated = |sql: &str| {
        if value.reads_old_row {
            format!("(SELECT {sql} {old_row} LIMIT 1)")
        } else {
            format!("({sql})")
        }
    };
    let name = quote_literal(&format!("{table}.{}", value.column));
    let mut lines = vec![format!("unstuck_column := {name};")];
    for required in &value.required {
        let is_null = evaluated(&format!("{required} IS NULL"));
        lines.push(format!(
            "IF {is_null} THEN RAISE null_value_not_allowed; END IF;"
        ));
    }
    lines.push(format!(
        "{} := {};",
        new_row_field_sql(&value.column),
        evaluated(&value.sql)
    ));
    lines
}

fn update_row_sql(
    schema: &Schema,
    step: DirectWriteAction,
    relation: Relation,
    values: &[ColumnValue],
) -> Vec<String> {
    let is_order_status = |column: &str| {
        relation == Relation::Orders
            && step == DirectWriteAction::Adopt
            && schema
                .order_status_column_source()
                .is_some_and(|status| status.reads_column(column))
    };
    let assignments = values.iter().map(|value| {
        let (column, new) = (quote_identifier(&value.column), new_row_field_sql(&value.column));
        if is_order_status(&value.column) {
            format!("{column} = CASE p_values ->> 'order_write' WHEN 'keep_status' THEN t.{column} ELSE {new} END")
        } else {
            format!("{column} = {new}")
        }
    });
    let mut lines = vec![format!(
        "UPDATE {} AS t SET {} WHERE {};",
        schema.qualified_table_name(relation),
        assignments.collect::<Vec<_>>().join(", "),
        target_row_condition(schema, relation)
    )];
    if relation != Relation::Attempts {
        lines.push("GET DIAGNOSTICS unstuck_rows = ROW_COUNT;".to_owned());
        lines.push(format!(
            "IF unstuck_rows <> 1 THEN RAISE EXCEPTION 'The step would write % rows of {} instead of one. Check the columns that \
             the mapping identifies a row by, its `only`, and the table''s triggers.', unstuck_rows {REFUSAL_ERRCODE_CLAUSE}; END IF;",
            relation.as_str()
        ));
    }
    lines
}

fn insert_row_sql(table: &str, values: &[ColumnValue]) -> String {
    let list = |name: fn(&str) -> String| {
        let names = values.iter().map(|value| name(&value.column));
        names.collect::<Vec<_>>().join(", ")
    };
    format!(
        "INSERT INTO {table} AS t ({}) VALUES ({})",
        list(quote_identifier),
        list(new_row_field_sql)
    )
}

fn insert_payment_sql(schema: &Schema, values: &[ColumnValue]) -> Vec<String> {
    let payments = schema.mapped_relation(Relation::Payments);
    let table = schema.qualified_table_name(Relation::Payments);
    let id = payments.typed_id_sql(payments.column_role_source("id"));
    let is_seen = row_id_condition(
        schema,
        Relation::Payments,
        &format!("({PLACEHOLDER_VALUES_VARIABLE} ->> 'payment')"),
    );
    vec![
        // Citus allows no function in RETURNING that depends on a setting.
        format!(
            "{} RETURNING t.* INTO STRICT unstuck_new;",
            insert_row_sql(&table, values)
        ),
        format!(
            "SELECT {PLACEHOLDER_VALUES_VARIABLE} || jsonb_build_object('payment', {id}, 'payment_row', to_jsonb(t.*)) \
             INTO {PLACEHOLDER_VALUES_VARIABLE} FROM (SELECT (unstuck_new).*) AS t;"
        ),
        format!(
            "IF NOT EXISTS (SELECT 1 FROM {table} AS t WHERE {is_seen}) THEN RAISE EXCEPTION 'The new payment would be outside the \
             mapping''s `only`. Set the columns of that condition in [finish].' {REFUSAL_ERRCODE_CLAUSE}; END IF;"
        ),
    ]
}

/// Returns the SQL lines that insert a row. They skip the insert if the payment is already final and the service has
/// already written that row together with it. Beside a failed payment, such a row may announce the failure or an earlier
/// success, so the correction is refused.
fn insert_if_missing_sql(
    schema: &Schema,
    step: DirectWriteAction,
    statement: &WriteStatement,
    insert: &str,
) -> Vec<String> {
    let mut lines = Vec::new();
    let is_final = format!("NOT {PAYMENT_NOT_FINAL_CONDITION}");
    match (statement.how_to_detect_existing_row(schema, step), statement.catalog_table(schema)) {
        (DuplicateRowCheck::Where { condition, in_tenant, columns }, Some(table)) => {
            let rows = format!("SELECT 1 FROM {} AS t WHERE {condition}", table.qualified_name());
            let exists = format!("EXISTS ({rows})");
            lines.push(format!("unstuck_rows := 0; IF {is_final} THEN unstuck_rows := (EXISTS ({rows}{in_tenant}))::int; END IF;"));
            if corrects_failures(schema, step) {
                lines.push(format!(
                    "IF unstuck_rows > 0 AND {PAYMENT_FAILED_CONDITION} THEN RAISE EXCEPTION 'Table % already has a row of this payment \
                     like the one that [finish.adopt] inserts, so your service may have treated it as paid before. Escalate it.', {} \
                     {REFUSAL_ERRCODE_CLAUSE}; END IF;",
                    quote_literal(&table.name)
                ));
            }
            if step == DirectWriteAction::Adopt {
                lines.extend(pruning_check_sql(schema, statement, &columns, &exists));
            }
            lines.push(format!("IF unstuck_rows = 0 THEN {insert}; END IF;"));
            return lines;
        }
        (DuplicateRowCheck::Unrecognisable, Some(table)) => lines.push(format!(
            "IF {is_final} THEN RAISE EXCEPTION 'The payment is already final, and it cannot be seen whether your service wrote its \
             row of %. Give that row a column with {{payment}}, or limit it to unfinished payments with \"@from\".', {} {REFUSAL_ERRCODE_CLAUSE}; END IF;",
            quote_literal(&table.name)
        )),
        (DuplicateRowCheck::NeverWritten, _) | (_, None) => {}
    }
    lines.push(format!("{insert};"));
    lines
}

/// Returns the SQL lines that count the missing row of a paid payment as written if the table may be pruned. That is so
/// if any of the payments before this one lacks its row, which the condition `exists` finds by `columns`.
fn pruning_check_sql(
    schema: &Schema,
    statement: &WriteStatement,
    columns: &[String],
    exists: &str,
) -> Vec<String> {
    let variable = PLACEHOLDER_VALUES_VARIABLE;
    let earlier = match Writer::of(schema, DirectWriteAction::Adopt) {
        Writer::Books => "unstuck.service_earlier_paid(p_target)",
        Writer::Sql => "nullif(p_values -> 'earlier_paid', 'null')",
    };
    let mut lines = vec![
        "IF unstuck_rows = 0 AND p_target.payment_status = 'succeeded' THEN".to_owned(),
        format!(
            "  DECLARE unstuck_own jsonb := {variable}; unstuck_own_row record := unstuck_new; unstuck_earlier jsonb;"
        ),
        "  BEGIN".to_owned(),
        format!("    FOR unstuck_earlier IN SELECT jsonb_array_elements({earlier}) LOOP"),
        format!("      {variable} := unstuck_own || unstuck_earlier;"),
    ];
    for value in statement.column_values(schema) {
        if columns.contains(&value.column) {
            lines.push(format!(
                "      {} := ({});",
                new_row_field_sql(&value.column),
                value.sql
            ));
        }
    }
    lines.extend([
        format!("      IF NOT {exists} THEN unstuck_rows := 1; END IF;"),
        "    END LOOP;".to_owned(),
        format!("    {variable} := unstuck_own; unstuck_new := unstuck_own_row;"),
        "  END;".to_owned(),
        "END IF;".to_owned(),
    ]);
    lines
}
