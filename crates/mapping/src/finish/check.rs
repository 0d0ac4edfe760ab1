//! Checks `[finish]` against the tables, so that a mistake shows before anybody resumes a payment.

use strum::VariantArray as _;

use super::fit::describe_type_mismatch;
use super::statement::{
    WriteStatement, WriteTarget, direct_write_statements, find_table_with_lease_columns,
};
use super::{ConfiguredValue, DirectWriteAction, FinishStepWrites, Placeholder};
use crate::{ColumnRoleSource, Relation, Schema};

const SQL_CANNOT_BE_GUARDED: &str = "the rows that `sql` changes cannot be counted on Citus or in foreign tables. Use `command` and `fail_command`";

/// The line number and the message of a mistake in the `[finish]` section, which configures what a resume writes.
type FinishConfigError = (usize, String);

/// Checks `[finish]` against the tables. The error is the first mistake, with its line and what to write instead.
pub(crate) fn validate_resume_writes_config(schema: &Schema) -> Result<(), String> {
    for step in DirectWriteAction::OUTCOMES {
        if let Some(writes) = schema.mapping.step_writes(step)
            && writes.sql.is_some()
            && (schema.is_citus_coordinator() || schema.write_obstacle().is_some())
        {
            return Err(schema.prefix_with_config_location(
                step,
                writes.line,
                SQL_CANNOT_BE_GUARDED,
            ));
        }
    }
    let Some(finish) = schema.finish_config_if_supported() else {
        return Ok(());
    };
    for step in DirectWriteAction::VARIANTS {
        let Some(writes) = finish.steps.get(step) else {
            continue;
        };
        if !schema.writes_step(*step) && writes.command.is_some() {
            continue;
        }
        let all = direct_write_statements(schema, *step);
        let checked = all.iter().try_for_each(|statement| {
            validate_written_table_and_columns(schema, statement)?;
            validate_sql_value_expressions(schema, statement)?;
            check_written_status_is_final(schema, *step, statement)
        });
        checked
            .and_then(|()| {
                check_step_writes_all_stuck_rows(schema, *step, writes, &all)
                    .and_then(|()| check_own_sql(schema, writes))
                    .map_err(|what| (writes.line, what))
            })
            .map_err(|(line, what)| schema.prefix_with_config_location(*step, line, &what))?;
    }
    Ok(())
}

impl Schema {
    /// Prefixes a message with the file, the line and the section of a `[finish]` step.
    pub(super) fn prefix_with_config_location(
        &self,
        step: DirectWriteAction,
        line: usize,
        what: &str,
    ) -> String {
        let mapping = &self.mapping;
        let section = format!("[schemas.{}.finish.{}]", mapping.name, step.as_str());
        format!("{}:{line}: {section}: {what}", mapping.file)
    }
}

