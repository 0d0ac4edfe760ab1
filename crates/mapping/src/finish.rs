//! `[finish]`: the columns that the installed function sets and the rows that it inserts.
//!
//! For rows, a team specifies only columns and values, and the WHERE clauses, the locks and the fencing are generated.
//! Its own SQL runs after the rows, under a guard that judges the result.

mod check;
mod corrections;
mod effects;
mod expression;
mod fit;
mod function;
mod own_functions;
mod own_sql;
mod rehearsal;
mod render;
mod same_row;
mod statement;
mod unworkable;
mod value;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};

use super::schema::column_sql;
use super::sql::quote_literal;
use super::{ColumnRoleSource, ColumnSourceWithConfigLine, Mapping, Relation};
use payments::terms::{
    FinishCommandTemplate, FinishViaApplicationConfig, NonProductionChargeModes,
    Placeholder as CommandPlaceholder, UnchargedTerms,
};
use payments::time::Seconds;

pub(super) use check::validate_resume_writes_config;
pub(super) use corrections::correction_function_body;
pub(super) use effects::describe_direct_write_effects;
pub use expression::{ALLOWED_FUNCTIONS, Expression};
pub(super) use fit::{fetch_expression_types, sql_checking_constants_fit_columns};
pub(super) use function::{
    LOCK_TIMEOUT, Writer, can_write_function_body, lock_rows_function_body,
    write_rows_function_body,
};
pub(super) use own_functions::{
    GUARDED_RELATIONS, hidden_tables_query, own_rows_query, statement_function_body,
};
pub use own_sql::{MAX_OWN_STATEMENTS, OwnSql};
pub use rehearsal::{CLUSTER_WIDE_XMIN_SQL, DryRunColumnQuery, DryRunStatementQueries};
pub use render::{ColumnValue, PLACEHOLDER_VALUES_VARIABLE};
pub(super) use same_row::DuplicateRowCheck;
pub use statement::{WriteStatement, WriteTarget, direct_write_statements};
pub(super) use statement::{
    configured_statements, find_table_with_lease_columns, payment_row_insert_timing,
    statements_of_writer,
};
pub(super) use unworkable::sql_checking_constraints;
pub(crate) use value::split_template;
pub use value::{ConfiguredValue, Placeholder, TemplatePiece};
pub(super) use warnings::{finish_config_warnings, unfit_values};

/// An internal column role of the payments table, which no configuration sets. It holds, as JSON text, the columns that
/// the instruction or command for the team's application refers to.
pub(super) const APP_INSTRUCTION_COLUMNS_ROLE: &str = "step_columns";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResumeWritesConfig {
    pub late_worker: LateWorkerBehaviour,
    pub staging_charges: NonProductionChargeModes,
    /// Whether the steps of [`payments::resume::Correction`] are turned on.
    pub corrections: bool,
    pub uncharged: UnchargedTerms,
    pub steps: BTreeMap<DirectWriteAction, FinishStepWrites>,
    /// The settings for a team whose application marks payments as paid itself. They are used instead of
    /// `[finish.adopt]`.
    pub application: Option<FinishViaApplicationConfig>,
    /// The keys and values of the `[finish]` section as text, independent of how the file is formatted.
    pub definition: String,
}

/// What happens when a service worker that lost its lease writes after the payment was resumed. The console cannot
/// detect this, so the table mapping declares it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LateWorkerBehaviour {
    /// The late worker cannot overwrite the resume, because its last write checks the status, hits a unique index or is
    /// SERIALIZABLE.
    Guarded,
    /// A worker that lost its lease would overwrite the resume, but is known to have stopped by this long after the
    /// lease expired.
    LivesFor(Seconds),
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum DirectWriteAction {
    Adopt,
    /// Marks a payment as failed. This step also finishes a payment that was reversed or never charged.
    Fail,
    Hold,
    Release,
}

/// How one step of `[finish]` is written: by rows, by SQL after them, or by a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FinishStepWrites {
    pub updates: BTreeMap<Relation, ConfiguredRowValues>,
    pub inserts: Vec<RowInsert>,
    pub sql: Option<OwnSql>,
    /// Rows beside a command are written instead of it, for a payment that is final while its record or its order is not.
    pub command: Option<FinishCommandTemplate>,
    pub line: usize,
}

/// The values that the `[finish]` configuration makes a resume write to one row, by column name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfiguredRowValues {
    pub values: BTreeMap<String, ConfiguredValue>,
    pub line: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowInsert {
    /// The name of the table to insert into, as it is written in SQL.
    pub table: String,
    pub row: ConfiguredRowValues,
    /// The row is inserted only if the payment was in one of these states. An empty list allows every state.
    pub only_from: Vec<String>,
}

impl DirectWriteAction {
    /// The steps that end a payment.
    pub const OUTCOMES: [Self; 2] = [Self::Adopt, Self::Fail];

    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub(crate) fn marks_paid_or_failed(self) -> bool {
        matches!(self, Self::Adopt | Self::Fail)
    }
}

impl FinishStepWrites {
    /// Whether the team's SQL or command writes the payment, so that the rows need not.
    pub fn has_own_code(&self) -> bool {
        self.sql.is_some() || self.command.is_some()
    }
}

