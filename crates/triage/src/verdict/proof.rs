//! Lets "charged once" and "not charged" stand only as far as a proof supports them.
//!
//! Both say that there is no further charge. The proof of that comes with a look-up, and only the
//! evidence code can construct it. It counts if every key was looked up, the provider's key is
//! calibrated, and no unattributed charge may be the order's.

use super::case_facts::{EvidenceByPurchase, Purchase};
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use super::{
    Confidence, DoubleChargeVerdict, calibration, not_queried, other_method, unattributed,
};
use crate::case::SupportCase;
use payments::evidence::{AbsenceProof, OrderChargeSearchCoverage};
use payments::time::format_timestamp;

/// Whether the provider look-ups of a purchase prove that it has no charges besides those that they found.
enum ChargeCompletenessProof<'c> {
    Proven(Vec<&'c AbsenceProof>),
    KnownAttempts,
    Missing(&'c str),
    /// The support case has no provider look-up, or comes from an evidence bundle that an earlier release wrote. The
    /// verdict's confidence then depends only on which data sources the case has.
    NotLookedUp,
}

fn no_other_charge_proof_status<'c>(
    case: &'c SupportCase,
    purchase: &Purchase<'_>,
) -> ChargeCompletenessProof<'c> {
    let steps = case.steps.iter();
    let steps = steps.filter(|step| purchase.keys.iter().any(|key| step.belongs_to_record(key)));
    let mut proofs = Vec::new();
    let mut is_limited = false;
    for search in steps.filter_map(|step| step.order_search.as_ref()) {
        match search {
            OrderChargeSearchCoverage::Complete(proof) => proofs.push(proof),
            OrderChargeSearchCoverage::KnownAttempts => is_limited = true,
            OrderChargeSearchCoverage::Incomplete { why } => {
                return ChargeCompletenessProof::Missing(why);
            }
        }
    }
    match (is_limited, proofs.is_empty()) {
        (true, _) => ChargeCompletenessProof::KnownAttempts,
        (false, false) => ChargeCompletenessProof::Proven(proofs),
        (false, true) => ChargeCompletenessProof::NotLookedUp,
    }
}

pub(super) fn require_proof_of_no_other_charge(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    not_queried::weaken_for_incomplete_evidence(case_facts, purchase, judged);
    other_method::report_other_payment_methods(purchase, judged);
    unattributed::report_unattributed_charges(case_facts, purchase, judged);
    calibration::weaken_verdict_if_uncalibrated(case_facts, purchase, judged);
    let is_all_clear = matches!(
        judged.verdict,
        DoubleChargeVerdict::ChargedOnce
            | DoubleChargeVerdict::NotCharged
            | DoubleChargeVerdict::TwoOrders
    );
    match no_other_charge_proof_status(case_facts.case, purchase) {
        ChargeCompletenessProof::Proven(proofs) => {
            let blind = proofs
                .iter()
                .filter_map(|proof| proof.covered_until_if_provider_lags())
                .min();
            if let Some(since) = blind.filter(|_| is_all_clear) {
                judged.because.push(format!(
                    "The provider shows new charges late, so an attempt after {} that our \
                     database does not know would not be seen yet.",
                    format_timestamp(since)
                ));
            }
        }
        ChargeCompletenessProof::KnownAttempts
            if is_all_clear || judged.verdict == DoubleChargeVerdict::PaidNotRecorded =>
        {
            judged.lower_confidence_to(Confidence::Medium);
            judged.because.push(
                "The provider can neither list its charges nor search them by order. This answer \
                 covers only the attempts that our database knows."
                    .to_owned(),
            );
        }
        ChargeCompletenessProof::Missing(why) => {
            let why = format!("Another charge cannot be ruled out: {why}.");
            judged.lower_confidence_to(Confidence::Medium);
            if is_all_clear || judged.verdict == DoubleChargeVerdict::NotKnown {
                judged.verdict = DoubleChargeVerdict::NotKnown;
                judged.note = None;
                judged.needs.insert(SupportFollowUpAction::Lookup);
                judged.because.insert(0, why);
            } else {
                judged.because.push(why);
            }
        }
        ChargeCompletenessProof::KnownAttempts | ChargeCompletenessProof::NotLookedUp => {}
    }
}
