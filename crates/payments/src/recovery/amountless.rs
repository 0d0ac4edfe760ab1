//! Limits what follows from a charge of which the provider shows the status, but not the amount.
//!
//! Such a charge is assumed to have the amount of our row, and every output says that the amount is not confirmed. A
//! ticket about it says NOT KNOWN instead of "charged once".

use super::facts::Facts;
use super::{Decision, StepRefusal, TableRow};
use crate::evidence::{Evidence, LookUpCalibrationResult};
use crate::money::Money;

impl Facts<'_> {
    /// Lets such a charge mark its payment as paid only if the provider is known to mean our payments by our ids, and
    /// if nothing in our rows casts doubt on the amount.
    pub(super) fn limit_to_status(&self, decision: Decision) -> Decision {
        if !decision.step.marks_paid() {
            return decision;
        }
        let lookup = self.usable_lookup().ok();
        match lookup.and_then(|lookup| self.doubt_about_assumed_amount(lookup)) {
            Some(why) => TableRow::ChargeDiffers.refuse(StepRefusal::new(
                format!("The provider shows no amount, and {why}."),
                "Check the amount in the provider's dashboard, and escalate the record.",
            )),
            None => decision,
        }
    }

    fn doubt_about_assumed_amount(&self, lookup: &Evidence) -> Option<String> {
        let mut charges = lookup.charges().iter();
        if !charges.any(|charge| charge.details.lacks_amount) {
            return None;
        }
        if lookup.provider_calibration_result() != Some(LookUpCalibrationResult::Confirmed) {
            return Some("it has not been shown to know our paid payments by their ids".to_owned());
        }
        let own = self.detail.record.money.as_ref()?;
        let total = Money {
            minor: self.detail.rows.order_total?,
            currency: own.currency.clone(),
        };
        (total != *own).then(|| format!("the payment is for {own}, but its order for {total}"))
    }
}
