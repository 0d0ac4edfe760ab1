//! Sorts the looked-up charges into those of the case's purchases, the unattributed ones and other customers'.

use crate::case::{Charge, SupportCase};
use crate::verdict::{CaseOwners, Claim};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, PaymentId};

/// What becomes of a charge that a lookup has returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Attribution {
    /// The charge is a purchase's, or the verdict has to explain why that is not certain.
    Kept,
    /// The charge belongs to a payment outside the case.
    Dropped,
    Unattributed,
}

/// Moves the unattributed charges to `case.unattributed`, and drops those of other customers.
pub(super) fn sort_charges(case: &mut SupportCase) {
    replace_order_codes(case);
    let owners = CaseOwners::of_case(case);
    let charges = case.charges.iter().flatten();
    let attributions: Vec<Attribution> = charges
        .map(|charge| attribute(case, &owners, charge))
        .collect();
    let Some(charges) = case.charges.take() else {
        return;
    };
    let mut kept = Vec::new();
    let mut unattributed = Vec::new();
    for (charge, attribution) in charges.into_iter().zip(attributions) {
        match attribution {
            Attribution::Kept => kept.push(charge),
            Attribution::Unattributed => unattributed.push(charge),
            Attribution::Dropped => {}
        }
    }
    let seen = |charge: &Charge| case.live.charge_shown_by(charge);
    let own: Vec<&ObservedCharge> = kept.iter().filter_map(seen).collect();
    for charge in &mut unattributed {
        let differs =
            |seen: &ObservedCharge| own.iter().all(|own| !own.may_have_same_payer_as(seen));
        charge.warning = None;
        charge.other_payer = !own.is_empty() && seen(charge).is_some_and(differs);
    }
    case.charges = Some(kept);
    case.unattributed.extend(unattributed);
    case.unattributed
        .sort_by_key(|charge| (charge.created_at, charge.provider_ref.clone()));
}

fn attribute(case: &SupportCase, owners: &CaseOwners<'_>, charge: &Charge) -> Attribution {
    // A charge that no lookup returned was supplied with the case, so it belongs to the case.
    let Some(seen) = case.live.charge_shown_by(charge) else {
        return Attribution::Kept;
    };
    let names_an_order = (seen.order.as_ref()).is_some_and(|id| !id.as_str().trim().is_empty());
    match owners.claim_on(seen) {
        Claim::Owned(_) | Claim::Contested => Attribution::Kept,
        Claim::Foreign | Claim::Nobody if is_in_report(case, seen) => Attribution::Kept,
        Claim::Foreign if names_an_order => Attribution::Kept,
        Claim::Nobody if names_an_order && owners.is_empty() => Attribution::Kept,
        Claim::Nobody if seen.details.stored_by.is_empty() => Attribution::Unattributed,
        Claim::Foreign | Claim::Nobody => Attribution::Dropped,
    }
}

/// Replaces the order number that customers quote with the order's id, on the charges where no link has done that.
fn replace_order_codes(case: &mut SupportCase) {
    for charge in case.live.charges.values_mut() {
        let reference = charge.reference.as_ref().map(PaymentId::as_str);
        let Some(named) = charge.order.as_ref().map(OrderId::as_str).or(reference) else {
            continue;
        };
        let mut payments = case.payments.iter().flatten();
        let Some(row) =
            payments.find(|row| row.order_code.as_ref().map(OrderId::as_str) == Some(named))
        else {
            continue;
        };
        if reference == Some(named) {
            charge.reference = None;
        }
        charge.order.clone_from(&row.order);
    }
}

fn is_in_report(case: &SupportCase, charge: &ObservedCharge) -> bool {
    let lines = case.settlements.iter().flatten();
    let mut ids = lines.flat_map(|line| line.provider_ref.iter().chain(&line.aliases));
    ids.any(|id| charge.is_known_by_id(id))
}