fn validate_sql_value_expressions(
    schema: &Schema,
    statement: &WriteStatement,
) -> Result<(), FinishConfigError> {
    let Some(table) = statement.catalog_table(schema) else {
        return Ok(());
    };
    for (name, value) in &statement.row.values {
        let wrong = |what: String| Err((statement.row.line, format!("the value of {name} {what}")));
        for expression in value.expressions() {
            for column in expression.columns() {
                if !matches!(statement.target, WriteTarget::Update(_)) {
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
        if let Some(why) = describe_type_mismatch(schema, statement, name)
            .filter(|_| matches!(value, ConfiguredValue::Sql(_)))
        {
            return Err((statement.row.line, why));
        }
    }
    Ok(())
}

fn validate_written_table_and_columns(
    schema: &Schema,
    statement: &WriteStatement,
) -> Result<(), FinishConfigError> {
    let wrong = |what: String| Err((statement.row.line, what));
    let name = &statement.table;
    let Some(table) = statement
        .catalog_table(schema)
        .filter(|table| table.is_table)
    else {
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
    let is_insert = !matches!(statement.target, WriteTarget::Update(_));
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
    let values = statement.row.values.values();
    for placeholder in values.flat_map(ConfiguredValue::placeholders) {
        if *placeholder == Placeholder::Named("ends_order") {
            return wrong("{ends_order} is for `sql` and commands. Rows write the order only where it is true".to_owned());
        }
        check_placeholder_column(schema, placeholder).or_else(wrong)?;
    }
    Ok(())
}

fn check_placeholder_column(schema: &Schema, placeholder: &Placeholder) -> Result<(), String> {
    let (relation, column) = match placeholder {
        Placeholder::Record(column) => (Relation::IdempotencyKeys, column),
        Placeholder::Payment(column) => (Relation::Payments, column),
        Placeholder::Named(_) => return Ok(()),
    };
    let Some(found) = schema.catalog_entry_for_relation(relation) else {
        return Err(format!(
            "a placeholder names a column of {}, which is not mapped to a table",
            relation.as_str()
        ));
    };
    if found.column(column).is_none() {
        return Err(format!(
            "a placeholder names the unknown column {column}. The columns of {} are {}",
            found.name,
            found.column_names()
        ));
    }
    Ok(())
}

/// Checks that the result of the team's SQL can be judged. The server checks the statements when they are installed.
fn check_own_sql(schema: &Schema, writes: &FinishStepWrites) -> Result<(), String> {
    let Some(sql) = &writes.sql else {
        return Ok(());
    };
    for relation in super::GUARDED_RELATIONS {
        if schema.table(relation).is_some() && !schema.updates_relation(relation) {
            return Err(format!(
                "the rows that `sql` changes can be counted only in a table, and {} maps a view or a SELECT. Map the \
                 table itself, or use `command` and `fail_command`",
                schema.mapping.config_section_name(relation)
            ));
        }
    }
    sql.placeholders()
        .try_for_each(|placeholder| check_placeholder_column(schema, placeholder))
}

/// Checks that the status which a `[finish]` statement writes is one that the table mapping defines as final.
fn check_written_status_is_final(
    schema: &Schema,
    step: DirectWriteAction,
    statement: &WriteStatement,
) -> Result<(), FinishConfigError> {
    let (relation, states): (_, &[&str]) = match (&statement.target, step) {
        (WriteTarget::Update(Relation::IdempotencyKeys), DirectWriteAction::Adopt) => {
            (Relation::IdempotencyKeys, &["done"])
        }
        (WriteTarget::Update(Relation::IdempotencyKeys), DirectWriteAction::Fail) => {
            (Relation::IdempotencyKeys, &["done", "failed"])
        }
        (
            WriteTarget::Update(Relation::Payments) | WriteTarget::InsertPayment,
            DirectWriteAction::Adopt,
        ) => (Relation::Payments, &["succeeded"]),
        (
            WriteTarget::Update(Relation::Payments) | WriteTarget::InsertPayment,
            DirectWriteAction::Fail,
        ) => (Relation::Payments, &["failed"]),
        _ => return Ok(()),
    };
    let table = schema.mapped_relation(relation).table;
    let sources: Vec<&ColumnRoleSource> = states
        .iter()
        .filter_map(|state| table.column_role_source(state))
        .collect();
    if sources.is_empty() {
        return Err((
            statement.row.line,
            format!(
                "map `{}` in {} first, so that the result can be verified after the change",
                states.join("` or `"),
                schema.mapping.config_section_name(relation)
            ),
        ));
    }
    let Some(column) = table.column_name_for_role("status").filter(|_| {
        sources
            .iter()
            .all(|source| !source.column_names_or_status_values().is_empty())
    }) else {
        return Ok(());
    };
    let words: Vec<&str> = sources
        .iter()
        .flat_map(|source| source.column_names_or_status_values())
        .map(String::as_str)
        .collect();
    let value = statement.row.values.get(column);
    match value.and_then(ConfiguredValue::as_constant) {
        // The function checks the result of an expression after it has written the row.
        None if matches!(value, Some(ConfiguredValue::Sql(_))) => Ok(()),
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

/// Checks that a recovery step in the `[finish]` configuration writes every row that would otherwise stay stuck.
fn check_step_writes_all_stuck_rows(
    schema: &Schema,
    step: DirectWriteAction,
    writes: &FinishStepWrites,
    all: &[WriteStatement],
) -> Result<(), String> {
    let has = |target: WriteTarget| all.iter().any(|statement| statement.target == target);
    if matches!(step, DirectWriteAction::Hold | DirectWriteAction::Release) {
        let table =
            find_table_with_lease_columns(schema).and_then(|relation| schema.table(relation));
        let is_written = table.is_some_and(|table| {
            table
                .column_name_for_role(if table.has_column_role("lease_until") {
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
    if let Some(table) = schema.mapping.tables.values().find(|table| {
        table.has_column_role("locked_at")
            && !table.has_column_role("lease_until")
            && !table.has_column_role("lease")
    }) {
        return Err(format!(
            "the duration of a lock on {} is not known. Next to locked_at, add your \
             service's value, such as lease = \"60s\"",
            table.from
        ));
    }
    let has_records = schema.table(Relation::IdempotencyKeys).is_some();
    let is_unfinished = schema.require_mapped("payments.unfinished").is_ok();
    if writes.has_own_code() {
        return Ok(());
    }
    // Some services keep no payment row for a decline. A payment that has one is then refused.
    let fails_record_alone =
        step == DirectWriteAction::Fail && has(WriteTarget::Update(Relation::IdempotencyKeys));
    if is_unfinished && !has(WriteTarget::Update(Relation::Payments)) && !fails_record_alone {
        return Err(
            "the payment would stay unfinished after this step. Add payments = { … } with its \
             new status, or write `sql`"
                .to_owned(),
        );
    }
    let is_record_resumed =
        has_records && (schema.require_mapped("payments.record").is_ok() || !is_unfinished);
    if is_record_resumed && !has(WriteTarget::Update(Relation::IdempotencyKeys)) {
        return Err(
            "the idempotency record would stay in progress after this step. Add \
             idempotency_keys = { … } with its new status and response"
                .to_owned(),
        );
    }
    if has(WriteTarget::InsertPayment) && !has_records {
        return Err(format!(
            "the mapping has no state for unfinished payments. Map `open` in {}",
            schema.mapping.config_section_name(Relation::Payments)
        ));
    }
    Ok(())
}
