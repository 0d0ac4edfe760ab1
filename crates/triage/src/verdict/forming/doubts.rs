//! Collects the reasons to distrust a case's evidence about one purchase. They are inputs of the balance.
//!
//! A reason has no text if another part of the answer already gives it.

use super::by_purchase::{EvidenceByPurchase, Purchase};
use super::charge_state::ChargeStateSource;
use crate::case::{ChargeWarning, RecommendedRecoveryStep, SupportCase};
use crate::verdict::remarks::{contradictions, other_method};
use payments::balance::{Basis, Coverage, Doubt, DoubtKind};
use payments::evidence::{ChargeStatusClass, LookUpCalibrationResult, OrderChargeSearchCoverage};
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::time::{Instant, Seconds, age};

/// A lookup that is older than this may have missed a refund or a dispute.
pub(crate) const MAX_FRESH_LOOKUP_AGE: Seconds = Seconds(300);

pub(crate) fn coverage_of(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Coverage {
    let mut doubts = Vec::new();
    for (kind, reasons) in [
        (
            DoubtKind::WrongRows,
            Vec::from_iter(foreign_charge(purchase)),
        ),
        (DoubtKind::Contradiction, unreadable(evidence, purchase)),
        (DoubtKind::Blind, blind_spots(evidence.case, purchase)),
        (DoubtKind::Unsearched, unsearched(evidence, purchase)),
    ] {
        doubts.extend(reasons.into_iter().map(|why| Doubt::new(kind, why)));
    }
    if is_unsafe_to_refund(evidence, purchase) {
        doubts.push(Doubt::new(DoubtKind::UnsafeToRefund, ""));
    }
    Coverage {
        basis: basis(evidence.case, purchase),
        doubts,
    }
}

fn basis(case: &SupportCase, purchase: &Purchase<'_>) -> Option<Basis> {
    // Our database alone cannot rule out a further charge.
    let charges = purchase.unrefunded_charges().take(2);
    let sources: Vec<_> = charges.map(|charge| charge.seen.source).collect();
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
    let steps = purchase.recovery_steps(case);
    steps.filter_map(|step| step.order_search.as_ref())
}

fn foreign_charge(purchase: &Purchase<'_>) -> Option<String> {
    let mut charges = purchase.charges.iter();
    let may_be_foreign = charges.any(|charge| charge.seen.may_be_foreign);
    let warning = ChargeWarning::OtherDatabase.as_str();
    may_be_foreign.then(|| format!("The verdict is not certain, because {warning}."))
}

fn unreadable(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Vec<String> {
    let mut all = Vec::new();
    for what in contradictions::find_contradictions(evidence, purchase) {
        all.push(format!("The evidence contradicts itself: {what}."));
    }
    if purchase.charges.is_empty() && purchase.may_have_unrecorded_charge() {
        let why = "The service received a request for this purchase, but our database has no payment and \
                   no record for it.";
        all.push(why.to_owned());
    }
    if let Some(shared) = shared_charge(evidence, purchase)
        && !shared.is_same_customer
    {
        all.push(shared.sentence);
    }
    // The list of missing sources says what was cut off.
    if !evidence.case.cut.is_empty() {
        all.push(String::new());
    }
    all
}

fn blind_spots(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<String> {
    let mut all = other_method::payments_that_decide(purchase);
    if let Some(LookUpCalibrationResult::Failed { why }) = &case.calibration {
        let why = why.trim_end_matches('.');
        all.push(format!(
            "An empty response from the provider proves nothing in this case. {why}."
        ));
    }
    for step in purchase.recovery_steps(case) {
        let Some(id) = &step.unknown_id else { continue };
        all.push(step.unknown_id_because.clone().unwrap_or_else(|| {
            format!(
                "The provider does not know {id}, which our database stores. This does not prove \
                 that nothing was charged: the id may belong to another account or mode. Check \
                 the API key under [providers], and for a connected account map \
                 `provider_account` on the payments."
            )
        }));
    }
    let mut charges = purchase.charges.iter().map(|linked| &linked.seen.charge);
    for charge in charges.clone() {
        if charge.class == ChargeStatusClass::Settled && charge.money.amount > 0 {
            all.push(format!(
                "The provider shows {} ({}) as paid without a charge, as after a bank transfer. Check your bank account.",
                charge.provider_ref,
                charge.money()
            ));
        }
    }
    // The recovery table says why it escalates a status whose meaning nobody knows.
    let mut steps = purchase.recovery_steps(case);
    if !purchase.has_money()
        && charges.any(|charge| charge.status() == ChargeStatusClass::Unrecognised)
        && steps.any(|step| step.next == Some(NextStep::Escalate))
    {
        all.push(String::new());
    }
    all
}

fn unsearched(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Vec<String> {
    let mut all = Vec::new();
    for search in order_searches(evidence.case, purchase) {
        if let OrderChargeSearchCoverage::Incomplete { why } = search {
            all.push(format!("Another charge cannot be ruled out: {why}."));
            break;
        }
    }
    if unasked_keys(evidence, purchase).next().is_some()
        || step_without_proof(evidence.case, purchase).is_some()
    {
        all.push(String::new());
    }
    all
}

/// Returns the purchase's keys that the provider was not asked about. A key that no row names may be any purchase's.
pub(crate) fn unasked_keys<'c>(
    evidence: &'c EvidenceByPurchase<'_>,
    purchase: &'c Purchase<'_>,
) -> impl Iterator<Item = &'c RecordId> {
    evidence.case.not_asked.iter().filter(|id| {
        let mut others = evidence.purchases.iter();
        purchase.keys.contains(id) || others.all(|other| !other.keys.contains(id))
    })
}

/// Returns a step whose lookup found no charge, which is not proof until the recovery table accepts it. It matters
/// only while the purchase has no money.
pub(crate) fn step_without_proof<'c>(
    case: &'c SupportCase,
    purchase: &'c Purchase<'_>,
) -> Option<&'c RecommendedRecoveryStep> {
    if purchase.has_money() {
        return None;
    }
    purchase
        .recovery_steps(case)
        .filter(|step| step.not_charged == Some(false) && step.unknown_id.is_none())
        .max_by_key(|step| step.look_again)
}

/// Whether one of the purchase's charges may have been refunded, or be somebody else's, without the case showing it.
fn is_unsafe_to_refund(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> bool {
    let statements = evidence.case.statements.iter();
    let stated = statements.filter_map(|stated| stated.statement.charge());
    let is_unconfirmed = purchase.unrefunded_charges().any(|charge| {
        charge.seen.source != ChargeStateSource::Provider
            || stated
                .clone()
                .any(|id| charge.seen.charge.is_known_by_id(id))
            || charge.seen.row.is_some_and(|row| row.warning.is_some())
            || !charge.seen.charge.details.refund_visibility.is_shown()
    });
    is_unconfirmed
        || !evidence.loose_events.is_empty()
        || stale_lookup(evidence.case, purchase).is_some()
}

/// Returns the time of the purchase's oldest lookup, if that is too long ago.
pub(crate) fn stale_lookup(case: &SupportCase, purchase: &Purchase<'_>) -> Option<Instant> {
    let charges = purchase.charges.iter();
    let oldest = charges.filter_map(|charge| charge.seen.asked_at).min()?;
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
    if !is_final || purchase.has_money() {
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
