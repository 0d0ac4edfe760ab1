//! Weakens a verdict when some keys were not looked up or some rows were not read.

use super::case_facts::{EvidenceByPurchase, Purchase};
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use super::{Confidence, DoubleChargeVerdict, SupportNextStep};
use crate::case::SupportCase;
use payments::ids::RecordId;

const MAX_LISTED_KEYS: usize = 6;

/// Weakens a purchase's verdict where the evidence is too incomplete to support it. Two unrefunded charges still count
/// as a double charge.
pub(super) fn weaken_for_incomplete_evidence(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    let case = case_facts.case;
    // A key that no row names may belong to any purchase.
    let mine = |id: &&RecordId| {
        purchase.keys.contains(id)
            || case_facts
                .purchases
                .iter()
                .all(|other| !other.keys.contains(id))
    };
    let can_resume = |id: &RecordId| {
        let mut steps = case.steps.iter();
        steps.any(|step| step.belongs_to_record(id) && step.next == Some(SupportNextStep::Resume))
    };
    if case.not_asked.iter().any(|id| mine(&id)) {
        judged.lower_confidence_to(Confidence::Medium);
        match judged.verdict {
            DoubleChargeVerdict::ChargedOnce
            | DoubleChargeVerdict::NotCharged
            | DoubleChargeVerdict::TwoOrders => {
                judged.verdict = DoubleChargeVerdict::NotKnown;
                judged.note = None;
                judged.needs.insert(SupportFollowUpAction::Lookup);
            }
            // A list may lag for hours. The recovery table does not wait for it, so neither does the answer.
            DoubleChargeVerdict::PaidNotRecorded
                if case.not_asked.iter().filter(mine).all(can_resume) => {}
            DoubleChargeVerdict::PaidNotRecorded => {
                judged.needs.insert(SupportFollowUpAction::Lookup);
            }
            DoubleChargeVerdict::ChargedTwice
            | DoubleChargeVerdict::InDoubt
            | DoubleChargeVerdict::LatentDouble
            | DoubleChargeVerdict::NotKnown => {}
        }
    }
    if !case.cut.is_empty() {
        if judged.verdict != DoubleChargeVerdict::ChargedTwice {
            judged.verdict = DoubleChargeVerdict::NotKnown;
            judged.note = None;
        }
        judged.needs.insert(SupportFollowUpAction::Person);
        judged.needs.remove(&SupportFollowUpAction::RefundOne);
        judged.confidence = Confidence::Low;
    }
}

/// Returns sentences about the idempotency keys that were not looked up at the provider, and the rows that were not
/// read.
pub(super) fn describe_incomplete_evidence(case: &SupportCase) -> Vec<String> {
    let mut keys: Vec<String> = case
        .not_asked
        .iter()
        .take(MAX_LISTED_KEYS)
        .map(ToString::to_string)
        .collect();
    let more = case.not_asked.len().saturating_sub(MAX_LISTED_KEYS);
    if more > 0 {
        keys.push(format!("{more} more"));
    }
    let not_asked = (!keys.is_empty()).then(|| {
        let keys = keys.join(", ");
        format!(
            "The provider was not asked about {keys}, or did not answer, so it may have another \
         charge."
        )
    });
    let cut = case
        .cut
        .iter()
        .map(|what| format!("Not everything could be read: {what}."));
    not_asked.into_iter().chain(cut).collect()
}
