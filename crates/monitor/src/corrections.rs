//! Finds the operations that are in no list of open payments, and may still have a step. Only a lookup and the recovery table
//! decide whether they do.

use std::collections::BTreeSet;

use crate::snapshot::Snapshot;
use payments::ids::RecordId;
use payments::live::ReconciliationFinding;
use payments::rule::RuleReport;

/// The rule whose violations are paid payments without a paid order.
const UNPAID_ORDER_RULE_ID: &str = "I17";

impl Snapshot {
    /// Returns the charges without a row that a resent webhook may record, oldest first. They are followed by those that
    /// Stripe's own retry would wrongly record, which a plan refuses and lists.
    pub fn rowless_operations(&self) -> Vec<RecordId> {
        let mut ids = Vec::new();
        for summary in &self.live {
            ids.extend(
                summary
                    .findings
                    .iter()
                    .filter_map(ReconciliationFinding::rowless_operation),
            );
            ids.extend(summary.webhooks.unwanted.iter().map(RecordId::of_charge));
        }
        ids
    }

    /// Returns the payments whose charge is not recorded, whose order is not paid, or that are open although refunded.
    pub fn correction_candidates(&self) -> BTreeSet<RecordId> {
        let findings = self.live.iter().flat_map(|summary| &summary.findings);
        let found = findings
            .filter(|finding| finding.kind.may_be_corrected())
            .filter_map(|finding| finding.record.clone());
        let rules = self.rules.iter();
        let unserved = rules
            .filter(|report| report.rule.id == UNPAID_ORDER_RULE_ID)
            .flat_map(RuleReport::violations)
            .filter_map(|violation| {
                let (scope, key) = violation.scope.clone().zip(violation.key.clone())?;
                Some(RecordId { scope, key })
            });
        found.chain(unserved).collect()
    }
}
