//! Collects the reasons to distrust a case's evidence about one purchase. They are inputs of the balance.

use super::by_purchase::{EvidenceByPurchase, Purchase};
use super::charge_state::ChargeStateSource;
use crate::case::{ChargeWarning, RecommendedRecoveryStep, SupportCase};
use crate::verdict::remarks::{contradictions, other_method};
use payments::balance::{Basis, Coverage, Doubt, DoubtKind};
use payments::evidence::{
    ChargeStatusClass, LookUpCalibrationResult, ObservedCharge, OrderChargeSearchCoverage,
};
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::time::{Instant, Seconds, age};

/// A lookup that is older than this may have missed a refund or a dispute.
pub(crate) const MAX_FRESH_LOOKUP_AGE: Seconds = Seconds(300);

pub(crate) fn coverage_of(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Coverage {
    let of = |kind| move |why: String| Doubt::new(kind, why);
    let doubts = (foreign_charge(purchase)
        .into_iter()
        .map(of(DoubtKind::Foreign)))
    .chain(
        unreadable(evidence, purchase)
            .into_iter()
            .map(of(DoubtKind::Contradiction)),
    )
    .chain(
        blind_spots(evidence.case, purchase)
            .into_iter()
            .map(of(DoubtKind::Blind)),
    )
    .chain(
        unsearched(evidence, purchase)
            .into_iter()
            .map(of(DoubtKind::Unsearched)),
    )
    .chain(
        is_unsafe_to_refund(evidence, purchase).then(|| Doubt::new(DoubtKind::UnsafeToRefund, "")),
    );
    Coverage {
        basis: basis(evidence.case, purchase),
        doubts: doubts.collect(),
    }
}

fn basis(case: &SupportCase, purchase: &Purchase<'_>) -> Option<Basis> {
    // Our database alone cannot rule out a further charge.
    let sources: Vec<ChargeStateSource> = (purchase
        .unrefunded_charges()
        .take(2)
        .map(|one| one.seen.source))
    .collect();
    if case.charges.is_none() && matches!(sources.as_slice(), [] | [ChargeStateSource::Database]) {
        return None;
    }
    let mut basis = if case.calibration.is_some() {
        Basis::LookUp
    } else {
        Basis::Bundle
    };
    for search in order_searches(case, purchase) {
        match search {
            OrderChargeSearchCoverage::KnownAttempts => return Some(Basis::KnownAttempts),
            OrderChargeSearchCoverage::Complete(proof) => basis = Basis::Proof(*proof),
            OrderChargeSearchCoverage::Incomplete { .. } => {}
        }
    }
    Some(basis)
}

pub(crate) fn order_searches<'c>(
    case: &'c SupportCase,
    purchase: &'c Purchase<'_>,
) -> impl Iterator<Item = &'c OrderChargeSearchCoverage> {
    (purchase.recovery_steps(case)).filter_map(|step| step.order_search.as_ref())
}

fn foreign_charge(purchase: &Purchase<'_>) -> Option<String> {
    if !purchase
        .charges
        .iter()
        .any(|charge| charge.seen.may_be_foreign)
    {
        return None;
    }
    let warning = ChargeWarning::OtherDatabase;
    Some(format!(
        "The verdict is not certain, because {}.",
        warning.as_str()
    ))
}

