//! Lets "charged once" and "not charged" stand only as far as a proof supports them.
//!
//! Both say that there is no further charge. The proof of that comes with a look-up, and only the
//! evidence code can construct it. It counts if every key was looked up, the provider's key is
//! calibrated, and no unattributed charge may be the order's.

use super::case_facts::{CaseFacts, Purchase};
use super::conclude::PurchaseVerdict;
use super::next::Need;
use super::{Confidence, Verdict, calibration, not_queried, other_method, unattributed};
use crate::case::Case;
use payments::evidence::{AbsenceProof, OrderSearch};
use payments::time::stamp;

/// What the look-ups of a purchase show about charges that they did not find.
enum Support<'c> {
    Proven(Vec<&'c AbsenceProof>),
    KnownAttempts,
    Missing(&'c str),
    /// The case has no look-up, or comes from a bundle of an earlier release. Its sources alone
    /// decide the confidence.
    NotLookedUp,
}

fn support<'c>(case: &'c Case, purchase: &Purchase<'_>) -> Support<'c> {
    let steps = case.steps.iter();
    let steps = steps.filter(|step| purchase.keys.iter().any(|key| step.is_of(key)));
    let mut proofs = Vec::new();
    let mut is_limited = false;
    for search in steps.filter_map(|step| step.order_search.as_ref()) {
        match search {
            OrderSearch::Complete(proof) => proofs.push(proof),
            OrderSearch::KnownAttempts => is_limited = true,
            OrderSearch::Incomplete { why } => return Support::Missing(why),
        }
    }
    match (is_limited, proofs.is_empty()) {
        (true, _) => Support::KnownAttempts,
        (false, false) => Support::Proven(proofs),
        (false, true) => Support::NotLookedUp,
    }
}

pub(super) fn require(
    case_facts: &CaseFacts<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    not_queried::weigh(case_facts, purchase, judged);
    other_method::weigh(purchase, judged);
    unattributed::weigh(case_facts, purchase, judged);
    calibration::weigh(case_facts, purchase, judged);
    let is_all_clear = matches!(
        judged.verdict,
        Verdict::ChargedOnce | Verdict::NotCharged | Verdict::TwoOrders
    );
    match support(case_facts.case, purchase) {
        Support::Proven(proofs) => {
            let blind = proofs.iter().filter_map(|proof| proof.blind_since()).min();
            if let Some(since) = blind.filter(|_| is_all_clear) {
                judged.because.push(format!(
                    "The provider shows new charges late, so an attempt after {} that our \
                     database does not know would not be seen yet.",
                    stamp(since)
                ));
            }
        }
        Support::KnownAttempts if is_all_clear || judged.verdict == Verdict::PaidNotRecorded => {
            judged.at_most(Confidence::Medium);
            judged.because.push(
                "The provider can neither list its charges nor search them by order. This answer \
                 covers only the attempts that our database knows."
                    .to_owned(),
            );
        }
        Support::Missing(why) => {
            let why = format!("Another charge cannot be ruled out: {why}.");
            judged.at_most(Confidence::Medium);
            if is_all_clear || judged.verdict == Verdict::NotKnown {
                judged.verdict = Verdict::NotKnown;
                judged.note = None;
                judged.needs.insert(Need::Lookup);
                judged.because.insert(0, why);
            } else {
                judged.because.push(why);
            }
        }
        Support::KnownAttempts | Support::NotLookedUp => {}
    }
}