impl ResumeWritesConfig {
    /// Returns each of the team's commands with its key.
    pub fn commands(&self) -> impl Iterator<Item = (&'static str, &FinishCommandTemplate)> {
        let of_step = |step| self.steps.get(&step)?.command.as_ref();
        let all = [
            ("command", of_step(DirectWriteAction::Adopt)),
            ("fail_command", of_step(DirectWriteAction::Fail)),
            ("retry_command", self.uncharged.retry_command.as_ref()),
        ];
        all.into_iter()
            .filter_map(|(key, command)| Some((key, command?)))
    }

    /// Returns the tables that `[finish]` inserts rows into, each with its line in the configuration.
    pub(super) fn insert_target_tables(&self) -> impl Iterator<Item = (usize, &str)> {
        let inserts = self.steps.values().flat_map(|writes| &writes.inserts);
        inserts.map(|insert| (insert.row.line, insert.table.as_str()))
    }
}

/// Returns how the team's application marks a payment as paid itself, if the table mapping declares that. This applies
/// on every kind of database server.
pub(super) fn application_mark_paid_config(
    mapping: &Mapping,
) -> Option<&FinishViaApplicationConfig> {
    mapping.finish.as_ref()?.application.as_ref()
}

/// Adds the column role [`APP_INSTRUCTION_COLUMNS_ROLE`] to the table mapping. The columns that the application's
/// instruction or command refers to are then checked and read like any other mapped column.
pub(super) fn map_columns_of_finish_instruction(mapping: &mut Mapping) {
    let commands = mapping.finish.iter().flat_map(ResumeWritesConfig::commands);
    let columns: BTreeSet<&str> = application_mark_paid_config(mapping)
        .into_iter()
        .flat_map(FinishViaApplicationConfig::placeholders)
        .chain(commands.flat_map(|(_, command)| command.placeholders()))
        .filter_map(CommandPlaceholder::column)
        .collect();
    let pairs: Vec<String> = columns
        .into_iter()
        .map(|column| format!("{}, {}::text", quote_literal(column), column_sql(column)))
        .collect();
    if let Some(payments) = mapping.tables.get_mut(&Relation::Payments)
        && !pairs.is_empty()
    {
        let placed = ColumnSourceWithConfigLine {
            source: ColumnRoleSource::Sql(format!(
                "jsonb_build_object({})::text",
                pairs.join(", ")
            )),
            line: payments.line,
        };
        payments
            .roles
            .insert(APP_INSTRUCTION_COLUMNS_ROLE.to_owned(), placed);
    }
}

/// The tables that `[finish]` inserts into, whether or not they are mapped.
pub(super) fn tables_that_resume_inserts_into(mapping: &Mapping) -> impl Iterator<Item = String> {
    mapping
        .finish
        .iter()
        .flat_map(ResumeWritesConfig::insert_target_tables)
        .map(|(_, table)| table.to_owned())
}

/// Whether `[finish.adopt]` inserts a payment, which means that an idempotency record may have no payment row yet.
pub(super) fn declares_payment_insert(mapping: &Mapping) -> bool {
    let adopt = mapping.step_writes(DirectWriteAction::Adopt);
    let payments = mapping.tables.get(&Relation::Payments);
    adopt.zip(payments).is_some_and(|(adopt, payments)| {
        let mut inserts = adopt.inserts.iter();
        inserts.any(|insert| insert.table == payments.from)
            || (adopt.sql.as_ref()).is_some_and(|sql| sql.inserts_into(&payments.from))
    })
}

impl Mapping {
    pub fn step_writes(&self, step: DirectWriteAction) -> Option<&FinishStepWrites> {
        self.finish.as_ref()?.steps.get(&step)
    }

    pub fn command(&self, step: DirectWriteAction) -> Option<&FinishCommandTemplate> {
        self.step_writes(step)?.command.as_ref()
    }

    /// Whether a charge that has no row can be marked as paid. SQL has to insert the payment, or else be given the
    /// charge and nothing of a row, as a command has to.
    pub fn records_rowless_charges(&self) -> bool {
        let adopt = self.step_writes(DirectWriteAction::Adopt);
        if let Some(sql) = adopt.and_then(|adopt| adopt.sql.as_ref()) {
            let payments = self.tables.get(&Relation::Payments);
            return payments.is_some_and(|payments| sql.inserts_into(&payments.from))
                || (sql.uses("ref") && !sql.placeholders().any(Placeholder::needs_row));
        }
        if let Some(command) = self.command(DirectWriteAction::Adopt) {
            return command.uses(&CommandPlaceholder::Ref)
                && !command.placeholders().any(CommandPlaceholder::needs_row);
        }
        self.resend_endpoint().is_some()
    }

    pub(crate) fn uncharged_terms(&self) -> UnchargedTerms {
        let finish = self.finish.as_ref();
        finish.map_or_default(|finish| finish.uncharged.clone())
    }

    /// Returns the endpoint of `[finish] resend`.
    pub fn resend_endpoint(&self) -> Option<&str> {
        application_mark_paid_config(self)?.resend.as_deref()
    }
}
