//! The bodies of the functions that lock and write a service's rows.

use std::fmt::Write as _;

use strum::VariantArray as _;

use super::statement::{Statement, Target, leased_relation, statements};
use super::value::VALUES;
use super::{Placeholder, Step, Value};
use crate::sql::{literal, minor_units, quoted};
use crate::template::Templates;
use crate::{Relation, Schema};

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

/// `service_lock_rows(scope, key, order)`: locks the record, then the payments of the operation and of its order by id.
///
/// Locking needs a right to update, so only tables that `[finish]` updates are locked. Where the service carries a decision
/// out, it locks its own rows, and the decision is checked again then.
pub(crate) fn lock_body(schema: &Schema, templates: &Templates<'_>) -> String {
    let all: Vec<Statement> = Step::VARIANTS
        .iter()
        .flat_map(|step| statements(schema, *step))
        .collect();
    let updated = |relation| {
        all.iter()
            .find(|statement| statement.target == Target::Update(relation))?
            .found(schema)
    };
    let mut body = "BEGIN\n".to_owned();
    if let Some(keys) = updated(Relation::IdempotencyKeys) {
        let record = is_record(schema, Relation::IdempotencyKeys, "$1", "$2");
        writeln!(
            body,
            "  PERFORM 1 FROM {} AS t WHERE {record} FOR UPDATE;",
            keys.whole_name()
        )
        .ok();
    }
    if let (Some(payments), Ok(ids)) = (
        updated(Relation::Payments),
        templates.fill("install/service/payments_to_lock.sql"),
    ) {
        let bound = schema.bound(Relation::Payments);
        let id = bound.id_raw(bound.source("id"));
        writeln!(
            body,
            "  PERFORM 1 FROM {} AS t WHERE {id} = ANY (ARRAY(\n{})) ORDER BY {id} FOR UPDATE;",
            payments.whole_name(),
            ids.sql()
        )
        .ok();
    }
    body + "END"
}

/// `service_write(p_target, p_step, p_values)`: runs the statements of a step, and returns the payment's id.
/// The caller holds the locks, and has compared the rows with the version that the plan was made for.
pub(crate) fn write_body(schema: &Schema) -> String {
    let mut body = format!(
        "#variable_conflict use_column\nDECLARE\n  {VALUES} jsonb := p_values || {};\n  unstuck_rows bigint;\nBEGIN\n",
        typed_values(schema)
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
            body.push_str(&block(schema, statement));
        }
        body.push_str("  END IF;\n");
    }
    body + &format!("  RETURN {VALUES} ->> 'payment';\nEND")
}

/// The placeholders whose values depend on the service's column types.
fn typed_values(schema: &Schema) -> String {
    let with_role = |role: &str| {
        let relations =
            [Relation::Payments, Relation::IdempotencyKeys].map(|relation| schema.bound(relation));
        relations
            .into_iter()
            .find(|bound| bound.table.has(role))
            .unwrap_or(schema.bound(Relation::Payments))
    };
    let amount = if with_role("amount").is_major() {
        format!(
            "(SELECT round(p_target.amount / u.units, log(u.units)::int) FROM (SELECT ({})::numeric AS units) u)",
            minor_units("p_target.currency")
        )
    } else {
        "p_target.amount".to_owned()
    };
    let order = with_role("order_id").parameter("p_target.order_id", "order_id");
    let payment = schema
        .bound(Relation::Payments)
        .parameter("p_target.payment_id", "id");
    let lease = leased_relation(schema)
        .and_then(|relation| schema.table(relation)?.duration("lease"))
        .map_or(0, |lease| lease.0);
    format!(
        "jsonb_build_object(\n    'amount', {amount},\n    'order', {order},\n    'payment', {payment},\n    \
         'attempt', greatest(p_target.attempt, 0) + 1,\n    'locked_at', (p_values ->> 'until')::timestamptz - interval '{lease} seconds')"
    )
}

fn load_row(schema: &Schema, relation: Relation, name: &str) -> String {
    let table = schema
        .found(relation)
        .map(crate::catalog::CatalogTable::whole_name)
        .unwrap_or_default();
    let own = own_row(schema, relation);
    format!(
        "    {VALUES} := {VALUES} || jsonb_build_object('{name}', (SELECT to_jsonb(t.*) FROM {table} AS t WHERE {own} LIMIT 1));\n"
    )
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
    if let Some(crate::Source::Where(only)) = bound.source("only") {
        write!(condition, " AND ({only})").ok();
    }
    condition
}

