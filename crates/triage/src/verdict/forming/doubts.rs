//! Collects the reasons to distrust a case's evidence about one purchase. They are inputs of the balance.
//!
//! A reason has no text if another part of the answer already gives it.

use std::collections::{BTreeSet, HashMap};

use super::ids::are_of_one_kind;
use super::{CaseCharge, ChargeSource, Purchase};
use crate::case::{
    ChargeWarning, Payment, PaymentsAllowedPerOrder, RecommendedRecoveryStep, SupportCase, Webhook,
};
use crate::verdict::remarks::{labels, other_method};
use payments::balance::{Basis, Coverage, Doubt, DoubtKind};
use payments::evidence::{ChargeStatusClass, LookUpCalibrationResult, OrderChargeSearchCoverage};
use payments::next_step::NextStep;
use payments::payment::PaymentStatus;
use payments::time::{Instant, Seconds, age};

const MAX_CONTRADICTIONS: usize = 12;

/// A lookup that is older than this may have missed a refund or a dispute.
pub(crate) const MAX_FRESH_LOOKUP_AGE: Seconds = Seconds(300);

pub(super) fn coverage_of(
    case: &SupportCase,
    purchase: &Purchase<'_>,
    loose_events: &[&Webhook],
) -> Coverage {
    let mut doubts = Vec::new();
    for (kind, reasons) in [
        (DoubtKind::WrongRows, foreign_charge(purchase)),
        (DoubtKind::Contradiction, unreadable(case, purchase)),
        (DoubtKind::Blind, blind_spots(case, purchase)),
        (DoubtKind::Blind, unlinked_rows(case, purchase)),
        (DoubtKind::Unsearched, unsearched(case, purchase)),
    ] {
        doubts.extend(reasons.into_iter().map(|why| Doubt::new(kind, why)));
    }
    if !loose_events.is_empty() || is_unsafe_to_refund(case, purchase) {
        doubts.push(Doubt::new(DoubtKind::UnsafeToRefund, ""));
    }
    Coverage {
        basis: basis(case, purchase),
        doubts,
    }
}

