//! The bodies of the functions that lock and write a service's rows.

use std::fmt::Write as _;

use strum::VariantArray as _;

use super::render::{ColumnValue, VALUES, placeholder_values};
use super::same_row::SameRow;
use super::statement::{Statement, Target, leased_relation, statements};
use super::{Placeholder, Step};
use crate::sql::{literal, quoted};
use crate::template::Templates;
use crate::{Relation, Schema, Source, zone};

/// Ends a RAISE whose message the operator is shown as the reason for a refusal.
const AS_REFUSAL: &str = "USING ERRCODE = 'UN001'";

const IS_UNFINISHED: &str = "p_target.payment_status IN ('created', 'pending', 'unknown')";

/// `service_writes(p_target, p_step)`: whether the function carries the step out on this operation.
pub(crate) fn writes_body(schema: &Schema) -> String {
    let has_lease = match leased_relation(schema) {
        Some(Relation::IdempotencyKeys) => "(p_target).record_state = 'open'",
        _ => "(p_target).payment_id IS NOT NULL",
    };
    let written = Step::VARIANTS
        .iter()
        .filter(|step| !statements(schema, **step).is_empty());
    let cases = written.map(|step| match step {
        Step::Adopt | Step::Fail => format!(" OR p_step = '{}'", step.as_str()),
        Step::Hold | Step::Release => format!(" OR (p_step = '{}' AND {has_lease})", step.as_str()),
    });
    format!("SELECT (false{}) IS TRUE", cases.collect::<String>())
}

/// `service_lock_rows(scope, key, order)`: locks the record, then its order, then the payments of the operation and of its order.
///
/// The order comes before the payments, so that a payment which the service records under the order's lock is seen and locked too.
/// Locking needs a right to update, so only tables that `[finish]` updates are locked. Where the service carries a decision
/// out, it locks its own rows, and the decision is checked again then.
pub(crate) fn lock_body(schema: &Schema, templates: &Templates<'_>) -> String {
    let mut body = "BEGIN\n".to_owned();
    if schema.updates(Relation::IdempotencyKeys) {
        let record = is_record(schema, Relation::IdempotencyKeys, "$1", "$2");
        let keys = schema.whole_name(Relation::IdempotencyKeys);
        writeln!(
            body,
            "  PERFORM 1 FROM {keys} AS t WHERE {record} FOR UPDATE;"
        )
        .ok();
    }
    for relation in [Relation::Orders, Relation::Payments] {
        let ids = templates.fill(&format!(
            "install/service/{}_to_lock.sql",
            relation.as_str()
        ));
        let Some(ids) = ids.ok().filter(|_| schema.updates(relation)) else {
            continue;
        };
        let bound = schema.bound(relation);
        let id = bound.id_raw(bound.source("id"));
        writeln!(
            body,
            "  PERFORM 1 FROM {} AS t WHERE {id} = ANY (ARRAY(\n{})){} ORDER BY {id} FOR UPDATE;",
            schema.whole_name(relation),
            ids.sql(),
            and_only(schema, relation)
        )
        .ok();
    }
    body + "END"
}

/// `service_write(p_target, p_step, p_values)`: runs the statements of a step, and returns the payment's id.
///
/// The caller holds the locks, and has compared the rows with the versions that the plan was made for. It sets `order_write` in
/// `p_values` to `all` or `keep_status` if the order is to be written. Values are computed in UTC, and written in the team's zone,
/// in which its triggers and defaults expect to run.
pub(crate) fn write_body(schema: &Schema) -> String {
    let mut body = format!(
        "#variable_conflict use_column\nDECLARE\n  {VALUES} jsonb := {};\n  unstuck_zone text := {};\n  \
         unstuck_column text;\n  unstuck_rows bigint;\nBEGIN\n",
        placeholder_values(schema),
        zone::of_team(schema)
    );
    for step in Step::VARIANTS {
        let all = statements(schema, *step);
        if all.is_empty() {
            continue;
        }
        writeln!(body, "  IF p_step = '{}' THEN", step.as_str()).ok();
        let uses =
            |wanted: fn(&Placeholder) -> bool| all.iter().any(|statement| statement.uses(wanted));
        if uses(|placeholder| matches!(placeholder, Placeholder::Record(_))) {
            body.push_str(&load_row(schema, Relation::IdempotencyKeys, "record"));
        }
        if uses(|placeholder| matches!(placeholder, Placeholder::Payment(_))) {
            body.push_str(&load_row(schema, Relation::Payments, "payment_row"));
        }
        for statement in &all {
            body.push_str(&block(schema, *step, statement));
        }
        body.push_str("  END IF;\n");
    }
    body + &format!(
        "  PERFORM set_config('timezone', unstuck_zone, true);\n  \
         SET CONSTRAINTS ALL IMMEDIATE;\n  \
         RETURN {VALUES} ->> 'payment';\n\
         EXCEPTION WHEN data_exception OR check_violation OR not_null_violation THEN\n  \
         IF unstuck_column IS NULL THEN\n    RAISE;\n  END IF;\n  \
         RAISE EXCEPTION 'The value that [finish.%] gives % is NULL or does not fit its column (SQLSTATE %). Correct that value or \
         the row that it is computed from, and make a new plan.', p_step, unstuck_column, SQLSTATE {AS_REFUSAL};\nEND"
    )
}

