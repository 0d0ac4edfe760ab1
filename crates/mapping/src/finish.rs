//! `[finish]`: the columns that the installed function sets and the rows that it inserts.
//!
//! A team specifies only columns and values. The WHERE clauses, the locks and the fencing are
//! generated.

mod check;
mod effects;
mod expression;
mod fit;
mod function;
mod rehearsal;
mod render;
mod same_row;
mod statement;
mod value;
mod warnings;

use std::collections::{BTreeMap, BTreeSet};

use super::schema::column_sql;
use super::sql::quote_literal;
use super::{ColumnRoleSource, ColumnSourceWithConfigLine, Mapping, Relation};
use payments::application::FinishViaApplicationConfig;
use payments::terms::ChargeModesAllowedInStaging;
use payments::time::Seconds;

pub(super) use check::check_finish_config;
pub(super) use effects::direct_write_effects;
pub use expression::{ALLOWED_FUNCTIONS, Expression};
pub(super) use fit::{constant_checks_sql, fetch_expression_types};
pub use function::target_row_condition;
pub(super) use function::{
    can_write_function_body, lock_rows_function_body, write_rows_function_body,
};
pub use rehearsal::{DryRunColumnQuery, DryRunStatementQueries};
pub use render::{ColumnValue, PLACEHOLDER_VALUES_VARIABLE, placeholder_values_sql};
pub(super) use same_row::DuplicateRowCheck;
pub use statement::{WriteStatement, WriteTarget, direct_write_statements};
pub(super) use statement::{find_table_with_lease, payment_row_insert_timing};
pub use value::{ConfiguredValue, Placeholder, TemplatePiece, split_template};
pub(super) use warnings::finish_config_warnings;

/// The internal column role of the payments table that holds, as JSON text, the columns which the application's
/// instruction or command refers to. No configuration sets it.
pub(super) const INSTRUCTION_COLUMNS_ROLE: &str = "step_columns";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FinishConfig {
    pub late_worker: LateWorkerBehaviour,
    pub staging_charges: ChargeModesAllowedInStaging,
    pub steps: BTreeMap<DirectWriteAction, ConfiguredTableWrites>,
    /// How the team's application marks a payment as paid itself. This takes the place of `[finish.adopt]`.
    pub application: Option<FinishViaApplicationConfig>,
    /// The keys and values of the `[finish]` section, without their layout.
    pub definition: String,
}

/// What happens when a service worker that lost its lease writes after the payment was resumed. The console cannot
/// detect this, so the table mapping declares it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LateWorkerBehaviour {
    /// The late worker's last write checks the status, hits a unique index or is SERIALIZABLE.
    Guarded,
    /// The late worker would overwrite the resume, and has stopped this long after its lease ended.
    LivesFor(Seconds),
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum DirectWriteAction {
    Adopt,
    /// Also finishes a payment as reversed or as not charged.
    Fail,
    Hold,
    Release,
}

/// The updates and inserts that one step of `[finish]` makes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfiguredTableWrites {
    pub updates: BTreeMap<Relation, RowValues>,
    pub inserts: Vec<RowInsert>,
    pub line: usize,
}

/// The values that `[finish]` writes to one row, by column name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RowValues {
    pub values: BTreeMap<String, ConfiguredValue>,
    pub line: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowInsert {
    /// The table as SQL names it.
    pub table: String,
    pub row: RowValues,
    /// The states of the payment from which the row is inserted; empty for all.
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

impl FinishConfig {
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

/// Adds the column role [`INSTRUCTION_COLUMNS_ROLE`] to the table mapping, so that its columns are checked and read like those
/// of any other role.
pub(super) fn add_instruction_columns_role(mapping: &mut Mapping) {
    let columns: BTreeSet<&str> = application_mark_paid_config(mapping)
        .into_iter()
        .flat_map(FinishViaApplicationConfig::referenced_payment_columns)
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
            .insert(INSTRUCTION_COLUMNS_ROLE.to_owned(), placed);
    }
}

/// The tables that `[finish]` inserts into, whether or not they are mapped.
pub(super) fn configured_insert_table_names(mapping: &Mapping) -> impl Iterator<Item = String> {
    mapping
        .finish
        .iter()
        .flat_map(FinishConfig::insert_target_tables)
        .map(|(_, table)| table.to_owned())
}

/// Whether `[finish.adopt]` has `insert.payments`, which says that a record may have no payment row yet.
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
