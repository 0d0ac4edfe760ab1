//! Reads a team's catalogue and proposes a mapping of its payments, idempotency keys and outbox.
//!
//! Each line of the proposal has a [`Basis`]: it is proven, answered or a guess. The
//! database is only read, and [`mod@write`] adds the result to the configuration file.
//!
//! A step of `[finish]` that is a guess is written only as a comment. `init` rehearses each draft, and a second run changes
//! only the guesses that nobody has touched. The words that it knows are in `lexicon.txt`, and their weights in `roles.rs`.

mod answered_status;
mod assemble;
mod basis;
mod catalogue;
mod column_candidates;
pub mod commented;
mod documents;
mod earlier_run;
mod empty_keys;
pub mod environment;
mod evidence;
mod examples;
mod failure_reason;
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
mod order_reference;
mod order_table;
mod other_rows;
mod outbox;
mod paid_mark;
mod payment_table;
mod payments;
pub mod presets;
mod proposal;
pub mod provider_check;
mod provider_ids;
mod provider_key;
pub mod provider_section;
mod read;
mod record_tables;
mod record_values;
mod records;
mod recovery;
mod refunds;
mod related;
mod request_link;
mod roles;
mod row;
mod row_security;
mod sample;
mod shards;
mod states;
mod status_values;
mod stored_ids;
mod total;
mod values;
pub mod write;
mod zone;

use std::collections::BTreeSet;
use std::time::Duration;

pub use basis::{Basis, Candidate};
pub use catalogue::{CatalogueColumn, Table};
pub use earlier_run::EarlierRun;
pub use finish::proposal::{ColumnAnswer, OpenColumn, ProposedResumeWrites};
pub use known_providers::KNOWN_PROVIDERS;
pub use learn::{FoundCharge, PaidPaymentSample, SampledPaidPayment, SettingsInferredFromCharges};
pub use methods::{PaymentMethodColumn, STRIPE};
pub use order::DiscoveredOrderTable;
pub use order_table::OrderCandidate;
pub use paid_mark::{PaidMark, PaidMarks};
pub use proposal::{
    ASSUMED_LEASE_DURATION, IDEMPOTENCY_KEY_SQL_FIELD, ProposedDatabaseMapping,
    ProposedFieldMapping, ProposedTableMapping,
};
pub use read::MAX_DETAILED_TABLES;
pub use related::{DiscoveredPaymentRelations, UnpaidOrders};
pub use row_security::HiddenRows;
pub use sample::PaidOrderCounts;

use mapping::ColumnRoleSource;
use monitor::store_error::StoreError;
use rehearsal::changes::{ColumnChangeOnCompletion, InferredColumnChanges};
use rehearsal::history::{PaymentHistorySample, PaymentOperationRowKind, SampledOperationOutcome};
use store::postgres::PgStore;

/// The timeout for reading the database catalogue. Reading a catalogue with 10,000 tables takes a few seconds.
const CATALOGUE_READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout for sampling one table. Anything not read in that time stays unknown.
const TABLE_SAMPLE_TIMEOUT: Duration = Duration::from_secs(8);

const DISCOVERY_QUERY_LABEL: &str = "looking for payments";

/// The result of inspecting a database: its tables and the proposed mapping.
#[derive(Debug, Clone)]
pub struct DiscoveredDatabase {
    pub database: String,
    /// The database user that read it.
    pub user: String,
    /// The number of tables and views that the database user may read.
    pub all: usize,
    /// The tables that were inspected in detail.
    pub tables: Vec<Table>,
    pub proposal: ProposedDatabaseMapping,
    /// The number of orders with a paid payment, and with more than one, in a sample of paid payments.
    pub orders: PaidOrderCounts,
    pub related: DiscoveredPaymentRelations,
    pub paid_marks: PaidMarks,
    /// The roles, such as `payments.currency`, that a person has answered with "none" or has removed from the file.
    /// `orders.from` stands for the whole table.
    pub declined: BTreeSet<String>,
    /// Whether the provider has shown charges of these payments.
    pub is_checked_with_provider: bool,
}

impl DiscoveredDatabase {
    /// Returns the catalogue description of the table that a proposed table mapping reads from.
    pub fn table_for_mapping(&self, relation: &ProposedTableMapping) -> Option<&Table> {
        self.tables
            .iter()
            .find(|table| table.written == relation.from)
    }

    /// Returns the parts of the proposed payments mapping, such as its ids and paid statuses, on which the discovery of
    /// the orders table and of the charges' id fields depends.
    pub fn payment_fields_used_for_links(&self) -> Vec<Option<ColumnRoleSource>> {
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
        .map(|role| Some(payments?.field_mapping_for_role(role)?.source.clone()))
        .collect()
    }

    fn mapped_payments_table(&self) -> Option<(&Table, &ProposedTableMapping)> {
        self.pair_mapping_with_table(self.proposal.payments.as_ref()?)
    }

    fn separate_idempotency_table(&self) -> Option<(&Table, &ProposedTableMapping)> {
        self.pair_mapping_with_table(self.proposal.idempotency_table_if_separate()?)
    }