/// The condition that the row `t` of a relation is the operation's own.
fn own_row(schema: &Schema, relation: Relation) -> String {
    let bound = schema.bound(relation);
    let by_id = |value: &str| {
        format!(
            "{} = {}",
            bound.id_raw(bound.source("id")),
            bound.parameter(value, "id")
        )
    };
    if relation == Relation::Payments {
        return by_id("p_target.payment_id");
    }
    if relation == Relation::Orders {
        return by_id("p_target.order_id");
    }
    let record = is_record(schema, relation, "p_target.scope", "p_target.key");
    match bound
        .table
        .column("attempt")
        .filter(|_| relation == Relation::Attempts)
    {
        Some(attempt) => format!("{record} AND t.{} = p_target.attempt", quoted(attempt)),
        None => record,
    }
}

/// When a statement runs.
fn condition(schema: &Schema, statement: &Statement) -> String {
    match &statement.target {
        Target::Update(Relation::Payments) => "p_target.payment_id IS NOT NULL".to_owned(),
        Target::Update(Relation::Orders) => "p_target.order_id IS NOT NULL".to_owned(),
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

/// One statement. Each value is first assigned to a variable of its column's type, which converts it.
fn block(schema: &Schema, statement: &Statement) -> String {
    let Some(found) = statement.found(schema) else {
        return String::new();
    };
    let table = found.whole_name();
    let mapped = schema
        .mapping
        .tables
        .iter()
        .find(|(_, mapped)| mapped.from == statement.table);
    let zone = schema
        .bound(mapped.map_or(Relation::Payments, |(relation, _)| *relation))
        .zone();
    let mut declarations = String::new();
    let mut columns = Vec::new();
    let mut variables = Vec::new();
    let mut assignments = Vec::new();
    for (nth, (name, value)) in statement.row.values.iter().enumerate() {
        let column = quoted(name);
        let variable = format!("unstuck_{nth}");
        let type_name = found.column(name).map_or("", |column| &column.type_name);
        writeln!(
            declarations,
            "        {variable} {table}.{column}%TYPE := {};",
            value.for_column(type_name, &zone)
        )
        .ok();
        // An operation that ends without a charge keeps what the column has.
        let is_ref = *value == Value::named("ref");
        assignments.push(if is_ref {
            format!("{column} = coalesce({variable}, t.{column})")
        } else {
            format!("{column} = {variable}")
        });
        columns.push(column);
        variables.push(variable);
    }
    let insert = format!(
        "INSERT INTO {table} AS t ({}) VALUES ({})",
        columns.join(", "),
        variables.join(", ")
    );
    let sql = match &statement.target {
        Target::Update(relation) => {
            let update = format!(
                "UPDATE {table} AS t SET {}\n          WHERE {};",
                assignments.join(", "),
                own_row(schema, *relation)
            );
            if *relation == Relation::Attempts {
                update
            } else {
                update + &exactly_one_row(*relation)
            }
        }
        Target::InsertPayment => {
            let payments = schema.bound(Relation::Payments);
            let id = payments.id_raw(payments.source("id"));
            format!(
                "{insert}\n          RETURNING {VALUES} || jsonb_build_object('payment', {id}, 'payment_row', to_jsonb(t.*)) INTO STRICT {VALUES};"
            )
        }
        Target::Insert(_) => insert + ";",
    };
    format!(
        "    IF {} THEN\n      DECLARE\n{declarations}      BEGIN\n        {sql}\n      END;\n    END IF;\n",
        condition(schema, statement)
    )
}

fn exactly_one_row(relation: Relation) -> String {
    format!(
        "\n        GET DIAGNOSTICS unstuck_rows = ROW_COUNT;\n        IF unstuck_rows <> 1 THEN\n          \
         RAISE EXCEPTION 'the step would write % rows of {} instead of one. Check the columns that the mapping identifies a row by', unstuck_rows;\n        END IF;",
        relation.as_str()
    )
}
