//! Checks `[finish]` against the tables, so that a mistake shows before anybody resumes a payment.

use strum::VariantArray as _;

use super::fit::misfit;
use super::statement::{Statement, Target, leased_relation, statements};
use super::{Placeholder, Step, Value};
use crate::{Relation, Schema, Source};

/// A mistake and its line.
type Wrong = (usize, String);

/// # Errors
/// The first mistake, with its line and what to write.
pub(crate) fn check(schema: &Schema) -> Result<(), String> {
    let Some(finish) = schema.finish() else {
        return Ok(());
    };
    for step in Step::VARIANTS {
        let Some(writes) = finish.steps.get(step) else {
            continue;
        };
        let all = statements(schema, *step);
        let checked = all.iter().try_for_each(|statement| {
            check_columns(schema, statement)?;
            check_expressions(schema, statement)?;
            check_status(schema, *step, statement)
        });
        checked
            .and_then(|()| check_complete(schema, *step, &all).map_err(|what| (writes.line, what)))
            .map_err(|(line, what)| schema.about_step(*step, line, &what))?;
    }
    Ok(())
}

impl Schema {
    /// A message about a line of a step.
    pub(super) fn about_step(&self, step: Step, line: usize, what: &str) -> String {
        let mapping = &self.mapping;
        let section = format!("[schemas.{}.finish.{}]", mapping.name, step.as_str());
        format!("{}:{line}: {section}: {what}", mapping.file)
    }
}

fn check_expressions(schema: &Schema, statement: &Statement) -> Result<(), Wrong> {
    let Some(table) = statement.found(schema) else {
        return Ok(());
    };
    for (name, value) in &statement.row.values {
        let wrong = |what: String| Err((statement.row.line, format!("the value of {name} {what}")));
        for expression in value.expressions() {
            for column in expression.columns() {
                if !matches!(statement.target, Target::Update(_)) {
                    return wrong(format!(
                        "reads the column {column}, but a new row has no old values. Use \
                         {{record.COLUMN}} or {{payment.COLUMN}}"
                    ));
                }
                if table.column(column).is_none() {
                    return wrong(format!(
                        "names {column}, which is no column of {}. Its columns are {}",
                        table.name,
                        table.column_names()
                    ));
                }
            }
            let key = (statement.table.clone(), expression.clone());
            if let Some(Err(why)) = schema.expression_types.get(&key) {
                return wrong(format!("is not valid: {why}"));
            }
        }
        if let Some(why) =
            misfit(schema, statement, name).filter(|_| matches!(value, Value::Sql(_)))
        {
            return Err((statement.row.line, why));
        }
    }
    Ok(())
}

fn check_columns(schema: &Schema, statement: &Statement) -> Result<(), Wrong> {
    let wrong = |what: String| Err((statement.row.line, what));
    let name = &statement.table;
    let Some(table) = statement.found(schema).filter(|table| table.is_table) else {
        return wrong(format!(
            "{name} is not a table that this database user can see. A view or a SELECT \
             cannot be written to. Map the table itself, with {{ sql = \"…\" }} for computed \
             values and only = {{ where = \"…\" }} for a filter"
        ));
    };
    if let Some(column) = statement
        .row
        .values
        .keys()
        .find(|column| table.column(column).is_none())
    {
        return wrong(format!(
            "{name} has no column {column}. Its columns are {}",
            table.column_names()
        ));
    }
    let is_insert = !matches!(statement.target, Target::Update(_));
    let lacking = table.columns.iter().find(|column| {
        !column.is_nullable
            && !column.has_default
            && !statement.row.values.contains_key(&column.name)
    });
    if let Some(column) = lacking.filter(|_| is_insert) {
        return wrong(format!(
            "a new row of {name} needs a value for {0}. Add {0} = \"…\", with a placeholder such as {{scope}} or {{uuid}}",
            column.name
        ));
    }
    for placeholder in statement.row.values.values().flat_map(Value::placeholders) {
        let (relation, column) = match placeholder {
            Placeholder::Record(column) => (Relation::IdempotencyKeys, column),
            Placeholder::Payment(column) => (Relation::Payments, column),
            Placeholder::Named(_) => continue,
        };
        let Some(found) = schema.found(relation) else {
            return wrong(format!(
                "a placeholder names a column of {}, which is not mapped to a table",
                relation.as_str()
            ));
        };
        if found.column(column).is_none() {
            return wrong(format!(
                "a placeholder names the unknown column {column}. The columns of {} are {}",
                found.name,
                found.column_names()
            ));
        }
    }
    Ok(())
}