    fn pair_mapping_with_table<'a>(
        &'a self,
        relation: &'a ProposedTableMapping,
    ) -> Option<(&'a Table, &'a ProposedTableMapping)> {
        Some((self.table_for_mapping(relation)?, relation))
    }

    fn payment_join_policy(&self) -> order::PaymentJoinPolicy {
        let proposal = &self.proposal;
        let has_link = proposal
            .payments
            .as_ref()
            .is_some_and(|payments| payments.field_mapping_for_role("record").is_some());
        let has_key = proposal.is_idempotency_key_on_payment_row()
            && proposal
                .records
                .as_ref()
                .is_some_and(|records| records.basis != Basis::Guess);
        if has_link || has_key {
            order::PaymentJoinPolicy::Avoided
        } else {
            order::PaymentJoinPolicy::Allowed
        }
    }

    /// Maps the expiry column of the idempotency records as their lease column too, if the expiry is near while a
    /// record is open and moves far ahead once the record is completed.
    pub fn map_expiry_column_as_lease_end(&mut self, history: &PaymentHistorySample) {
        let changes =
            InferredColumnChanges::infer_from_past_payments(history, SampledOperationOutcome::Paid);
        if let Some(records) = &mut self.proposal.records
            && records
                .field_mapping_for_role("lease_until")
                .or(records.field_mapping_for_role("locked_at"))
                .is_none()
            && let Some(column) = records.column("expires_at").map(str::to_owned)
            && matches!(
                changes.for_column(PaymentOperationRowKind::Record, &column),
                ColumnChangeOnCompletion::Moved { .. }
            )
        {
            records.set_field_mapping("lease_until", ColumnRoleSource::One(column), Basis::Proven);
        }
    }

    /// Unmaps the payments' unfinished states if the rows show that the service inserts a payment only when it finishes.
    /// Such a state then comes from the column's default or type alone.
    pub fn drop_unused_open_states(&mut self, history: &PaymentHistorySample) {
        let table = history.tables.get(&PaymentOperationRowKind::Payment);
        if let Some(payments) = &mut self.proposal.payments
            && table.is_some_and(|table| table.unfinished.is_empty())
            && history.are_payments_created_at_finish()
        {
            for state in proposal::UNFINISHED_STATES {
                payments.remove_field_mapping(state);
            }
        }
    }

    /// Records unmapped status values in the proposal, so that the console warns about them.
    pub fn list_unmapped_statuses(&mut self) {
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
                relation.set_field_mapping(
                    "not_named",
                    ColumnRoleSource::Many(relation.unnamed.clone()),
                    Basis::Proven,
                );
            }
        }
    }
}

/// Reads a database's catalogue and samples its rows.
pub struct DatabaseInspector<'s> {
    store: &'s PgStore,
}

impl<'s> DatabaseInspector<'s> {
    pub fn new(store: &'s PgStore) -> Self {
        Self { store }
    }

    /// Looks for payments, idempotency keys and outbox. It only reads.
    ///
    /// # Errors
    /// No connection, or no answer in time.
    pub async fn discover(&self) -> Result<DiscoveredDatabase, StoreError> {
        let mut found = self
            .store
            .run_interactive_read(
                CATALOGUE_READ_TIMEOUT,
                DISCOVERY_QUERY_LABEL,
                async |reading| read::read_catalogue(reading).await,
            )
            .await?;
        Box::pin(self.propose_mapping(&mut found, None)).await;
        Ok(found)
    }

    /// Proposes the table mapping from the catalogue and a sample of rows. `payments` names the payments table if a
    /// person chose it.
    pub async fn propose_mapping(&self, found: &mut DiscoveredDatabase, payments: Option<&str>) {
        self.find_provider_ids(&mut found.tables, payments).await;
        if let Some(payments) = payments::find_and_map_payments_table(&found.tables, payments) {
            Box::pin(self.rule_out_record_tables(&mut found.tables, &payments)).await;
        }
        // The first proposal says which columns to sample. Their words then decide which state is which.
        let first = propose_mapping_from_tables(&found.tables, payments);
        for relation in first.payments.iter().chain(&first.records) {
            let Some(table) = found
                .tables
                .iter_mut()
                .find(|table| table.written == relation.from)
            else {
                continue;
            };
            self.sample_status_values(table, relation).await;
            if first.payments.as_ref() == Some(relation) {
                self.sample_rival_status_columns(table, relation).await;
            }
        }
        found.proposal = propose_mapping_from_tables(&found.tables, payments);
        self.unmap_always_null_key_columns(found).await;
        self.find_json_idempotency_store(found).await;
        self.find_records_by_values(found).await;
        self.find_key_column_by_values(found).await;
        let proposal = &mut found.proposal;
        for relation in proposal.payments.iter_mut().chain(&mut proposal.records) {
            if let Some(table) = found
                .tables
                .iter()
                .find(|table| table.written == relation.from)
            {
                let work =
                    async |reading: &mut _| zone::propose_time_zone(table, relation, reading).await;
                sample_or_log_error(
                    self.store
                        .run_interactive_read(TABLE_SAMPLE_TIMEOUT, DISCOVERY_QUERY_LABEL, work)
                        .await,
                );
            }
        }
        self.find_idempotency_link_in_rows(found).await;
        self.find_record_times(found).await;
        self.find_order_reference(found).await;
        self.map_card_last4_and_json_order_id(found).await;
        self.find_provider_ids_in_child_tables(found).await;
        self.map_payment_method_column(found).await;
        Box::pin(self.set_aside_other_rows(found)).await;
        found.paid_marks = Box::pin(self.find_paid_marks(found)).await;
        // A service whose records have the state may write its payment only after the charge.
        if found.lacks_paid_mark()
            && found.proposal.idempotency_table_if_separate().is_some()
            && let Some(payments) = &mut found.proposal.payments
        {
            PaidMark::every_row().map(payments, Basis::Guess);
        }
        self.discover_linked_orders(found).await;
    }

