//! Adds the provider's caveats to a verdict, and lowers its confidence where they matter.

use super::remark::Remark;
use crate::verdict::DoubleChargeVerdict;
use crate::verdict::conclude::Ticket;
use payments::evidence::ChargeStatusClass;
use payments::next_step::NextStep;

pub(crate) fn remarks(ticket: Ticket<'_, '_>) -> Vec<Remark> {
    // "Charged once" stays true after a refund, but these two verdicts claim that the merchant still has the money.
    let claims_money = matches!(
        ticket.verdict,
        DoubleChargeVerdict::PaidNotRecorded | DoubleChargeVerdict::ChargedTwice
    );
    let mut all = Vec::new();
    for seen in &ticket.purchase.charges {
        let details = &seen.observed.details;
        let caveats = details.caveats.iter().map(Remark::detail);
        let was_reversed_by_provider = seen.status().has_ever_moved_money()
            && seen
                .looked_up
                .is_some_and(|row| row.observed.class != ChargeStatusClass::Succeeded);
        if seen.observed.holds_money() {
            all.extend(caveats);
            let is_hidden = claims_money && !details.refund_visibility.is_shown();
            if is_hidden || details.lacks_amount {
                all.push(Remark::silent().unsure());
            }
        } else if was_reversed_by_provider {
            // The merchant may still have a part of such a charge.
            let to_check = |remark: Remark| remark.needs(NextStep::Escalate).unsure();
            all.extend(caveats.map(to_check));
        }
    }
    all
}