fn basis(case: &SupportCase, purchase: &Purchase<'_>) -> Option<Basis> {
    // Our database alone cannot rule out a further charge.
    let charges = purchase.unrefunded_charges().take(2);
    let sources: Vec<_> = charges.map(|charge| charge.source).collect();
    if case.charges.is_none() && matches!(sources.as_slice(), [] | [ChargeSource::Database]) {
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

fn foreign_charge(purchase: &Purchase<'_>) -> Vec<String> {
    let warning = ChargeWarning::OtherDatabase.as_str();
    let mut charges = purchase.charges.iter();
    let may_be_foreign = charges.any(|charge| charge.warning == Some(warning));
    Vec::from_iter(
        may_be_foreign.then(|| format!("The verdict is not certain, because {warning}.")),
    )
}

fn unreadable(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<String> {
    let of_charges = purchase
        .charges
        .iter()
        .filter_map(|charge| charge.contradiction.clone());
    let mut clauses: Vec<String> = purchase
        .contradictions
        .iter()
        .cloned()
        .chain(of_charges)
        .collect();
    if purchase.has_money() {
        clauses.extend(purchase.shared_charge.clone());
    }
    clauses.extend(contradicted_rows(case, purchase));
    let clauses = clauses.iter().take(MAX_CONTRADICTIONS);
    let mut all: Vec<_> = clauses
        .map(|what| format!("The evidence contradicts itself: {what}."))
        .collect();
    if purchase.charges.is_empty() && purchase.may_have_unrecorded_charge() {
        let why = "The service received a request for this purchase, but our database has no payment and \
                   no record for it.";
        all.push(why.to_owned());
    }
    // The list of missing sources says what was cut off.
    if !case.cut.is_empty() {
        all.push(String::new());
    }
    all
}

/// Finds the payments that appear twice, and the paid ones whose stored charge has no money.
fn contradicted_rows(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<String> {
    // The charges of one checkout share an id, which then names one that took money.
    let mut by_id = HashMap::new();
    for charge in purchase.charges.iter().chain(purchase.unrefunded_charges()) {
        by_id.extend(charge.observed.aliases.iter().map(|id| (id, charge)));
    }
    by_id.extend(purchase.charges.iter().map(|charge| (charge.id(), charge)));
    let (mut all, mut ids) = (Vec::new(), BTreeSet::new());
    for row in &purchase.payments {
        let payment = row.id_for_display();
        if row.id().is_some() && !ids.insert(payment) {
            all.push(format!(
                "payment {payment} appears twice with different values"
            ));
        }
        let Some(id) = row.provider_ref() else {
            continue;
        };
        if row.status != Some(PaymentStatus::Succeeded) || purchase.shared_charge.is_some() {
            continue;
        }
        let paid = format!("payment {payment} is marked as paid");
        match by_id.get(id) {
            None if case.charges.is_some() => {
                all.push(format!(
                    "{paid} with charge {id}, which the provider does not list"
                ));
            }
            Some(charge)
                if took_no_money(charge)
                    && (!outweighs_row(case, charge, row) || may_be_captured(charge, purchase)) =>
            {
                all.push(format!(
                    "{paid}, but charge {id} {}",
                    labels::describe_state(&charge.observed)
                ));
            }
            Some(_) | None => {}
        }
    }
    all
}

/// Some providers give the capture of a hold an id of its own.
fn may_be_captured(hold: &CaseCharge<'_>, purchase: &Purchase<'_>) -> bool {
    let mut others = purchase.unrefunded_charges();
    hold.status() == ChargeStatusClass::Authorised
        && others.any(|other| are_of_one_kind([hold.id(), other.id()]) != Some(true))
}

/// A settled payment was paid without a charge, as by a bank transfer.
pub(crate) fn took_no_money(charge: &CaseCharge<'_>) -> bool {
    !charge.status().has_ever_moved_money() && charge.status() != ChargeStatusClass::Settled
}

/// Only a calibrated lookup after the row's last change outweighs a paid row. Otherwise either may be right.
pub(crate) fn outweighs_row(case: &SupportCase, charge: &CaseCharge<'_>, row: &Payment) -> bool {
    let times = charge.asked_at().zip(row.changed_at().or(row.created_at()));
    case.calibration.is_some()
        && charge.source == ChargeSource::Provider
        && times.is_none_or(|(asked, changed)| asked >= changed)
}

/// Finds the rows that may or may not be a further attempt of a purchase that is paid.
fn unlinked_rows(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<String> {
    let mut all = Vec::new();
    if !purchase.has_money() || case.order_paid == Some(PaymentsAllowedPerOrder::Several) {
        return all;
    }
    for (key, record) in purchase.records_without_payment() {
        if purchase.may_have_unlinked_payment(record) {
            all.push(format!(
                "Record {key} is still open, and nothing shows whether it made this payment or is another \
                 attempt. Map `record` on the payments."
            ));
        }
    }
    for row in &purchase.other_scopes {
        let is_read = purchase.has_charge_of(row) || purchase.unrefunded_charges().count() > 1;
        if row.status == Some(PaymentStatus::Succeeded)
            && !is_read
            && purchase.may_be_repeated_by(row)
        {
            all.push(format!(
                "A payment in another scope has the same order id, amount and day, and its charge was not \
                 read. Search for payment {}.",
                row.id_for_display()
            ));
        }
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
    let mut charges = purchase.charges.iter().map(|linked| &linked.observed);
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

fn unsearched(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<String> {
    let mut all = Vec::new();
    for search in order_searches(case, purchase) {
        if let OrderChargeSearchCoverage::Incomplete { why } = search {
            all.push(format!("Another charge cannot be ruled out: {why}."));
            break;
        }
    }
    if !purchase.unasked_keys(case).is_empty() || step_without_proof(case, purchase).is_some() {
        all.push(String::new());
    }
    all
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
fn is_unsafe_to_refund(case: &SupportCase, purchase: &Purchase<'_>) -> bool {
    let statements = case.statements.iter();
    let stated = statements.filter_map(|stated| stated.statement.charge());
    let is_unconfirmed = purchase.unrefunded_charges().any(|charge| {
        !charge.source.is_proof()
            || stated.clone().any(|id| charge.observed.is_known_by_id(id))
            || charge.looked_up.is_some_and(|row| row.warning.is_some())
            || !charge.observed.details.refund_visibility.is_shown()
    });
    is_unconfirmed || stale_lookup(case, purchase).is_some()
}

/// Returns the time of the purchase's oldest lookup, if that is too long ago.
pub(crate) fn stale_lookup(case: &SupportCase, purchase: &Purchase<'_>) -> Option<Instant> {
    let charges = purchase.charges.iter();
    let oldest = charges.filter_map(CaseCharge::asked_at).min()?;
    (age(oldest, case.now?) > MAX_FRESH_LOOKUP_AGE).then_some(oldest)
}
