//! Drops the charges of a look-up that the record's own facts show to be somebody else's.

use super::{ChargeOwner, Class, Evidence, LookupOutcome, Observed};
use crate::record::RecordDetail;

impl Evidence {
    /// Drops the charges that were listed only by their time and were made with the provider key of another order's
    /// idempotency record. If only unattributed declines remain, the look-up's outcome becomes "not found".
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
            !(hit.is_unattributed()
                && matches!(
                    hit.owning_payment_or_order(detail),
                    ChargeOwner::Another { .. }
                ))
        });
        let is_irrelevant = |hit: &Observed| hit.class == Class::Failed && hit.is_unattributed();
        if observed.len() < listed && observed.iter().all(is_irrelevant) {
            self.outcome = LookupOutcome::NotFound {
                absence: *others,
                why: "the charges of that time were declined or belong to other records".to_owned(),
            };
        }
    }
}