/// The status that is written must be one that the mapping itself calls finished.
fn check_status(schema: &Schema, step: Step, statement: &Statement) -> Result<(), Wrong> {
    let (relation, states): (_, &[&str]) = match (&statement.target, step) {
        (Target::Update(Relation::IdempotencyKeys), Step::Adopt) => {
            (Relation::IdempotencyKeys, &["done"])
        }
        (Target::Update(Relation::IdempotencyKeys), Step::Fail) => {
            (Relation::IdempotencyKeys, &["done", "failed"])
        }
        (Target::Update(Relation::Payments) | Target::InsertPayment, Step::Adopt) => {
            (Relation::Payments, &["succeeded"])
        }
        (Target::Update(Relation::Payments) | Target::InsertPayment, Step::Fail) => {
            (Relation::Payments, &["failed"])
        }
        _ => return Ok(()),
    };
    let table = schema.bound(relation).table;
    let sources: Vec<&Source> = states
        .iter()
        .filter_map(|state| table.source(state))
        .collect();
    if sources.is_empty() {
        return Err((
            statement.row.line,
            format!(
                "map `{}` in {} first, so that the result can be verified after the change",
                states.join("` or `"),
                schema.mapping.section(relation)
            ),
        ));
    }
    let Some(column) = table
        .column("status")
        .filter(|_| sources.iter().all(|source| !source.words().is_empty()))
    else {
        return Ok(());
    };
    let words: Vec<&str> = sources
        .iter()
        .flat_map(|source| source.words())
        .map(String::as_str)
        .collect();
    let value = statement.row.values.get(column);
    match value.and_then(Value::constant) {
        // The function checks the result of an expression after it has written the row.
        None if matches!(value, Some(Value::Sql(_))) => Ok(()),
        Some(word) if words.contains(&word) => Ok(()),
        Some(_) | None => Err((
            statement.row.line,
            format!(
                "set {column} of {} to \"{}\"",
                statement.table,
                words.join("\" or \"")
            ),
        )),
    }
}

/// A step must finish everything that would otherwise stay stuck.
fn check_complete(schema: &Schema, step: Step, all: &[Statement]) -> Result<(), String> {
    let has = |target: Target| all.iter().any(|statement| statement.target == target);
    if matches!(step, Step::Hold | Step::Release) {
        let table = leased_relation(schema).and_then(|relation| schema.table(relation));
        let is_written = table.is_some_and(|table| {
            table
                .column(if table.has("lease_until") {
                    "lease_until"
                } else {
                    "locked_at"
                })
                .is_some()
        });
        return match (is_written, all.is_empty()) {
            (true, false) => Ok(()),
            (true, true) => {
                Err("releasing a hold needs [finish.hold]. Add that section".to_owned())
            }
            (false, _) => Err(
                "an operator's hold is written to the record's lease, so lease_until or \
             locked_at must be mapped to a column. Map one of them, or remove this section"
                    .to_owned(),
            ),
        };
    }
    if let Some(table) =
        schema.mapping.tables.values().find(|table| {
            table.has("locked_at") && !table.has("lease_until") && !table.has("lease")
        })
    {
        return Err(format!(
            "the duration of a lock on {} is not known. Next to locked_at, add your \
             service's value, such as lease = \"60s\"",
            table.from
        ));
    }
    let has_records = schema.table(Relation::IdempotencyKeys).is_some();
    let is_unfinished = schema.has("payments.unfinished").is_ok();
    if has_records
        && is_unfinished
        && schema.has("payments.record").is_err()
        && has(Target::Update(Relation::IdempotencyKeys))
    {
        return Err(format!(
            "a record and its payment are finished together, but the mapping does not link \
             them. Add record = {{ scope = \"…\", key = \"…\" }} to {}, with the payment's columns \
             that hold them. If it has none, write the key as {{ sql = \"…\" }}",
            schema.mapping.section(Relation::Payments)
        ));
    }
    // Some services keep no payment row for a decline. A payment that has one is then refused.
    let fails_record_alone = step == Step::Fail && has(Target::Update(Relation::IdempotencyKeys));
    if is_unfinished && !has(Target::Update(Relation::Payments)) && !fails_record_alone {
        return Err(
            "the payment would stay unfinished after this step. Add payments = { … } with its \
             new status"
                .to_owned(),
        );
    }
    let is_record_resumed =
        has_records && (schema.has("payments.record").is_ok() || !is_unfinished);
    if is_record_resumed && !has(Target::Update(Relation::IdempotencyKeys)) {
        return Err(
            "the idempotency record would stay in progress after this step. Add \
             idempotency_keys = { … } with its new status and response"
                .to_owned(),
        );
    }
    if has(Target::InsertPayment) && !has_records {
        return Err(format!(
            "the mapping has no state for unfinished payments. Map `open` in {}",
            schema.mapping.section(Relation::Payments)
        ));
    }
    Ok(())
}
