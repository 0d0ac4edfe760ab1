//! The second stage: pure rules from the sample to claims about what the tables hold.
//!
//! Values decide: the charges, the constraints and the rows. Where they cannot, `conventional` guesses from a short list
//! of whole names. A person's answer stands above both.

pub(crate) mod basis;
pub(crate) mod buyer;
pub(crate) mod conventional;
pub(crate) mod field;
pub(crate) mod finish;
pub(crate) mod hidden_rows;
pub(crate) mod links;
pub(crate) mod orders;
pub(crate) mod outbox;
pub(crate) mod payments;
pub(crate) mod proposal;
pub(crate) mod records;
pub(crate) mod unmapped;
pub(crate) mod zone;

use std::collections::{BTreeMap, BTreeSet};

use ::payments::environment::LiveOrTestMode;
use ::payments::links::{ChargeFieldLinks, FurtherLinks};
use mapping::ColumnRoleSource;
use monitor::store_error::StoreError;
use rehearsal::changes::{ColumnChangeOnCompletion, InferredColumnChanges};
use rehearsal::history::{PaymentHistorySample, PaymentOperationRowKind, SampledOperationOutcome};

use crate::ask::Answers;
use crate::sample::Sample;
use crate::sample::catalogue::Table;
use basis::{Basis, Candidate};
use orders::{DiscoveredOrderTable, PaidOrderCounts};
use payments::marks::PaidMark;
use payments::provider::ProviderColumn;
use payments::{Payments, columns};
use proposal::{ProposedDatabaseMapping, ProposedTableMapping};

/// The result of inspecting a database: its tables and the proposed mapping.
#[derive(Debug, Clone, Default)]
pub struct DiscoveredDatabase {
    pub database: String,
    /// The database user that read it.
    pub user: String,
    /// The number of tables and views that the database user may read.
    pub all: usize,
    /// The tables that were inspected in detail.
    pub tables: Vec<Table>,
    /// The tables that the database did not read in time, each with the error.
    pub unread: BTreeMap<String, StoreError>,
    pub proposal: ProposedDatabaseMapping,
    pub orders: PaidOrderCounts,
    pub related: DiscoveredPaymentRelations,
    /// What may show that a payment is paid, if the table has no status.
    pub paid_marks: Vec<PaidMark>,
    /// The roles, such as `payments.currency`, that a person has answered with "none" in this run.
    /// `orders.from` stands for the whole table.
    pub declined: BTreeSet<String>,
    pub comparison: ChargeComparison,
    pub links: ChargeFieldLinks,
    pub further_links: FurtherLinks,
    pub mode: Option<LiveOrTestMode>,
    /// One sentence for each claim in which the charges overruled the names, or showed what no name says.
    pub evidence: Vec<String>,
    /// The tables that may hold the payments, the best first.
    pub(crate) holders: Vec<Candidate>,
    /// Whether the file has a mapping, which this proposal then describes.
    pub(crate) follows_file: bool,
}

/// What the payments' rows and the neighbouring tables add to the mapping.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DiscoveredPaymentRelations {
    /// Whether the stored ids have Stripe's form.
    pub has_stripe_ids: bool,
    pub(crate) provider: Option<ProviderColumn>,
    pub order: Option<DiscoveredOrderTable>,
}

/// How far the provider's charges and the rows have found each other.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ChargeComparison {
    #[default]
    NoProvider,
    /// The provider gave no answer, for this reason.
    Failed(String),
    /// The table holds `found` of the paid charges that the provider listed. Others may be another application's.
    Listed { found: usize, listed: usize },
    /// No listed charge is in the table, but the provider knows `found` of the stored ids that it was asked about.
    Asked { found: usize, asked: Vec<String> },
}

impl ChargeComparison {
    pub(crate) fn without_payments(sample: &Sample) -> Self {
        let charges = &sample.charges;
        match (&charges.provider, &charges.list_failure) {
            (None, _) => Self::NoProvider,
            (Some(_), Some(why)) => Self::Failed(why.clone()),
            (Some(_), None) => Self::Listed {
                found: 0,
                listed: charges
                    .listed
                    .iter()
                    .filter(|listed| listed.is_paid())
                    .count(),
            },
        }
    }

