//! Sorts the looked-up charges into those of the case's purchases, the unattributed ones and other customers'.

use crate::case::{Charge, SupportCase};
use crate::verdict::{CaseOwners, Claim};
use payments::evidence::ObservedCharge;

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
    let owners = CaseOwners::of_case(case);
    let charges = case.charges.iter().flatten();
    let attributions: Vec<Attribution> = charges
        .map(|charge| attribute(case, &owners, charge))
        .collect();
    let Some(charges) = case.charges.take() else {
        return;
    };
    let mut kept = Vec::new();
    let mut unattributed: Vec<Charge> = Vec::new();
    for (charge, attribution) in charges.into_iter().zip(attributions) {
        match attribution {
            Attribution::Kept => kept.push(charge),
            Attribution::Unattributed => unattributed.push(charge),
            Attribution::Dropped => {}
        }
    }
    for charge in &mut unattributed {
        let differs = |own: &Charge| !own.observed.may_have_same_payer_as(&charge.observed);
        charge.other_payer =
            !charge.observed.details.mentions_order && !kept.is_empty() && kept.iter().all(differs);
        charge.warning = None;
    }
    case.charges = Some(kept);
    case.unattributed.extend(unattributed);
    case.unattributed
        .sort_by_key(|charge| (charge.observed.created_at, charge.id().cloned()));
}

fn attribute(case: &SupportCase, owners: &CaseOwners<'_>, charge: &Charge) -> Attribution {
    let seen = &case.charge_for_balance(charge);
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

fn is_in_report(case: &SupportCase, charge: &ObservedCharge) -> bool {
    let lines = case.settlements.iter().flatten();
    let mut ids = lines.flat_map(|line| line.provider_ref.iter().chain(&line.aliases));
    ids.any(|id| charge.is_known_by_id(id))
}
