//! Finds the operations that are in no list of open payments, and may still have a step. Only a lookup and the recovery table
//! decide whether they do.

use std::collections::BTreeSet;

use crate::snapshot::Snapshot;
use payments::ids::RecordId;
use reconcile::rule::RuleReport;

/// The rule whose violations are paid payments without a paid order.
const UNPAID_ORDER_RULE_ID: &str = "I17";

impl Snapshot {
    /// Returns the charges without a row that a plan looks up. Those that name one of our orders come first, because the
    /// handler may ignore the others, such as renewals. Last come those that Stripe's own retry would wrongly record.
    pub fn rowless_operations(&self) -> Vec<RecordId> {
        let mut findings: Vec<_> = self
            .open_findings()
            .filter(|finding| finding.record.is_none())
            .collect();
        findings.sort_by_key(|finding| (finding.database.is_none(), finding.order.is_none()));
        let unwanted = self
            .live
            .iter()
            .flat_map(|summary| &summary.webhooks.unwanted);
        let mut seen = BTreeSet::new();
        let charges = findings
            .into_iter()
            .map(|finding| &finding.charge)
            .chain(unwanted);
        charges
            .filter(|charge| seen.insert(*charge))
            .map(RecordId::of_charge)
            .collect()
    }

    /// Returns the payments whose charge is not recorded, whose order is not paid, or that are open although refunded.
    pub fn correction_candidates(&self) -> BTreeSet<RecordId> {
        let found = self
            .open_findings()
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
