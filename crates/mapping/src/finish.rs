//! `[finish]`: the columns that the installed function sets and the rows that it inserts.
//!
//! A team specifies only columns and values. The WHERE clauses, the locks and the fencing are
//! generated.

mod check;
mod corrections;
mod effects;
mod expression;
mod fit;
mod function;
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
    FinishViaApplicationConfig, NonProductionChargeModes, Template, UnchargedTerms,
};
use payments::time::Seconds;

pub(super) use check::validate_resume_writes_config;
pub(super) use corrections::correction_function_body;
pub(super) use effects::describe_direct_write_effects;
pub use expression::{ALLOWED_FUNCTIONS, Expression};
pub(super) use fit::{fetch_expression_types, sql_checking_constants_fit_columns};
pub(super) use function::{
    LOCK_TIMEOUT, can_write_function_body, lock_rows_function_body, write_rows_function_body,
};
pub use rehearsal::{CLUSTER_WIDE_XMIN_SQL, DryRunColumnQuery, DryRunStatementQueries};
pub use render::{ColumnValue, PLACEHOLDER_VALUES_VARIABLE};
pub(super) use same_row::DuplicateRowCheck;
pub use statement::{WriteStatement, WriteTarget, direct_write_statements};
pub(super) use statement::{
    configured_statements, find_table_with_lease_columns, payment_row_insert_timing,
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

/// The updates and inserts that one step of `[finish]` makes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FinishStepWrites {
    pub updates: BTreeMap<Relation, ConfiguredRowValues>,
    pub inserts: Vec<RowInsert>,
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
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub(crate) fn marks_paid_or_failed(self) -> bool {
        matches!(self, Self::Adopt | Self::Fail)
    }
}

impl ResumeWritesConfig {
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
    let retry = mapping.uncharged_terms().retry_command;
    let retry_arguments = retry.iter().flat_map(|command| &command.arguments);
    let columns: BTreeSet<&str> = application_mark_paid_config(mapping)
        .into_iter()
        .flat_map(FinishViaApplicationConfig::referenced_payment_columns)
        .chain(retry_arguments.flat_map(Template::referenced_columns))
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

/// Whether `[finish.adopt]` has `insert.payments`, which means that an idempotency record may have no payment row yet.
pub(super) fn declares_payment_insert(mapping: &Mapping) -> bool {
    let adopt = mapping
        .finish
        .as_ref()
        .and_then(|finish| finish.steps.get(&DirectWriteAction::Adopt));
    let payments = mapping.tables.get(&Relation::Payments);
    adopt.zip(payments).is_some_and(|(adopt, payments)| {
        adopt
            .inserts
            .iter()
            .any(|insert| insert.table == payments.from)
    })
}

impl Mapping {
    pub(crate) fn uncharged_terms(&self) -> UnchargedTerms {
        let finish = self.finish.as_ref();
        finish.map_or_default(|finish| finish.uncharged.clone())
    }

    /// Returns the endpoint of `[finish] resend`.
    pub fn resend_endpoint(&self) -> Option<&str> {
        application_mark_paid_config(self)?.resend.as_deref()
    }
}
