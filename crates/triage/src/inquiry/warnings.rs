//! Puts a warning on each charge that may not be ours.

use std::collections::{BTreeMap, BTreeSet};

use super::IdempotencyKeyEvidence;
use crate::case::{ChargeWarning, Payment, SupportCase};
use payments::balance::ChargeOwner;
use payments::evidence::ObservedCharge;
use payments::ids::ProviderRef;

/// Adds to each charge a warning that says why it may not be ours, unless it clearly belongs to one of the idempotency
/// records.
pub(super) fn flag_uncertain_owner(case: &mut SupportCase, keys: &[IdempotencyKeyEvidence<'_>]) {
    let mut warnings: BTreeMap<&ProviderRef, Option<String>> = BTreeMap::new();
    for key in keys {
        let Some(detail) = key.detail else { continue };
        for charge in key.charges() {
            let warning = match charge.determine_charge_owner(detail) {
                ChargeOwner::ThisPayment => None,
                ChargeOwner::Contested { ours, theirs } => {
                    Some(format!("the charge names {theirs} as well as {ours}"))
                }
                ChargeOwner::Unnamed => {
                    Some("the charge has no id that links it to a payment".to_owned())
                }
                ChargeOwner::ThisOrder | ChargeOwner::Another { .. } => continue,
            };
            // A clear match with any record wins, whatever the order of the records.
            warnings
                .entry(&charge.provider_ref)
                .and_modify(|known| *known = known.take().min(warning.clone()))
                .or_insert(warning);
        }
    }
    for row in case.charges.iter_mut().flatten() {
        let warning = row.id().and_then(|id| warnings.remove(id));
        row.warning = warning.flatten().map(ChargeWarning::Other);
    }
}

/// If databases share a provider, a charge that matches only by its order id may pay an order in another database.
pub(super) fn flag_matched_by_order_only(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
) {
    let mut ours = BTreeSet::new();
    for charge in keys.iter().flat_map(IdempotencyKeyEvidence::charges) {
        let mut details = keys.iter().filter_map(|key| key.detail);
        if details.any(|detail| charge.determine_charge_owner(detail) == ChargeOwner::ThisPayment)
            || case
                .payments
                .iter()
                .flatten()
                .any(|row| is_tied(row, charge))
        {
            ours.insert(&charge.provider_ref);
        }
    }
    for row in case.charges.iter_mut().flatten() {
        if !row.id().is_some_and(|id| ours.contains(id)) {
            row.warning = Some(ChargeWarning::OtherDatabase);
        }
    }
}

fn is_tied(row: &Payment, charge: &ObservedCharge) -> bool {
    row.provider_ref()
        .is_some_and(|id| charge.is_known_by_id(id))
        || (row.id().is_some() && row.id() == charge.reference.as_ref())
}
