//! Weakens a verdict when some keys were not looked up or some rows were not read.

use super::case_facts::{CaseFacts, Purchase};
use super::conclude::PurchaseVerdict;
use super::next::Need;
use super::{Confidence, Next, Verdict};
use crate::case::Case;
use payments::ids::RecordId;

const NAMED: usize = 6;

/// Withdraws the claims that incomplete evidence cannot support. Two unrefunded charges remain a
/// double charge.
pub(super) fn weigh(
    case_facts: &CaseFacts<'_>,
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
        steps.any(|step| step.is_of(id) && step.next == Some(Next::Resume))
    };
    if case.not_asked.iter().any(|id| mine(&id)) {
        judged.at_most(Confidence::Medium);
        match judged.verdict {
            Verdict::ChargedOnce | Verdict::NotCharged | Verdict::TwoOrders => {
                judged.verdict = Verdict::NotKnown;
                judged.note = None;
                judged.needs.insert(Need::Lookup);
            }
            // A list may lag for hours. The recovery table does not wait for it, so neither does the answer.
            Verdict::PaidNotRecorded if case.not_asked.iter().filter(mine).all(can_resume) => {}
            Verdict::PaidNotRecorded => {
                judged.needs.insert(Need::Lookup);
            }
            Verdict::ChargedTwice
            | Verdict::InDoubt
            | Verdict::LatentDouble
            | Verdict::NotKnown => {}
        }
    }
    if !case.cut.is_empty() {
        if judged.verdict != Verdict::ChargedTwice {
            judged.verdict = Verdict::NotKnown;
            judged.note = None;
        }
        judged.needs.insert(Need::Person);
        judged.needs.remove(&Need::RefundOne);
        judged.confidence = Confidence::Low;
    }
}

/// Returns sentences about the keys that were not looked up and the rows that were not read.
pub(super) fn sentences(case: &Case) -> Vec<String> {
    let mut keys: Vec<String> = case
        .not_asked
        .iter()
        .take(NAMED)
        .map(ToString::to_string)
        .collect();
    let more = case.not_asked.len().saturating_sub(NAMED);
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
