//! The service's footprint: the tables that it writes when it finishes a payment, whether or not they are mapped.
//!
//! A row belongs to a payment's finish if that transaction wrote it, or if it names the payment and has the time of the
//! finish. Unfinished payments are the control: what they have too was written at the checkout.
//!
//! Views and foreign tables are not read, and each table gets three seconds. A table counts as not compared if the login
//! may not see all of it, if its newest rows do not reach back to the sample, if it is empty and has had rows deleted, or
//! if it has no time and no control. A table counts as written by a trigger if the source of its function inserts into it
//! or updates it.

mod checkout_rows;
mod common_row;
mod delivery;
mod names;
mod next_statement;
mod search;
pub mod table;
mod witness;

use std::collections::BTreeMap;

use crate::history::{RehearsedRecoveryStep, SampledRow};
pub use search::FootprintSearch;
use table::{Table, names_table};

/// What the pass over all tables found.
#[derive(Debug, Clone, Default)]
pub struct Footprint {
    pub parts: Vec<Part>,
    /// The tables of which it is not known whether the service writes them.
    pub unjudged: Vec<UnjudgedTable>,
    /// Every table of the database, including those that were not read.
    pub tables: Vec<Table>,
}

/// One table that the service writes when it finishes a payment with one outcome.
#[derive(Debug, Clone)]
pub struct Part {
    pub table: Table,
    pub step: RehearsedRecoveryStep,
    /// The rows that each finish wrote, by the position of its operation in the sample. Columns that change later, such
    /// as an event's mark for "sent", have their first value, or are missing if no row shows that value.
    pub rows: BTreeMap<usize, Vec<SampledRow>>,
    pub change: Change,
    /// How the rows were recognised, as a phrase that follows "a row", such as "in the same transaction".
    pub sign: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Inserted,
    /// The rows existed before the finish, or nothing shows that they did not.
    Updated,
}

#[derive(Debug, Clone)]
pub struct UnjudgedTable {
    pub name: String,
    /// A phrase that follows "because".
    pub why: String,
}

impl Footprint {
    pub fn parts_of(&self, step: RehearsedRecoveryStep) -> impl Iterator<Item = &Part> {
        self.parts.iter().filter(move |part| part.step == step)
    }

    /// Returns the footprint without the tables that `ignored_tables` dismisses.
    #[must_use]
    pub fn without(&self, ignored: &[String]) -> Self {
        let is_kept = |table: &str| !ignored.iter().any(|name| names_table(name, table));
        let mut rest = self.clone();
        rest.parts.retain(|part| is_kept(&part.table.name));
        rest.unjudged.retain(|table| is_kept(&table.name));
        rest
    }

    /// Whether a trigger of one of these tables writes the table of a part.
    pub fn is_left_to_triggers(&self, part: &Part, written: &[&str]) -> bool {
        let sources = written.iter().filter_map(|name| self.table(name));
        let mut triggers = sources.flat_map(|source| &source.triggers);
        triggers.any(|trigger| part.table.is_written_by(trigger))
    }

    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.iter().find(|table| table.is_named(name))
    }
}

impl Part {
    /// The number of rows that most finishes wrote.
    pub fn usual_row_count(&self) -> usize {
        let mut counts: Vec<usize> = self.rows.values().map(Vec::len).collect();
        counts.sort_unstable();
        counts.get(counts.len() / 2).copied().unwrap_or_default()
    }
}