fn load_row(schema: &Schema, relation: Relation, name: &str) -> String {
    let table = schema.whole_name(relation);
    let own = own_row(schema, relation);
    format!(
        "    {VALUES} := {VALUES} || jsonb_build_object('{name}', (SELECT to_jsonb(t.*) FROM {table} AS t WHERE {own} LIMIT 1));\n"
    )
}

fn and_only(schema: &Schema, relation: Relation) -> String {
    match schema.bound(relation).source("only") {
        Some(Source::Where(only)) => format!(" AND ({only})"),
        _ => String::new(),
    }
}

/// The condition that the row `t` of a relation has this scope and key.
fn is_record(schema: &Schema, relation: Relation, scope: &str, key: &str) -> String {
    let bound = schema.bound(relation);
    let mut condition = format!(
        "{} = {}",
        bound.id_raw(bound.source("key")),
        bound.parameter(key, "key")
    );
    if bound.table.has("scope") {
        write!(
            condition,
            " AND {} = {}",
            bound.scope_raw(bound.source("scope")),
            bound.parameter(scope, "scope")
        )
        .ok();
    }
    condition + &and_only(schema, relation)
}

/// The condition that the row `t` of a relation has this id.
fn has_id(schema: &Schema, relation: Relation, id: &str) -> String {
    let bound = schema.bound(relation);
    format!(
        "{} = {}{}",
        bound.id_raw(bound.source("id")),
        bound.parameter(id, "id"),
        and_only(schema, relation)
    )
}

/// The condition that the row `t` of a relation is that of the operation `p_target`.
pub fn own_row(schema: &Schema, relation: Relation) -> String {
    if relation == Relation::Payments {
        return has_id(schema, relation, "p_target.payment_id");
    }
    if relation == Relation::Orders {
        return has_id(schema, relation, "p_target.order_id");
    }
    let record = is_record(schema, relation, "p_target.scope", "p_target.key");
    match schema
        .bound(relation)
        .table
        .column("attempt")
        .filter(|_| relation == Relation::Attempts)
    {
        Some(attempt) => format!("{record} AND t.{} = p_target.attempt", quoted(attempt)),
        None => record,
    }
}

/// When a statement runs.
fn condition(schema: &Schema, step: Step, statement: &Statement) -> String {
    match &statement.target {
        Target::Update(Relation::Payments) if step.ends_operation() => IS_UNFINISHED.to_owned(),
        Target::Update(Relation::Payments) => "p_target.payment_id IS NOT NULL".to_owned(),
        Target::Update(Relation::Orders) if step.ends_operation() => {
            "p_values ->> 'order_write' IS NOT NULL".to_owned()
        }
        // A hold has no plan line for the order, so it writes only one that is still unpaid.
        Target::Update(Relation::Orders) => {
            "unstuck.service_standing(p_target) ->> 'order_standing' = 'unpaid'".to_owned()
        }
        Target::Update(_) => "p_target.record_state = 'open'".to_owned(),
        // Without a charge there is nothing to record, and no amount.
        Target::InsertPayment => {
            format!("NOT p_target.has_payment AND {VALUES} ->> 'ref' IS NOT NULL")
        }
        Target::Insert(only_from) => {
            let mut condition = "true".to_owned();
            if !only_from.is_empty() {
                let states = only_from
                    .iter()
                    .map(|state| literal(if state == "open" { "pending" } else { state }));
                condition = format!(
                    "p_target.payment_status IN ({})",
                    states.collect::<Vec<_>>().join(", ")
                );
            }
            if schema.table(Relation::Payments).is_some()
                && statement.uses(|placeholder| *placeholder == Placeholder::Named("payment"))
            {
                write!(condition, " AND {VALUES} ->> 'payment' IS NOT NULL").ok();
            }
            condition
        }
    }
}

/// One statement. Each value is first assigned to a field of the table's row type, which converts it.
fn block(schema: &Schema, step: Step, statement: &Statement) -> String {
    let Some(found) = statement.found(schema) else {
        return String::new();
    };
    let table = found.whole_name();
    let values = statement.values(schema);
    let mut lines = Vec::new();
    let mut old_row = String::new();
    if let Target::Update(relation) = statement.target {
        old_row = format!("FROM {table} AS t WHERE {}", own_row(schema, relation));
    }
    for value in &values {
        lines.extend(assignment(&found.name, value, &old_row));
    }
    lines.push("unstuck_column := NULL;".to_owned());
    lines.push("PERFORM set_config('timezone', unstuck_zone, true);".to_owned());
    match statement.target {
        Target::Update(relation) => lines.extend(update(schema, step, relation, &values)),
        Target::InsertPayment => lines.extend(insert_payment(schema, &values)),
        Target::Insert(_) => {
            lines.extend(insert_once(
                schema,
                step,
                statement,
                &insert(&table, &values),
            ));
        }
    }
    lines.push("PERFORM set_config('timezone', 'UTC', true);".to_owned());
    format!(
        "    IF {} THEN\n      DECLARE\n        unstuck_new {table}%ROWTYPE;\n      BEGIN\n        {}\n      END;\n    END IF;\n",
        condition(schema, step, statement),
        lines.join("\n        ")
    )
}

