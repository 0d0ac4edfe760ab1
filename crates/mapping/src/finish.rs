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
use super::sql::literal;
use super::{Mapping, Placed, Relation, Source};
use payments::application::Application;
use payments::terms::StagingCharges;
use payments::time::Seconds;

pub(super) use check::check;
pub(super) use effects::effects;
pub use expression::{Expression, FUNCTIONS};
pub(super) use fit::{constant_checks, describe_expressions};
pub use function::own_row;
pub(super) use function::{lock_body, write_body, writes_body};
pub use rehearsal::{ColumnQuery, StatementQueries};
pub use render::{ColumnValue, VALUES, placeholder_values};
pub(super) use same_row::SameRow;
pub use statement::{Statement, Target, statements};
pub(super) use statement::{leased_relation, payment_row};
pub use value::{Piece, Placeholder, Value, pieces};
pub(super) use warnings::warnings;

/// The role of the payments that holds, as JSON text, the columns that the application's step names. No configuration sets it.
pub(super) const STEP_COLUMNS: &str = "step_columns";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finish {
    pub late_worker: LateWorker,
    pub staging_charges: StagingCharges,
    pub steps: BTreeMap<Step, Writes>,
    /// The application's own step, which takes the place of `adopt`.
    pub application: Option<Application>,
    /// The keys and values of its section, without their layout.
    pub definition: String,
}

/// What happens when a worker that lost its lease writes after a resume. The console cannot see this, so the mapping says it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LateWorker {
    /// Its last write checks the status, hits a unique index or is SERIALIZABLE.
    Guarded,
    /// It would overwrite the resume, and is gone this long after its lease.
    LivesFor(Seconds),
}

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr, strum::VariantArray,
)]
#[strum(serialize_all = "snake_case")]
pub enum Step {
    Adopt,
    /// Also finishes a payment as reversed or as not charged.
    Fail,
    Hold,
    Release,
}

/// What one step writes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Writes {
    pub updates: BTreeMap<Relation, Row>,
    pub inserts: Vec<Insert>,
    pub line: usize,
}

/// Values by the names of their columns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Row {
    pub values: BTreeMap<String, Value>,
    pub line: usize,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Insert {
    /// The table as SQL names it.
    pub table: String,
    pub row: Row,
    /// The states of the payment from which the row is inserted; empty for all.
    pub only_from: Vec<String>,
}

impl Step {
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub(crate) fn ends_operation(self) -> bool {
        matches!(self, Self::Adopt | Self::Fail)
    }
}

impl Finish {
    /// The tables that rows are inserted into, each with its line.
    pub(super) fn inserted_tables(&self) -> impl Iterator<Item = (usize, &str)> {
        let inserts = self.steps.values().flat_map(|writes| &writes.inserts);
        inserts.map(|insert| (insert.row.line, insert.table.as_str()))
    }
}

/// The application's own step, if the mapping declares one. It applies on every kind of server.
pub(super) fn application(mapping: &Mapping) -> Option<&Application> {
    mapping.finish.as_ref()?.application.as_ref()
}

/// Adds the role [`STEP_COLUMNS`], so that its columns are checked and read like those of any other role.
pub(super) fn add_step_columns(mapping: &mut Mapping) {
    let columns: BTreeSet<&str> = application(mapping)
        .into_iter()
        .flat_map(Application::columns)
        .collect();
    let pairs: Vec<String> = columns
        .into_iter()
        .map(|column| format!("{}, {}::text", literal(column), column_sql(column)))
        .collect();
    if let Some(payments) = mapping.tables.get_mut(&Relation::Payments)
        && !pairs.is_empty()
    {
        let placed = Placed {
            source: Source::Sql(format!("jsonb_build_object({})::text", pairs.join(", "))),
            line: payments.line,
        };
        payments.roles.insert(STEP_COLUMNS.to_owned(), placed);
    }
}

/// The tables that `[finish]` inserts into, whether or not they are mapped.
pub(super) fn other_tables(mapping: &Mapping) -> impl Iterator<Item = String> {
    mapping
        .finish
        .iter()
        .flat_map(Finish::inserted_tables)
        .map(|(_, table)| table.to_owned())
}

/// Whether `[finish.adopt]` has `insert.payments`, which says that a record may have no payment row yet.
pub(super) fn inserts_payment_by_name(mapping: &Mapping) -> bool {
    let adopt = mapping
        .finish
        .as_ref()
        .and_then(|finish| finish.steps.get(&Step::Adopt));
    let payments = mapping.tables.get(&Relation::Payments);
    adopt.zip(payments).is_some_and(|(adopt, payments)| {
        adopt
            .inserts
            .iter()
            .any(|insert| insert.table == payments.from)
    })
}
