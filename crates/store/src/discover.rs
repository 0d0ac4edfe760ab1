//! Reads a team's catalogue and proposes a mapping: where its payments, idempotency keys and outbox are.
//!
//! `propose` is pure. What it proposes is sure only where names, types and constraints agree. Nothing is written.

mod catalogue;
mod evidence;
mod lexicon;
mod names;
mod outbox;
mod payments;
mod proposal;
mod read;
mod records;
mod roles;
mod sample;
mod states;

use std::time::Duration;

pub use catalogue::{Column, Table};
pub use evidence::Certainty;
pub use proposal::{Entry, Proposal, Relation};

use super::mapping::Source;
use super::postgres::PgStore;
use guard::store_error::StoreError;

/// For the catalogue; one of 10,000 tables takes a few seconds.
const CATALOGUE: Duration = Duration::from_secs(30);

/// For the rows of one table. What is not seen in that time is not known.
const ROWS: Duration = Duration::from_secs(8);

/// What a look at a database found.
#[derive(Debug, Clone)]
pub struct Discovery {
    pub database: String,
    /// How many tables and views the role may read.
    pub all: usize,
    /// Those that were read closely.
    pub tables: Vec<Table>,
    pub proposal: Proposal,
}

impl Discovery {
    /// The table of a relation.
    pub fn table(&self, relation: &Relation) -> Option<&Table> {
        self.tables
            .iter()
            .find(|table| table.written == relation.from)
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

    /// Proposes anew, with this table for the payments when a person chose it.
    pub fn propose(&mut self, payments: Option<&str>) {
        self.proposal = propose(&self.tables, payments);
    }
}

impl PgStore {
    /// Looks for payments, idempotency keys and outbox. It only reads.
    ///
    /// # Errors
    /// No connection, or no answer in time.
    pub async fn discover(&self) -> Result<Discovery, StoreError> {
        const WHAT: &str = "looking for payments";
        let mut found = self
            .at_desk(CATALOGUE, WHAT, async |reading| {
                read::everything(reading).await
            })
            .await?;
        found.propose(None);
        // The words decide which state is which, so they are looked at before the last word is said.
        let relations: Vec<Relation> = found
            .proposal
            .payments
            .iter()
            .chain(&found.proposal.records)
            .cloned()
            .collect();
        for relation in relations {
            let Some(table) = found
                .tables
                .iter_mut()
                .find(|table| table.written == relation.from)
            else {
                continue;
            };
            let looked = self.at_desk(ROWS, WHAT, async |reading| {
                sample::look(table, &relation, reading).await
            });
            not_seen(looked.await);
        }
        found.propose(None);
        if let Some(payments) = found.proposal.payments.clone()
            && let Some(table) = found.table(&payments)
        {
            let asked = self.at_desk(ROWS, WHAT, async |reading| {
                sample::orders(table, &payments, reading).await
            });
            let orders = not_seen(asked.await).unwrap_or_default();
            found.proposal.payments = Some(payments::with_orders(payments, &orders));
        }
        Ok(found)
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
    Proposal {
        outbox: outbox::find(tables),
        records,
        payments,
    }
}