    /// Whether the provider has shown charges of these payments.
    pub fn has_charges(&self) -> bool {
        matches!(
            self,
            Self::Listed { found: 1.., .. } | Self::Asked { found: 1.., .. }
        )
    }
}

impl DiscoveredDatabase {
    pub(crate) fn new(sample: &Sample, answers: &Answers) -> Self {
        Self {
            database: sample.database.clone(),
            user: sample.user.clone(),
            all: sample.table_count,
            tables: sample.tables.clone(),
            declined: answers.declined.clone(),
            follows_file: answers.has_file(),
            proposal: ProposedDatabaseMapping {
                reopened: answers.reopened().clone(),
                are_payments_selected: answers.selects_payments(sample),
                ..ProposedDatabaseMapping::default()
            },
            ..Self::default()
        }
    }

    pub(crate) fn replace_table(&mut self, table: Table) {
        let mut tables = self.tables.iter_mut();
        if let Some(known) = tables.find(|known| known.written == table.written) {
            *known = table;
        }
    }

    pub(crate) fn add_payments(&mut self, payments: Payments, sample: &Sample, answers: &Answers) {
        self.comparison = payments.comparison(sample);
        self.mode = payments.mode();
        let constant = columns::constant_currency(&payments);
        self.related.has_stripe_ids = payments.has_stripe_ids;

        self.proposal.payments = Some(payments.mapping);

        self.paid_marks = payments.marks;
        self.evidence.extend(payments.evidence);
        self.replace_table(payments.table);

        let lacks_currency = self.currency_column_or_expression().is_none()
            && !answers.declines("payments.currency");
        // A service whose records have the state may write its payment only after the charge.
        let may_be_paid_at_once = self.lacks_paid_mark()
            && !answers.declines("payments.succeeded")
            && self
                .proposal
                .payments
                .as_ref()
                .is_some_and(|own| !own.has("succeeded"))
            && !self.comparison.has_charges()
            && self.proposal.idempotency_table_if_separate().is_some();
        let Some(mapping) = &mut self.proposal.payments else {
            return;
        };
        if lacks_currency && let Some(claim) = constant {
            mapping.accept(claim);
        }
        if may_be_paid_at_once {
            PaidMark::every_row().map(mapping, Basis::Guess);
        }
    }

    /// Whether the payments have no status, and it is still open what else marks them as paid.
    pub fn lacks_paid_mark(&self) -> bool {
        let payments = self.proposal.payments.as_ref();
        !self.paid_marks.is_empty()
            && !self.declined.contains("payments.succeeded")
            && payments.is_some_and(|payments| payments.is_unsettled("succeeded"))
    }

    /// Returns the catalogue description of the table that a proposed table mapping reads from.
    pub fn table_for_mapping(&self, relation: &ProposedTableMapping) -> Option<&Table> {
        self.tables
            .iter()
            .find(|table| table.written == relation.from)
    }

    pub(crate) fn mapped_payments_table(&self) -> Option<(&Table, &ProposedTableMapping)> {
        self.pair_mapping_with_table(self.proposal.payments.as_ref()?)
    }

    pub(crate) fn separate_idempotency_table(&self) -> Option<(&Table, &ProposedTableMapping)> {
        self.pair_mapping_with_table(self.proposal.idempotency_table_if_separate()?)
    }

    fn pair_mapping_with_table<'a>(
        &'a self,
        relation: &'a ProposedTableMapping,
    ) -> Option<(&'a Table, &'a ProposedTableMapping)> {
        Some((self.table_for_mapping(relation)?, relation))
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

    /// Completes the proposal once nothing more is asked. It assumes a lease if none is known, and lists the statuses
    /// without a state, so that the console warns about them.
    pub fn settle(&mut self) {
        self.proposal.set_assumed_lease_if_missing();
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
                let known = relation.mapped_values("not_named").iter();
                let words: BTreeSet<String> = known.chain(&relation.unnamed).cloned().collect();
                let basis = relation.basis_of("not_named").unwrap_or(Basis::Proven);
                relation.set_status_values("not_named", Vec::from_iter(words), basis);
            }
        }
    }
}
