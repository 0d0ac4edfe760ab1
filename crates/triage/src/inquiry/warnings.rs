//! Puts a warning on each charge that may be another database's.

use std::collections::BTreeSet;

use super::IdempotencyKeyEvidence;
use crate::case::{ChargeWarning, Payment, SupportCase};
use payments::balance::ChargeOwner;
use payments::evidence::ObservedCharge;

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
