//! Separates the charges that an id ties to the case from those that only have a similar amount and time.

use std::collections::BTreeSet;

use super::IdempotencyKeyEvidence;
use crate::case::{Charge, SupportCase};
use crate::verdict::contains_known_idempotency_key;
use payments::evidence::{ChargeOwner, Evidence, ObservedCharge};
use payments::ids::{OrderId, ProviderRef};
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChargeLinkToSupportCase {
    /// An id links the charge to a row of the support case, or identifies the order that the charge belongs to.
    Tied,
    /// Our database shows that the charge belongs to a payment outside the support case.
    Foreign,
    Unattributed,
}

/// Moves unattributed charges from `case.charges` to `case.unattributed`, and drops those of other customers.
pub(super) fn separate_unattributed_charges(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
) {
    let Some(charges) = case.charges.clone() else {
        return;
    };
    let mut tied = Vec::new();
    let mut unattributed = Vec::new();
    for charge in charges {
        match classify_charge_ownership(case, keys, &charge) {
            ChargeLinkToSupportCase::Tied => tied.push(charge),
            ChargeLinkToSupportCase::Unattributed => unattributed.push(charge),
            ChargeLinkToSupportCase::Foreign => {}
        }
    }
    let own: Vec<&ObservedCharge> = tied
        .iter()
        .flat_map(|charge| lookup_results_for_charge(keys, charge))
        .collect();
    for charge in &mut unattributed {
        let differs = |hit: &ObservedCharge| own.iter().all(|own| !own.may_have_same_payer_as(hit));
        charge.warning = None;
        charge.other_payer =
            !own.is_empty() && lookup_results_for_charge(keys, charge).any(differs);
    }
    case.charges = Some(tied);
    case.unattributed.extend(unattributed);
    case.unattributed
        .sort_by_key(|charge| (charge.created_at, charge.provider_ref.clone()));
}

/// Returns this charge as each provider lookup reported it.
fn lookup_results_for_charge<'a>(
    keys: &'a [IdempotencyKeyEvidence<'a>],
    charge: &'a Charge,
) -> impl Iterator<Item = &'a ObservedCharge> {
    keys.iter()
        .flat_map(|key| key.evidence)
        .flat_map(Evidence::charges)
        .filter(|hit| charge.provider_ref.as_ref() == Some(&hit.provider_ref))
}

fn classify_charge_ownership(
    case: &SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
    charge: &Charge,
) -> ChargeLinkToSupportCase {
    // A charge that no lookup returned was supplied with the case, so it belongs to the case.
    if charge.asked_at.is_none()
        || is_charge_id_stored(case, charge)
        || is_charge_for_case_purchase(case, charge)
    {
        return ChargeLinkToSupportCase::Tied;
    }
    let details = || keys.iter().filter_map(|key| key.detail);
    let owners: Vec<ChargeOwner> = lookup_results_for_charge(keys, charge)
        .flat_map(|hit| details().map(|detail| hit.determine_charge_owner(detail)))
        .collect();
    let is_ours =
        |owner: &ChargeOwner| !matches!(owner, ChargeOwner::Unnamed | ChargeOwner::Another { .. });
    let has_our_key = || {
        let sent = charge.provider_key.as_ref();
        sent.is_some_and(|sent| contains_known_idempotency_key(case, sent.as_str()))
    };
    if owners.iter().any(is_ours) || has_our_key() {
        return ChargeLinkToSupportCase::Tied;
    }
    let names_an_order = charge
        .order
        .as_ref()
        .is_some_and(|order| !order.as_str().trim().is_empty());
    let is_foreign = owners
        .iter()
        .any(|owner| matches!(owner, ChargeOwner::Another { .. }));
    let stored_elsewhere =
        lookup_results_for_charge(keys, charge).any(|hit| !hit.details.stored_by.is_empty());
    if names_an_order && is_foreign {
        // The verdict groups the charge under the order that it names.
        ChargeLinkToSupportCase::Tied
    } else if is_foreign || stored_elsewhere {
        ChargeLinkToSupportCase::Foreign
    } else {
        ChargeLinkToSupportCase::Unattributed
    }
}

/// Whether a payment, an idempotency record or a settlement line of the support case has one of the charge's ids.
fn is_charge_id_stored(case: &SupportCase, charge: &Charge) -> bool {
    let payments = case.payments.iter().flatten();
    let records = case.records.iter().flatten();
    let lines = case.settlements.iter().flatten();
    let stored: BTreeSet<&ProviderRef> = payments
        .filter_map(|row| row.provider_ref.as_ref())
        .chain(records.filter_map(|row| row.provider_ref.as_ref()))
        .chain(lines.flat_map(|line| line.provider_ref.iter().chain(&line.aliases)))
        .collect();
    charge.ids().any(|id| stored.contains(id))
}

/// Whether the charge carries the id of a payment or an order of the support case.
fn is_charge_for_case_purchase(case: &SupportCase, charge: &Charge) -> bool {
    let reference = charge.reference.as_deref();
    let named = charge.order.as_ref().map(OrderId::as_str).or(reference);
    let named = named.filter(|named| !named.trim().is_empty());
    let payments = || case.payments.iter().flatten();
    let requests = case.requests.iter().flatten();
    let mut orders = payments()
        .flat_map(|row| row.order.iter().chain(&row.order_code))
        .chain(requests.filter_map(|row| row.order.as_ref()));
    let is_named = |order: &str| {
        named.is_some_and(|named| compare_order_ids(named, order) != OrderIdSimilarity::Other)
    };
    orders.any(|order| is_named(order.as_str()))
        || payments()
            .filter_map(|row| row.id.as_ref())
            .any(|id| reference == Some(id.as_str()))
}
