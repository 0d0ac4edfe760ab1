//! Finds the charged payments that a plan for many leaves out. It asks no provider.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use guard::saved_plan::{BulkSelection, KnownFinding, LeftOut};
use monitor::backlog::has_unknown_outcome;
use monitor::incident::left_out_of_plan;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::time::{Instant, Seconds};
use reconcile::ReconciliationFinding;

use super::BulkProposals;
use crate::act::session::OperatorSession;
use crate::clock;

/// The number of findings whose rows are read again. The others are counted as the last comparison saw them.
const MAX_FINDINGS_READ_AGAIN: usize = 200;

/// The findings of an older comparison do not give the size of the incident.
const MAX_COMPARISON_AGE: Seconds = Seconds(600);

impl OperatorSession {
    /// Tells the unpaid checkouts of a plan for all payments from the purchases that need attention, as `check` does.
    /// `set_aside` has the open payments that a comparison of this process has found not at risk.
    pub(super) async fn count_attention(
        &self,
        proposals: &mut BulkProposals,
        mut set_aside: HashSet<RecordId>,
    ) {
        let compared_to = self.end_of_recent_comparison().await;
        if let Some(at) = compared_to
            && !self.store.sets_payments_aside()
        {
            let records = proposals.steps.iter().map(|proposal| &proposal.record);
            let unpaid = records.filter(|record| self.was_no_failed_call(record, at));
            set_aside.extend(unpaid.map(|record| record.id.clone()));
        }
        let Ok(order_model) = self.store.order_payment_model().await else {
            return;
        };
        let left_out = &mut proposals.left_out;
        let count = left_out.count_apart_from_unpaid(&proposals.steps, &set_aside, order_model);
        if compared_to.is_some() && proposals.gaps.is_empty() {
            left_out.needing_attention = count;
        }
    }

    async fn end_of_recent_comparison(&self) -> Option<Instant> {
        let mut ends = Vec::new();
        for account in &self.providers {
            account.ensure_state_loaded().await;
            ends.push(account.last_compared_to()?);
        }
        let oldest = ends.into_iter().min();
        oldest.filter(|end| MAX_COMPARISON_AGE.after(*end) > clock::now().0)
    }

    /// Whether the comparison up to `at` has judged this open row, and has not taken it for a failed call.
    fn was_no_failed_call(&self, record: &Record, at: Instant) -> bool {
        let Some(payment) = &record.payment else {
            return false;
        };
        let mut accounts = self.providers.iter();
        record.id.is_keyless_payment()
            && record.payment_status != Some(PaymentStatus::Unknown)
            && record.service_error.is_none()
            && has_unknown_outcome(record, self.context.policy.stuck_after, at)
            && !accounts.any(|account| account.is_failed_call(&self.store, payment))
    }

    /// Counts what a plan leaves out.
    pub(super) async fn left_out(
        &self,
        selection: &BulkSelection,
        findings: &[KnownFinding],
    ) -> Result<LeftOut, StoreError> {
        let uncovered = selection.uncovered(findings).into_iter();
        let ids: Vec<RecordId> = uncovered
            .filter_map(|known| known.finding.record.clone())
            .take(MAX_FINDINGS_READ_AGAIN)
            .collect();
        let mut rows = BTreeMap::new();
        for record in Box::pin(self.store.load_records_with_history(&ids))
            .await?
            .into_iter()
            .flatten()
        {
            rows.insert(record.detail.record.id.clone(), record.detail);
        }
        let remaining = selection.remaining(findings, &rows);
        Ok(LeftOut {
            purchases: left_out_of_plan(selection, &remaining, clock::now().0),
            charged: selection.charged_left_out(findings, &rows),
            needing_attention: None,
        })
    }

    /// Returns the findings of the last comparison, without those of the planned payments.
    pub(super) async fn unplanned_saved_findings(
        &self,
        selection: &BulkSelection,
    ) -> Result<Vec<KnownFinding>, StoreError> {
        let planned: BTreeSet<&RecordId> = selection
            .steps
            .iter()
            .filter_map(|proposal| Some(&proposal.planned.as_ref()?.id))
            .collect();
        let mut findings = Vec::new();
        for account in &self.providers {
            account.ensure_state_loaded().await;
            findings.extend(account.findings_in(&self.store));
        }
        findings.retain(|finding| !planned.contains(&finding.operation()));
        if findings.is_empty() {
            return Ok(Vec::new());
        }
        let keys: Vec<_> = findings
            .iter()
            .map(ReconciliationFinding::acknowledgement_key)
            .collect();
        let acknowledged = self.store.acknowledged_findings(&keys).await?;
        Ok(findings
            .into_iter()
            .zip(keys)
            .map(|(finding, key)| KnownFinding {
                finding,
                is_acknowledged: acknowledged.contains(&key),
            })
            .collect())
    }
}
