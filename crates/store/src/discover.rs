//! Reads a team's catalogue and proposes a mapping: where its payments, idempotency keys and outbox are.
//!
//! `propose` is pure. What it proposes is sure only where names, types and constraints agree. Nothing is written.

mod catalogue;
mod evidence;
mod examples;
mod finish;
mod lexicon;
mod link;
mod names;
mod outbox;
mod payments;
mod proposal;
mod read;
mod records;
mod recovery;
mod roles;
mod row;
mod sample;
mod shards;
mod states;

use std::time::Duration;

pub use catalogue::{Column, Table};
pub use evidence::Certainty;
pub use finish::{Assignments, FILL_IN, Finish, FinishStep};
pub use proposal::{Entry, Proposal, Relation};
pub use sample::Orders;

use super::mapping::Source;
use super::postgres::PgStore;
use guard::store_error::StoreError;

/// For the catalogue; one of 10,000 tables takes a few seconds.
const CATALOGUE: Duration = Duration::from_secs(30);

/// For the rows of one table. What is not seen in that time is not known.
const ROWS: Duration = Duration::from_secs(8);

const WHAT: &str = "looking for payments";

/// What a look at a database found.
#[derive(Debug, Clone)]
pub struct Discovery {
    pub database: String,
    /// How many tables and views the role may read.
    pub all: usize,
    /// Those that were read closely.
    pub tables: Vec<Table>,
    pub proposal: Proposal,
    /// What a sample of paid payments showed about their orders.
    pub orders: Orders,
}

impl Discovery {
    /// The table of a relation.
    pub fn table(&self, relation: &Relation) -> Option<&Table> {
        self.tables
            .iter()
            .find(|table| table.written == relation.from)
    }

    fn payments(&self) -> Option<(&Table, &Relation)> {
        self.with_table(self.proposal.payments.as_ref()?)
    }

    fn separate_records(&self) -> Option<(&Table, &Relation)> {
        self.with_table(self.proposal.separate_records()?)
    }

    fn outbox(&self) -> Option<(&Table, &Relation)> {
        self.with_table(self.proposal.outbox.as_ref()?)
    }

    fn with_table<'a>(&'a self, relation: &'a Relation) -> Option<(&'a Table, &'a Relation)> {
        Some((self.table(relation)?, relation))
    }

    /// Keeps the words that rows have and nobody gave a state in the proposal, so that the console says so.
    pub fn keep_unnamed(&mut self) {
        for relation in self
            .proposal
            .payments
            .iter_mut()
            .chain(&mut self.proposal.records)
        {
            let table = self
                .tables
                .iter()
                .find(|table| table.written == relation.from);
            let Some(status) = table.and_then(|table| table.column(relation.column("status")?))
            else {
                continue;
            };
            relation
                .unnamed
                .retain(|word| status.seen.iter().any(|seen| seen.word == *word));
            if !relation.unnamed.is_empty() {
                relation.set(
                    "not_named",
                    Source::Many(relation.unnamed.clone()),
                    Certainty::Sure,
                );
            }
        }
    }
}

impl PgStore {
    /// Looks for payments, idempotency keys and outbox. It only reads.
    ///
    /// # Errors
    /// No connection, or no answer in time.
    pub async fn discover(&self) -> Result<Discovery, StoreError> {
        let mut found = self
            .at_desk(CATALOGUE, WHAT, async |reading| {
                read::everything(reading).await
            })
            .await?;
        self.propose_mapping(&mut found, None).await;
        Ok(found)
    }

    /// Makes the proposal from the catalogue and a sample of rows, with this table for the payments if a person chose it.
    pub async fn propose_mapping(&self, found: &mut Discovery, payments: Option<&str>) {
        // The first proposal says which columns to sample. Their words then decide which state is which.
        let first = propose(&found.tables, payments);
        for relation in first.payments.iter().chain(&first.records) {
            let Some(table) = found
                .tables
                .iter_mut()
                .find(|table| table.written == relation.from)
            else {
                continue;
            };
            for role in ["status", "recovery_point"] {
                if relation.column(role).is_some() {
                    let looked = self.at_desk(ROWS, WHAT, async |reading| {
                        sample::look(table, relation, role, reading).await
                    });
                    not_seen(looked.await);
                }
            }
        }
        found.proposal = propose(&found.tables, payments);
        self.find_link_in_rows(found).await;
        if let Some((table, payments)) = found.payments() {
            let asked = self.at_desk(ROWS, WHAT, async |reading| {
                sample::orders(table, payments, reading).await
            });
            found.orders = not_seen(asked.await).unwrap_or_default();
        }
        if let Some(payments) = &mut found.proposal.payments {
            payments::put_order_paid(payments, found.orders);
        }
    }

    /// Proposes what resume should write, from rows that the service finished itself. Call it once the mapping is settled.
    pub async fn propose_finish(&self, found: &Discovery) -> Finish {
        finish::propose(found, &self.read_samples(found).await)
    }
}

/// What could not be seen stays not known: the catalogue alone is worth a proposal.
fn not_seen<T>(looked: Result<T, StoreError>) -> Option<T> {
    looked
        .inspect_err(|error| tracing::info!(%error, "the rows were not looked at"))
        .ok()
}

/// What these tables seem to hold.
fn propose(tables: &[Table], payments: Option<&str>) -> Proposal {
    let payments = payments::find(tables, payments);
    let records = records::find(tables, payments.as_ref());
    let mut proposal = Proposal {
        outbox: outbox::find(tables),
        records,
        payments,
    };
    if let Some((mut records, mut payments)) = proposal.sides(tables) {
        link::from_catalogue(&mut records, &mut payments);
    }
    if proposal.separate_records().is_some()
        && !proposal.has_unfinished_payments()
        && let Some(records) = &mut proposal.records
        && let Some(table) = tables.iter().find(|table| table.written == records.from)
    {
        recovery::put_unknown(records, table);
    }
    proposal
}