pub(super) fn new_value(column: &str) -> String {
    format!("unstuck_new.{}", quoted(column))
}

fn assignment(table: &str, value: &ColumnValue, old_row: &str) -> Vec<String> {
    let evaluated = |sql: &str| {
        if value.reads_old_row {
            format!("(SELECT {sql} {old_row} LIMIT 1)")
        } else {
            format!("({sql})")
        }
    };
    let name = literal(&format!("{table}.{}", value.column));
    let mut lines = vec![format!("unstuck_column := {name};")];
    for required in &value.required {
        let is_null = evaluated(&format!("{required} IS NULL"));
        lines.push(format!(
            "IF {is_null} THEN RAISE null_value_not_allowed; END IF;"
        ));
    }
    lines.push(format!(
        "{} := {};",
        new_value(&value.column),
        evaluated(&value.sql)
    ));
    lines
}

fn update(schema: &Schema, step: Step, relation: Relation, values: &[ColumnValue]) -> Vec<String> {
    let is_order_status = |column: &str| {
        relation == Relation::Orders
            && step == Step::Adopt
            && schema
                .order_status()
                .is_some_and(|status| status.reads(column))
    };
    let assignments = values.iter().map(|value| {
        let (column, new) = (quoted(&value.column), new_value(&value.column));
        if is_order_status(&value.column) {
            format!("{column} = CASE p_values ->> 'order_write' WHEN 'keep_status' THEN t.{column} ELSE {new} END")
        } else {
            format!("{column} = {new}")
        }
    });
    let mut lines = vec![format!(
        "UPDATE {} AS t SET {} WHERE {};",
        schema.whole_name(relation),
        assignments.collect::<Vec<_>>().join(", "),
        own_row(schema, relation)
    )];
    if relation != Relation::Attempts {
        lines.push("GET DIAGNOSTICS unstuck_rows = ROW_COUNT;".to_owned());
        lines.push(format!(
            "IF unstuck_rows <> 1 THEN RAISE EXCEPTION 'The step would write % rows of {} instead of one. Check the columns that \
             the mapping identifies a row by, its `only`, and the table''s triggers.', unstuck_rows {AS_REFUSAL}; END IF;",
            relation.as_str()
        ));
    }
    lines
}

fn insert(table: &str, values: &[ColumnValue]) -> String {
    let list = |name: fn(&str) -> String| {
        let names = values.iter().map(|value| name(&value.column));
        names.collect::<Vec<_>>().join(", ")
    };
    format!(
        "INSERT INTO {table} AS t ({}) VALUES ({})",
        list(quoted),
        list(new_value)
    )
}

fn insert_payment(schema: &Schema, values: &[ColumnValue]) -> Vec<String> {
    let payments = schema.bound(Relation::Payments);
    let table = schema.whole_name(Relation::Payments);
    let id = payments.id_value(payments.source("id"));
    let is_seen = has_id(
        schema,
        Relation::Payments,
        &format!("({VALUES} ->> 'payment')"),
    );
    vec![
        format!(
            "{} RETURNING {VALUES} || jsonb_build_object('payment', {id}, 'payment_row', to_jsonb(t.*)) INTO STRICT {VALUES};",
            insert(&table, values)
        ),
        format!(
            "IF NOT EXISTS (SELECT 1 FROM {table} AS t WHERE {is_seen}) THEN RAISE EXCEPTION 'The new payment would be outside the \
             mapping''s `only`. Set the columns of that condition in [finish].' {AS_REFUSAL}; END IF;"
        ),
    ]
}

/// Inserts a row, unless the service has written it together with a payment that is already final.
fn insert_once(schema: &Schema, step: Step, statement: &Statement, insert: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let is_final = format!("NOT {IS_UNFINISHED}");
    match (statement.same_row(schema, step), statement.found(schema)) {
        (SameRow::Where { condition, .. }, Some(table)) => {
            let exists = format!("EXISTS (SELECT 1 FROM {} AS t WHERE {condition})", table.whole_name());
            lines.push(format!("unstuck_rows := 0; IF {is_final} THEN unstuck_rows := ({exists})::int; END IF;"));
            lines.push(format!("IF unstuck_rows = 0 THEN {insert}; END IF;"));
            return lines;
        }
        (SameRow::Unrecognisable, Some(table)) => lines.push(format!(
            "IF {is_final} THEN RAISE EXCEPTION 'The payment is already final, and it cannot be seen whether your service wrote its \
             row of %. Give that row a column with {{payment}}, or limit it to unfinished payments with \"@from\".', {} {AS_REFUSAL}; END IF;",
            literal(&table.name)
        )),
        (SameRow::NeverWritten, _) | (_, None) => {}
    }
    lines.push(format!("{insert};"));
    lines
}
