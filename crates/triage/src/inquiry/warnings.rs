//! Puts a warning on each charge that may not be ours.

use super::IdempotencyKeyEvidence;
use crate::case::{ChargeWarning, Payment, SupportCase};
use payments::balance::ChargeOwner;
use payments::evidence::{Evidence, ObservedCharge};
use payments::ids::ProviderRef;
use std::collections::BTreeMap;

/// Adds to each charge a warning that says why it may not be ours, unless it clearly belongs to one of the idempotency
/// records.
pub(super) fn flag_charges_of_uncertain_owner(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
) {
    let mut warnings: BTreeMap<&ProviderRef, Option<String>> = BTreeMap::new();
    for key in keys {
        let Some(detail) = key.detail else { continue };
        for hit in key.evidence.iter().flat_map(Evidence::charges) {
            let warning = match hit.determine_charge_owner(detail) {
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
                .entry(&hit.provider_ref)
                .and_modify(|known| *known = known.take().min(warning.clone()))
                .or_insert(warning);
        }
    }
    for row in case.charges.iter_mut().flatten() {
        row.warning = row
            .id()
            .and_then(|of| warnings.remove(of))
            .flatten()
            .map(ChargeWarning::Other);
    }
}

/// Marks the charges that match only by order id. If databases share a provider, such a charge may
/// pay an order in another database.
pub(super) fn flag_charges_matched_by_order_only(
    case: &mut SupportCase,
    keys: &[IdempotencyKeyEvidence<'_>],
) {
    let carries = |row: &Payment, hit: &ObservedCharge| {
        row.provider_ref()
            .is_some_and(|stored| hit.is_known_by_id(stored))
            || (row.id().is_some() && row.id() == hit.reference.as_ref())
    };
    let is_ours = |hit: &ObservedCharge| {
        keys.iter()
            .filter_map(|key| key.detail)
            .any(|detail| hit.determine_charge_owner(detail) == ChargeOwner::ThisPayment)
            || case.payments.iter().flatten().any(|row| carries(row, hit))
    };
    let hits = || {
        keys.iter()
            .flat_map(|key| key.evidence)
            .flat_map(Evidence::charges)
    };
    for row in case.charges.iter_mut().flatten() {
        if !hits().any(|hit| row.id() == Some(&hit.provider_ref) && is_ours(hit)) {
            row.warning = Some(ChargeWarning::OtherDatabase);
        }
    }
}
