//! Drops the charges of a lookup that the record's own facts show to be somebody else's.

use super::{ChargeOwner, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge};
use crate::record::RecordDetail;

impl Evidence {
    /// Drops the charges that were listed only by their time and were made with the provider key of another order's
    /// idempotency record. If only unattributed declines remain, the lookup's outcome becomes "not found".
    pub fn drop_charges_of_other_records(&mut self, detail: &RecordDetail) {
        let LookupOutcome::Found {
            observed,
            unanswered: None,
            others,
        } = &mut self.outcome
        else {
            return;
        };
        let listed = observed.len();
        observed.retain(|hit| {
            !(hit.is_matched_only_by_amount_and_time()
                && matches!(
                    hit.determine_charge_owner(detail),
                    ChargeOwner::Another { .. }
                ))
        });
        let is_irrelevant = |hit: &ObservedCharge| {
            hit.class == ChargeStatusClass::Failed && hit.is_matched_only_by_amount_and_time()
        };
        if observed.len() < listed && observed.iter().all(is_irrelevant) {
            self.outcome = LookupOutcome::NotFound {
                absence: *others,
                why: "the charges of that time were declined or belong to other records".to_owned(),
            };
        }
    }
}