    async fn count_orders_paid_twice(&self, found: &mut DiscoveredDatabase) {
        if let Some((table, payments)) = found.mapped_payments_table() {
            let asked = self.store.run_interactive_read(
                TABLE_SAMPLE_TIMEOUT,
                DISCOVERY_QUERY_LABEL,
                async |reading| sample::count_paid_orders(table, payments, reading).await,
            );
            found.orders = sample_or_log_error(asked.await).unwrap_or_default();
        }
        if let Some(payments) = &mut found.proposal.payments {
            payments::propose_one_payment_per_order_rule(payments, found.orders);
            if payments.field_mapping_for_role("order_id").is_none() {
                found.orders = PaidOrderCounts::default();
            }
        }
    }

    async fn sample_status_values(&self, table: &mut Table, relation: &ProposedTableMapping) {
        for role in ["status", "recovery_point"] {
            if let Some(column) = relation.column(role) {
                self.sample_column(table, relation, column).await;
            }
        }
    }

    /// Samples the other columns that may be the payment's status. Otherwise the first guess would win for having
    /// values, and so prove itself.
    async fn sample_rival_status_columns(
        &self,
        table: &mut Table,
        payments: &ProposedTableMapping,
    ) {
        for column in evidence::candidate_columns(&roles::STATUS_COLUMN_RULES, table) {
            if payments.field_mapped_to_column(&column).is_none() {
                self.sample_column(table, payments, &column).await;
            }
        }
    }

    async fn sample_column(
        &self,
        table: &mut Table,
        relation: &ProposedTableMapping,
        column: &str,
    ) {
        let looked = self.store.run_interactive_read(
            TABLE_SAMPLE_TIMEOUT,
            DISCOVERY_QUERY_LABEL,
            async |reading| sample::sample_column_values(table, relation, column, reading).await,
        );
        sample_or_log_error(looked.await);
    }
}

/// Returns the sampled rows, or logs the error and returns `None`. Sampling may fail, because the database catalogue
/// alone is enough to propose a table mapping.
fn sample_or_log_error<T>(looked: Result<T, StoreError>) -> Option<T> {
    looked
        .inspect_err(|error| tracing::info!(%error, "the rows could not be sampled"))
        .ok()
}

/// Whether idempotency records or outbox events refer to a payment by its row number, which then has to stay its id.
fn is_payment_referenced_by_integer_id(
    proposal: &ProposedDatabaseMapping,
    tables: &[Table],
) -> bool {
    let mut relations = proposal
        .idempotency_table_if_separate()
        .into_iter()
        .chain(&proposal.outbox);
    relations.any(|relation| {
        let table = tables.iter().find(|table| table.written == relation.from);
        let column = table.and_then(|table| table.column(relation.column("payment_id")?));
        column.is_some_and(|column| column.kind() == catalogue::ColumnTypeKind::Whole)
    })
}

/// Proposes which of these tables hold the payments, the idempotency records and the outbox, and what their columns
/// mean.
fn propose_mapping_from_tables(
    tables: &[Table],
    payments: Option<&str>,
) -> ProposedDatabaseMapping {
    let payments = payments::find_and_map_payments_table(tables, payments);
    let records = records::find_idempotency_records(tables, payments.as_ref());
    let mut proposal = ProposedDatabaseMapping {
        outbox: outbox::find_outbox(tables),
        records,
        payments,
        orders: None,
        events: None,
        refunds: None,
    };
    if !is_payment_referenced_by_integer_id(&proposal, tables)
        && let Some(payments) = &mut proposal.payments
        && let Some(table) = tables.iter().find(|table| table.written == payments.from)
    {
        payments::map_public_payment_id(payments, table);
    }
    if let Some((mut records, mut payments)) = proposal.idempotency_and_payment_tables(tables) {
        link::map_key_link_from_catalogue(&mut records, &mut payments);
    }
    if proposal.idempotency_table_if_separate().is_some()
        && !proposal.has_unfinished_payments()
        && let Some(records) = &mut proposal.records
        && let Some(table) = tables.iter().find(|table| table.written == records.from)
    {
        recovery::map_unknown_outcome_state(records, table);
    }
    proposal
}
