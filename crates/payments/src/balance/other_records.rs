//! Drops the charges of a lookup that the record's own facts show to be somebody else's.

use super::ChargeOwner;
use crate::evidence::{
    ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge, OrderChargeSearchCoverage,
};
use crate::record::{RecordDetail, RecordStatus};
use crate::terms::{BookedIn, PaymentRowInsertTiming};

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
        observed.retain(|charge| {
            !(charge.is_matched_only_by_amount_and_time()
                && matches!(
                    charge.determine_charge_owner(detail),
                    ChargeOwner::Another { .. }
                ))
        });
        let is_irrelevant = |charge: &ObservedCharge| {
            charge.class == ChargeStatusClass::Failed && charge.is_matched_only_by_amount_and_time()
        };
        if observed.len() < listed && observed.iter().all(is_irrelevant) {
            self.outcome = LookupOutcome::NotFound {
                absence: *others,
                why: "the charges of that time were declined or belong to other records".to_owned(),
            };
        }
    }

    /// Takes back the proof of an empty lookup if the record's own payment cannot be found. The charge that this payment
    /// stores would have been dropped as somebody else's.
    pub fn doubt_absence_without_link(&mut self, detail: &RecordDetail) {
        let may_have_payment = detail.record.status == RecordStatus::Done
            || detail.mapping.payment_row == PaymentRowInsertTiming::First;
        if detail.mapping.booked_in != BookedIn::UnlinkedRow
            || !may_have_payment
            || !matches!(self.outcome, LookupOutcome::NotFound { .. })
        {
            return;
        }
        let why = "nothing links this record to its payment. Search by the order, or map `record` on the payments";
        self.record_order_search(OrderChargeSearchCoverage::Incomplete {
            why: why.to_owned(),
        });
    }
}
