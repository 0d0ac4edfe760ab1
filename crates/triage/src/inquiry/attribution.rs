//! Sorts the looked-up charges into those of the case's purchases, the unattributed ones and other customers'.

use super::IdempotencyKeyEvidence;
use crate::case::{Charge, SupportCase};
use crate::verdict::Homes;
use payments::balance::ChargeOwner;
use payments::evidence::ObservedCharge;

/// Moves the unattributed charges to `case.unattributed`, and drops those of other customers.
pub(super) fn sort_charges(case: &mut SupportCase, keys: &[IdempotencyKeyEvidence<'_>]) {
    let Some(charges) = case.charges.take() else {
        return;
    };
    let homes = Homes::of_rows(case);
    let (kept, mut unattributed): (Vec<_>, Vec<_>) = charges.into_iter().partition(|charge| {
        let seen = &charge.observed;
        let names_order = (seen.order.as_ref()).is_some_and(|id| !id.as_str().trim().is_empty());
        homes.has_home_for(seen)
            || is_in_report(case, seen)
            || (names_order && homes.tells_orders_apart())
    });
    unattributed.retain(|charge| {
        let details = keys.iter().filter_map(|key| key.detail);
        let mut owners = details.map(|detail| charge.observed.determine_charge_owner(detail));
        charge.observed.details.stored_by.is_empty()
            && !owners.any(|owner| matches!(owner, ChargeOwner::Another { .. }))
    });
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

fn is_in_report(case: &SupportCase, charge: &ObservedCharge) -> bool {
    let lines = case.settlements.iter().flatten();
    let mut ids = lines.flat_map(|line| line.provider_ref.iter().chain(&line.aliases));
    ids.any(|id| charge.is_known_by_id(id))
}
