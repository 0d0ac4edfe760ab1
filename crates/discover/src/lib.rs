//! Reads a team's catalogue and proposes a mapping of its payments, idempotency keys and outbox.
//!
//! `propose` is pure. A proposal is certain only where names, types and constraints agree. The
//! database is only read, and [`mod@write`] adds the result to the configuration file.

mod assemble;
mod catalogue;
pub mod commented;
mod documents;
mod empty_keys;
pub mod environment;
mod evidence;
mod examples;
mod field;
mod finish;
mod identity;
mod key_link;
mod known_providers;
mod learn;
mod lexicon;
mod link;
mod methods;
mod names;
mod notifications;
mod order;
mod outbox;
mod payment_table;
mod payments;
pub mod presets;
mod proposal;
pub mod provider_check;
mod provider_ids;
mod provider_key;
pub mod provider_section;
mod read;
mod records;
mod recovery;
mod related;
mod request_link;
mod roles;
mod row;
mod sample;
mod shards;
mod states;
mod stored_ids;
mod total;
mod values;
pub mod write;
mod zone;

use std::time::Duration;

pub use catalogue::{Column, Table};
pub use evidence::Certainty;
pub use finish::{Assignments, FILL_IN, Finish, FinishStep};
pub use known_providers::KNOWN_PROVIDERS;
pub use learn::{FoundCharge, Learned, PaidPayment, PaidSample};
pub use methods::{Methods, STRIPE};
pub use order::Order;
pub use proposal::{ASSUMED_LEASE, Entry, KEY_EXPRESSION, Proposal, Relation};
pub use read::MOST_SAMPLED_TABLES;
pub use related::{Related, UnpaidOrders};
pub use sample::Orders;

use ::payments::evidence::Observed;
use mapping::Source;
use monitor::store_error::StoreError;
use rehearsal::changes::{Change, Changes};
use rehearsal::history::{History, Outcome, Part};
use store::postgres::PgStore;

/// The timeout for reading the catalogue. One with 10,000 tables takes a few seconds.
const CATALOGUE: Duration = Duration::from_secs(30);

/// The timeout for sampling one table. Anything not read in that time stays unknown.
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
    pub related: Related,
}

impl Discovery {
    /// The table of a relation.
    pub fn table(&self, relation: &Relation) -> Option<&Table> {
        self.tables
            .iter()
            .find(|table| table.written == relation.from)
    }

    /// The roles that the order and the links depend on.
    pub fn identifying_roles(&self) -> Vec<Option<Source>> {
        let payments = self.proposal.payments.as_ref();
        [
            "id",
            "order_id",
            "provider_ref",
            "succeeded",
            "amount",
            "record",
        ]
        .into_iter()
        .map(|role| Some(payments?.get(role)?.source.clone()))
        .collect()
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

    fn joins(&self) -> order::Joins {
        let proposal = &self.proposal;
        let has_link = proposal
            .payments
            .as_ref()
            .is_some_and(|payments| payments.get("record").is_some());
        let has_key = proposal.key_is_on_payment()
            && proposal
                .records
                .as_ref()
                .is_some_and(|records| records.certainty == Certainty::Sure);
        if has_link || has_key {
            order::Joins::Avoided
        } else {
            order::Joins::Allowed
        }
    }

    /// Maps the records' expiry as their lease too, if it is near while they are open and far once they are done.
    pub fn learn_lease(&mut self, history: &History) {
        let changes = Changes::learn(history, Outcome::Paid);
        if let Some(records) = &mut self.proposal.records
            && records
                .get("lease_until")
                .or(records.get("locked_at"))
                .is_none()
            && let Some(column) = records.column("expires_at").map(str::to_owned)
            && matches!(changes.of(Part::Record, &column), Change::Moved { .. })
        {
            records.set("lease_until", Source::One(column), Certainty::Sure);
        }
    }

    /// Records unmapped status values in the proposal, so that the console warns about them.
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

/// Reads a database's catalogue and samples its rows.
pub struct Inspector<'s> {
    store: &'s PgStore,
}

impl<'s> Inspector<'s> {
    pub fn new(store: &'s PgStore) -> Self {
        Self { store }
    }

