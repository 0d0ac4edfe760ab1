//! Runs a complete lookup of payments at one provider account. [`ask_provider_about_payments`] has its steps in order.
//!
//! Each step reads for all payments at once, so that a batch takes few requests and round trips. The result is in our own
//! ids, and records whether every charge of the order would have been seen.

mod anonymous;
mod attribution;
mod batch;
mod busy_shop;
mod by_report;
mod by_request_key;
mod changes;
mod open_charges;
mod order_search;
mod other_accounts;
mod own_charges;
mod periods;
mod together;

use std::sync::Arc;

use futures_util::future::join;
use monitor::store_error::StoreError;
use payments::evidence::{Evidence, LookupOutcome, ObservedCharge, OrderChargeSearchCoverage};
use payments::query::ProviderLookUpQuery;
use store::in_one_message;
use store::operations::attribution::SentIds;

use super::LookupPurpose;
use crate::account::ProviderAccountContext;
use crate::service_store::ServiceStore;
use anonymous::SharedReading;
use batch::BatchLookup;
use open_charges::{OpenCharges, ReadingsById};
use own_charges::{OwnCharges, Subject};

/// Whether the provider that is asked is the one that the payments' rows name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProviderRole {
    Named,
    /// The rows name another provider, and so does any account that they store.
    Other,
}

/// Every charge that may belong to one payment's order, before the database has said whose each is.
struct OrderCharges<'q> {
    subject: Subject<'q>,
    evidence: Evidence,
    /// The declines of the payment's amount and time that are not part of the evidence.
    unlinked_declines: Vec<ObservedCharge>,
    /// It is `None` if the order was not searched, because the provider did not respond or the calibration has failed.
    coverage: Option<OrderChargeSearchCoverage>,
    shared: Option<Arc<SharedReading>>,
}

/// Looks up several payments at the provider, and returns one result for each, in the same order.
pub async fn ask_provider_about_payments(
    store: &ServiceStore,
    account: &ProviderAccountContext,
    queries: &[ProviderLookUpQuery],
    purpose: LookupPurpose,
    role: ProviderRole,
) -> Vec<Evidence> {
    if queries.is_empty() {
        return Vec::new();
    }
    let beginning = BatchLookup::begin(store, account, purpose, role);
    let (mut lookup, ids) = in_one_message(join(beginning, store.read_sent_ids(queries))).await;
    let running = async { Box::pin(lookup.run(queries, ids?)).await };
    match running.await {
        Ok(results) => results,
        Err(error) => {
            let outcome = LookupOutcome::Unreachable {
                why: format!(
                    "the lookup was not sent, because the payment's ids could not be read: {error}"
                ),
                retry_after_s: None,
            };
            let unsent = |query| lookup.evidence_without_request(query, outcome.clone());
            queries.iter().map(unsent).collect()
        }
    }
}

impl BatchLookup<'_> {
    async fn run(
        &mut self,
        queries: &[ProviderLookUpQuery],
        ids: SentIds,
    ) -> Result<Vec<Evidence>, StoreError> {
        let subjects = self.subjects(queries, ids);
        self.stored_ids = (queries
            .iter()
            .filter_map(|query| query.provider_ref.clone()))
        .collect();
        let first_row = self.account.provider().first_row();
        let serial_ids = self.store.serial_ids(&self.links, first_row).await?;

        // Which charges does each payment have?
        let found = Box::pin(self.find_own_charges(subjects)).await;
        let found = Box::pin(self.follow_to_other_accounts(found)).await;
        let found = Box::pin(self.with_reported_charges(found)).await;

        // Which other charges may its order have, and would all of them have been seen?
        Box::pin(self.list_missing_periods(&found)).await;
        let (open, readings) = Box::pin(self.read_open_charges(&found)).await;
        let orders = (found.into_iter().zip(open))
            .map(|(found, open)| self.order_charges(found, open, &readings))
            .collect();

        // Whose is each charge?
        let orders = Box::pin(self.tie_by_request_keys(orders)).await;
        let orders = self.attribute_to_rows(orders, &serial_ids).await;

        self.share_what_was_learned().await;
        let results = orders.into_iter().map(|order| self.conclude(order));
        Ok(results.collect())
    }

    /// Puts together what was read for one payment. A part that could not be read overrules the proof.
    fn order_charges<'q>(
        &mut self,
        mut found: OwnCharges<'q>,
        open: OpenCharges,
        readings: &ReadingsById,
    ) -> OrderCharges<'q> {
        let coverage = self.coverage(&found);
        // A ticket still shows what was found. A change has to wait.
        if self.purpose.is_fresh()
            && self.purpose != LookupPurpose::Rehearsal
            && let Some(why) = self.why_list_is_missing(&found)
        {
            found.evidence.mark_incomplete(&why);
        }
        found.confirm_charges(readings);
        let unread = self.add_open_charges(&mut found, open, readings);
        OrderCharges {
            subject: found.subject,
            evidence: found.evidence,
            unlinked_declines: found.unlinked_declines,
            shared: found.shared,
            coverage: match found.left_out.or(unread) {
                Some(why) => Some(OrderChargeSearchCoverage::Incomplete { why }),
                None => coverage,
            },
        }
    }

    /// Records in the evidence how far it can be trusted.
    fn conclude(&self, order: OrderCharges<'_>) -> Evidence {
        let (subject, mut evidence) = (order.subject, order.evidence);
        if self.role == ProviderRole::Named {
            (self.store).remember_account(&subject.own.id, subject.sent.account.as_ref());
        }
        // A search shows the order's money, but not every attempt. So no change may take a sibling's charge for a proof
        // that this payment was never sent.
        let needs_own_proof = self.purpose.is_fresh() && subject.is_paid_only_by_sibling(&evidence);
        if let Some(OrderChargeSearchCoverage::Complete(proof)) = &order.coverage
            && !needs_own_proof
        {
            evidence.rule_out_other_charges(proof);
        }
        if let Some(coverage) = order.coverage {
            evidence.record_order_search(coverage);
        }
        evidence.mark_incomplete_if_stored_id_not_found(subject.own);
        evidence.mark_foreign_charges(&self.account.scope.filter);
        if let Some(shared) = order.shared {
            let settle = self.account.provider().key_retention_and_delays().settle;
            let period = (subject.own.window).map(|window| window.with_provider_margins(settle));
            evidence.add_unowned_charges(&shared.unowned, subject.own, period);
        }
        evidence.with_calibration_result(self.calibration.clone())
    }
}
