//! Reads what is needed to place a plan in its incident. It asks no provider.

use std::collections::{HashMap, HashSet};

use guard::saved_plan::{BulkSelection, LeftOut, ProposedRecoveryStep};
use monitor::incident::{KnownFinding, PlanInIncident};
use monitor::store_error::StoreError;
use payments::balance::PaymentState;
use payments::ids::RecordId;
use payments::payment::PaymentStatus;
use payments::time::Seconds;
use reconcile::ReconciliationFinding;

use crate::act::session::OperatorSession;
use crate::clock;

/// The number of findings whose rows are read again. The others are counted as the last comparison saw them.
const MAX_FINDINGS_READ_AGAIN: usize = 200;

/// The findings of an older comparison do not give the size of the incident.
const MAX_COMPARISON_AGE: Seconds = Seconds(600);

/// What a plan for all payments knows about its incident beforehand.
#[derive(Debug, Default)]
pub(super) struct Known {
    /// The findings of a comparison that was made for this plan.
    pub findings: Option<Vec<KnownFinding>>,
    /// The open payments that a comparison of this process has found not at risk.
    pub set_aside: HashSet<RecordId>,
}

impl OperatorSession {
    /// Returns what a plan leaves out, and the unacknowledged charges without a row among that.
    pub(super) async fn rest_of_incident(
        &self,
        selection: &BulkSelection,
        known: Known,
    ) -> Result<(LeftOut, Vec<ReconciliationFinding>), StoreError> {
        let findings = match known.findings {
            Some(findings) => findings,
            None => self.unplanned_saved_findings(selection).await?,
        };
        let mut set_aside = known.set_aside;
        if !self.store.sets_payments_aside() {
            let unpaid = selection
                .steps
                .iter()
                .filter(|one| self.would_be_set_aside(one));
            set_aside.extend(unpaid.map(|proposal| proposal.record.id.clone()));
        }
        let plan = PlanInIncident {
            selection,
            findings: &findings,
            set_aside: &set_aside,
            order_model: self.store.order_payment_model().await?,
        };
        let unasked = plan.unasked_findings();
        let ids = unasked
            .iter()
            .filter_map(|known| known.finding.record.clone());
        let ids: Vec<RecordId> = ids.take(MAX_FINDINGS_READ_AGAIN).collect();
        let read = Box::pin(self.store.load_records_with_history(&ids)).await?;
        let rows: HashMap<_, _> = (read.into_iter().flatten())
            .map(|history| (history.detail.record.id.clone(), history.detail))
            .collect();

        let mut left_out = plan.left_out(&rows);
        if !self.has_recent_comparison() {
            left_out.needing_attention = None;
        }
        let rowless = unasked.into_iter().filter(|known| {
            known.is_about_kept_money() && !known.is_acknowledged && known.finding.record.is_none()
        });
        Ok((
            left_out,
            rowless.map(|known| known.finding.clone()).collect(),
        ))
    }

    fn has_recent_comparison(&self) -> bool {
        let oldest = MAX_COMPARISON_AGE.before(clock::now().0);
        let mut ends = self
            .providers
            .iter()
            .map(|account| account.last_compared_to());
        !self.providers.is_empty() && ends.all(|end| end > Some(oldest))
    }

    /// An open record blocks its client whatever the provider says, and a failed call is nobody's abandoned checkout.
    fn would_be_set_aside(&self, proposal: &ProposedRecoveryStep) -> bool {
        let record = &proposal.record;
        let Some(payment) = &record.payment else {
            return false;
        };
        let mut accounts = self.providers.iter();
        proposal.state().is_some_and(PaymentState::is_unpaid)
            && record.id.is_keyless_payment()
            && record.payment_status != Some(PaymentStatus::Unknown)
            && record.service_error.is_none()
            && !accounts.any(|account| account.is_failed_call(&self.store, payment))
    }

    /// Returns the findings of the last comparison, without those of the planned payments.
    async fn unplanned_saved_findings(
        &self,
        selection: &BulkSelection,
    ) -> Result<Vec<KnownFinding>, StoreError> {
        let planned: HashSet<&RecordId> = selection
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