    /// Looks for payments, idempotency keys and outbox. It only reads.
    ///
    /// # Errors
    /// No connection, or no answer in time.
    pub async fn discover(&self) -> Result<Discovery, StoreError> {
        let mut found = self
            .store
            .read_interactive(CATALOGUE, WHAT, async |reading| {
                read::everything(reading).await
            })
            .await?;
        Box::pin(self.propose_mapping(&mut found, None)).await;
        Ok(found)
    }

    /// Makes the proposal from the catalogue and a sample of rows, with this table for the payments if a person chose it.
    pub async fn propose_mapping(&self, found: &mut Discovery, payments: Option<&str>) {
        self.find_provider_ids(&mut found.tables, payments).await;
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
                    let looked = self.store.read_interactive(ROWS, WHAT, async |reading| {
                        sample::look(table, relation, role, reading).await
                    });
                    not_seen(looked.await);
                }
            }
        }
        found.proposal = propose(&found.tables, payments);
        self.drop_empty_keys(found).await;
        self.find_document_records(found).await;
        let proposal = &mut found.proposal;
        for relation in proposal.payments.iter_mut().chain(&mut proposal.records) {
            if let Some(table) = found
                .tables
                .iter()
                .find(|table| table.written == relation.from)
            {
                let work = async |reading: &mut _| zone::put_zone(table, relation, reading).await;
                not_seen(self.store.read_interactive(ROWS, WHAT, work).await);
            }
        }
        self.find_link_in_rows(found).await;
        self.find_in_payment_documents(found).await;
        if let Some((table, payments)) = found.payments() {
            let asked = self.store.read_interactive(ROWS, WHAT, async |reading| {
                sample::orders(table, payments, reading).await
            });
            found.orders = not_seen(asked.await).unwrap_or_default();
        }
        if let Some(payments) = &mut found.proposal.payments {
            payments::put_order_paid(payments, found.orders);
            if payments.get("order_id").is_none() {
                found.orders = Orders::default();
            }
        }
        self.find_ids_in_children(found).await;
        self.put_methods(found).await;
        self.follow_order(found).await;
    }

    /// Proposes what resume should write, from rows that the service finished itself. `charges` has
    /// the charge that was found for each operation of the history.
    pub async fn propose_finish(
        &self,
        found: &Discovery,
        history: &History,
        charges: &[Option<&Observed>],
    ) -> Finish {
        finish::propose(found, &self.read_samples(found, history, charges).await)
    }
}

/// Treats a failed sample as missing data, because the catalogue alone is enough for a proposal.
fn not_seen<T>(looked: Result<T, StoreError>) -> Option<T> {
    looked
        .inspect_err(|error| tracing::info!(%error, "the rows could not be sampled"))
        .ok()
}

/// Whether records or events refer to a payment by its row number, which then has to stay its id.
fn names_payments_by_number(proposal: &Proposal, tables: &[Table]) -> bool {
    let mut relations = proposal
        .separate_records()
        .into_iter()
        .chain(&proposal.outbox);
    relations.any(|relation| {
        let table = tables.iter().find(|table| table.written == relation.from);
        let column = table.and_then(|table| table.column(relation.column("payment_id")?));
        column.is_some_and(|column| column.kind() == catalogue::Kind::Whole)
    })
}

/// What these tables seem to hold.
fn propose(tables: &[Table], payments: Option<&str>) -> Proposal {
    let payments = payments::find(tables, payments);
    let records = records::find(tables, payments.as_ref());
    let mut proposal = Proposal {
        outbox: outbox::find(tables),
        records,
        payments,
        orders: None,
        events: None,
    };
    if !names_payments_by_number(&proposal, tables)
        && let Some(payments) = &mut proposal.payments
        && let Some(table) = tables.iter().find(|table| table.written == payments.from)
    {
        payments::put_public_id(payments, table);
    }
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
