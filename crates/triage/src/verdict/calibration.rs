//! Weakens a verdict that relies on an empty response, unless calibration shows that such a
//! response can be trusted.

use super::case_facts::{EvidenceByPurchase, Purchase};
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use super::{Confidence, DoubleChargeVerdict};
use payments::calibration::LookUpCalibrationResult;

pub(super) fn weaken_verdict_if_uncalibrated(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    match &case_facts.case.calibration {
        None | Some(LookUpCalibrationResult::Confirmed) => {}
        Some(LookUpCalibrationResult::NoPaidRows) => {
            judged.lower_confidence_to(Confidence::Medium);
            judged.because.push(
                "There is no paid payment with which to test the provider's API key and \
                 account, so an empty response is weaker evidence."
                    .to_owned(),
            );
        }
        Some(LookUpCalibrationResult::Failed { why }) => {
            judged.note_unseen_charge_may_exist(format!(
                "An empty response from the provider proves nothing in this case. {}.",
                why.trim_end_matches('.')
            ));
        }
    }
    for step in purchase.recovery_steps(case_facts.case) {
        if let Some(id) = &step.unknown_id {
            let why = step.unknown_id_because.clone().unwrap_or_else(|| {
                format!(
                    "The provider does not know {id}, which our database stores. This does not \
                     prove that nothing was charged: the id may belong to another account or \
                     mode. Check the API key under [providers], and for a connected account map \
                     `provider_account` on the payments."
                )
            });
            // The recovery table may have given the same reason.
            judged.because.retain(|known| *known != why);
            judged.note_unseen_charge_may_exist(why);
        }
        if let Some(why) = &step.unanswered
            && judged.verdict == DoubleChargeVerdict::NotKnown
            && step.why.is_none()
        {
            let sentence = format!(
                "The provider did not respond: {}. Run `unstuck doctor` to check its API key \
                 and address.",
                why.trim_end_matches('.')
            );
            if !judged.because.contains(&sentence) {
                judged.because.push(sentence);
            }
            judged.needs.insert(SupportFollowUpAction::Lookup);
        }
    }
}
