//! Finds the charged payments that a plan for many leaves out. It asks no provider.

use std::collections::{BTreeMap, BTreeSet};

use guard::saved_plan::{BulkSelection, KnownFinding, LeftOut};
use monitor::incident::left_out_of_plan;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use reconcile::ReconciliationFinding;

use crate::act::session::OperatorSession;
use crate::clock;

/// The number of findings whose rows are read again. The others are counted as the last comparison saw them.
const MAX_FINDINGS_READ_AGAIN: usize = 200;

impl OperatorSession {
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