fn unreadable(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Vec<String> {
    let contradictions = contradictions::find_contradictions(evidence, purchase).into_iter();
    let lost = (purchase.charges.is_empty() && purchase.may_have_unrecorded_charge()).then(|| {
        "The service received a request for this purchase, but our database has no payment and \
         no record for it."
            .to_owned()
    });
    let shared = shared_charge(evidence, purchase).filter(|shared| !shared.is_same_customer);
    // The list of missing sources says what was cut off.
    let cut = evidence.case.cut.first().map(|_| String::new());
    (contradictions.map(|what| format!("The evidence contradicts itself: {what}.")))
        .chain(lost)
        .chain(shared.map(|shared| shared.sentence))
        .chain(cut)
        .collect()
}

fn blind_spots(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<String> {
    let mut all = other_method::payments_that_decide(purchase);
    if let Some(LookUpCalibrationResult::Failed { why }) = &case.calibration {
        let why = why.trim_end_matches('.');
        all.push(format!(
            "An empty response from the provider proves nothing in this case. {why}."
        ));
    }
    let unknown_id = |step: &RecommendedRecoveryStep| {
        let id = step.unknown_id.as_ref()?;
        Some(step.unknown_id_because.clone().unwrap_or_else(|| {
            format!(
                "The provider does not know {id}, which our database stores. This does not prove \
                 that nothing was charged: the id may belong to another account or mode. Check \
                 the API key under [providers], and for a connected account map \
                 `provider_account` on the payments."
            )
        }))
    };
    all.extend(purchase.recovery_steps(case).filter_map(unknown_id));
    let is_paid_elsewhere = |charge: &&ObservedCharge| {
        charge.class == ChargeStatusClass::Settled && charge.money.amount > 0
    };
    let settled = purchase
        .charges
        .iter()
        .map(|one| &one.seen.charge)
        .filter(is_paid_elsewhere);
    all.extend(settled.map(|charge| {
        format!(
            "The provider shows {} ({}) as paid without a charge, as after a bank transfer. Check your bank account.",
            charge.provider_ref,
            charge.money()
        )
    }));
    // The recovery table says why it escalates a status whose meaning nobody knows.
    let is_unrecognised = purchase.unrefunded_charges().next().is_none()
        && (purchase.charges.iter())
            .any(|one| one.seen.status() == ChargeStatusClass::Unrecognised)
        && (purchase.recovery_steps(case)).any(|step| step.next == Some(NextStep::Escalate));
    all.extend(is_unrecognised.then(String::new));
    all
}

fn unsearched(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Vec<String> {
    let is_unasked = unasked_keys(evidence, purchase).next().is_some()
        || step_without_proof(evidence.case, purchase).is_some();
    let incomplete = incomplete_search(evidence.case, purchase);
    (incomplete
        .map(|why| format!("Another charge cannot be ruled out: {why}."))
        .into_iter())
    .chain(is_unasked.then(String::new))
    .collect()
}

fn incomplete_search<'c>(case: &'c SupportCase, purchase: &'c Purchase<'_>) -> Option<&'c str> {
    order_searches(case, purchase).find_map(|search| match search {
        OrderChargeSearchCoverage::Incomplete { why } => Some(why.as_str()),
        OrderChargeSearchCoverage::Complete(_) | OrderChargeSearchCoverage::KnownAttempts => None,
    })
}

/// Returns the purchase's keys that the provider was not asked about. A key that no row names may be any purchase's.
pub(crate) fn unasked_keys<'c>(
    evidence: &'c EvidenceByPurchase<'_>,
    purchase: &'c Purchase<'_>,
) -> impl Iterator<Item = &'c RecordId> {
    evidence.case.not_asked.iter().filter(|id| {
        purchase.keys.contains(id)
            || evidence
                .purchases
                .iter()
                .all(|other| !other.keys.contains(id))
    })
}

/// Returns a step whose lookup found no charge, which is not proof until the recovery table accepts it. It matters
/// only while the purchase has no money.
pub(crate) fn step_without_proof<'c>(
    case: &'c SupportCase,
    purchase: &'c Purchase<'_>,
) -> Option<&'c RecommendedRecoveryStep> {
    (purchase.recovery_steps(case))
        .filter(|step| step.not_charged == Some(false) && step.unknown_id.is_none())
        .max_by_key(|step| step.look_again)
        .filter(|_| purchase.unrefunded_charges().next().is_none())
}

/// Whether one of the purchase's charges may have been refunded, or be somebody else's, without the case showing it.
fn is_unsafe_to_refund(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    let is_unconfirmed = purchase.unrefunded_charges().any(|one| {
        one.seen.source != ChargeStateSource::Provider
            || one.seen.row.is_some_and(|row| row.warning.is_some())
            || !one.seen.charge.details.refund_visibility.is_shown()
    });
    is_unconfirmed
        || !evidence.loose_events.is_empty()
        || stale_look_up(evidence.case, purchase).is_some()
}

/// Returns the time of the purchase's oldest lookup, if that is too long ago.
pub(crate) fn stale_look_up(case: &SupportCase, purchase: &Purchase<'_>) -> Option<Instant> {
    let oldest = purchase
        .charges
        .iter()
        .filter_map(|one| one.seen.asked_at)
        .min()?;
    (age(oldest, case.now?) > MAX_FRESH_LOOKUP_AGE).then_some(oldest)
}

/// A finished payment that stores the charge of another order, in a purchase without money of its own.
pub(crate) struct SharedCharge {
    pub sentence: String,
    /// If the customer is the same, that charge has paid both orders.
    pub is_same_customer: bool,
}

pub(crate) fn shared_charge(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> Option<SharedCharge> {
    let (payment, charge) = purchase.claims.first()?;
    let is_final = payment.status.as_ref().is_some_and(PaymentStatus::is_final);
    if !is_final || purchase.unrefunded_charges().next().is_some() {
        return None;
    }
    let mut others = evidence.purchases.iter();
    let owner = others.find_map(|other| Some((other, other.charge_by_provider_id(charge)?)));
    let theirs = owner.and_then(|(_, charge)| charge.payment?.customer.as_ref());
    Some(SharedCharge {
        sentence: format!(
            "Payment {} of {} stores charge {charge}, which belongs to {}.",
            payment.id_for_display(),
            purchase.name,
            owner.map_or("another order", |(other, _)| other.name.as_str())
        ),
        is_same_customer: theirs.is_some() && theirs == payment.customer.as_ref(),
    })
}
