//! Adds the provider's caveats to a verdict, and lowers its confidence where they matter.

use super::case_facts::Purchase;
use super::charge_state::ChargeState;
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use super::{Confidence, DoubleChargeVerdict};
use payments::evidence::ChargeStatusClass;

pub(super) fn apply_provider_caveats(purchase: &Purchase<'_>, judged: &mut PurchaseVerdict) {
    let charges = || {
        purchase
            .unrefunded_charges()
            .filter_map(|placed| placed.seen.charge)
    };
    let returned = || {
        let all = purchase.charges.iter().map(|placed| &placed.seen);
        all.filter(|seen| matches!(seen.state, ChargeState::Refunded | ChargeState::ChargedBack))
            .filter_map(|seen| seen.charge)
            .filter(|charge| {
                charge.class != Some(ChargeStatusClass::Succeeded) && !charge.caveats.is_empty()
            })
    };
    // The merchant may still have a part of such a charge.
    if returned().next().is_some() {
        judged.lower_confidence_to(Confidence::Medium);
        judged.needs.insert(SupportFollowUpAction::Person);
    }
    for caveat in charges()
        .chain(returned())
        .flat_map(|charge| &charge.caveats)
    {
        if !judged.because.contains(caveat) {
            judged.because.push(caveat.clone());
        }
    }
    // A status that was escalated because nobody knows its meaning supports no verdict.
    let mut all = purchase
        .charges
        .iter()
        .filter_map(|placed| placed.seen.charge);
    if judged.verdict == DoubleChargeVerdict::InDoubt
        && judged.needs.contains(&SupportFollowUpAction::Person)
        && all.any(|charge| charge.class == Some(ChargeStatusClass::Unrecognised))
    {
        judged.verdict = DoubleChargeVerdict::NotKnown;
        judged.lower_confidence_to(Confidence::Medium);
    }
    // "Charged once" stays true after a refund, but these two verdicts claim that the merchant
    // still has the money.
    let claims_money = matches!(
        judged.verdict,
        DoubleChargeVerdict::PaidNotRecorded | DoubleChargeVerdict::ChargedTwice
    );
    if claims_money && charges().any(|charge| !charge.refund_visibility.is_shown()) {
        judged.lower_confidence_to(Confidence::Medium);
        // One of the charges may have been refunded already.
        if judged.needs.remove(&SupportFollowUpAction::RefundOne) {
            judged.needs.insert(SupportFollowUpAction::Person);
        }
    }
}
