//! Decides what stands for a hosted checkout: its payments, or the checkout itself.
//!
//! A checkout whose attempts have all failed may still be paid, so it stands for them, as a payment
//! intent does for its declined charges. Some checkouts never expire, so where the adapter makes declines
//! final, that ends when the payment can no longer be sent.

use std::collections::BTreeSet;

use payments::evidence::{ChargeStatusClass, LookupOutcome, ObservedCharge};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;

use super::read::ParsedCharge;
use crate::adapter::Adapter;

/// Removes duplicates from the outcome of a provider lookup: it keeps either a hosted checkout or the payments made in
/// it, never both, whichever request found them.
pub fn deduplicate_checkouts_and_payments(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    outcome: &mut LookupOutcome,
    now: Instant,
) {
    let is_over =
        adapter.decline_final_after.is_some() && query.window.is_some_and(|window| window.to < now);
    let has_checkouts = adapter.objects.iter().any(|one| !one.payments.is_empty());
    let (LookupOutcome::Found { observed, .. }, true) = (outcome, has_checkouts) else {
        return;
    };
    for mut checkout in observed.clone() {
        let id = checkout.provider_ref.clone();
        let is_within = |charge: &ObservedCharge| charge.aliases.contains(&id);
        let attempts = || observed.iter().filter(|charge| is_within(charge));
        let Some(last) = attempts().max_by_key(|charge| charge.created_at) else {
            continue;
        };
        let stands = checkout.class != ChargeStatusClass::Failed
            && !(is_over && checkout.class == ChargeStatusClass::Open)
            && attempts().all(|charge| charge.class == ChargeStatusClass::Failed);
        checkout.details.declined_because = Some(last.raw.clone());
        observed.retain(|charge| charge.provider_ref != id && !(stands && is_within(charge)));
        observed.extend(stands.then_some(checkout));
    }
}

/// Given a hosted checkout and its payments, returns the one that best shows the checkout's state.
pub fn representative_charge(charges: Vec<ParsedCharge>) -> Option<ParsedCharge> {
    charges.into_iter().min_by_key(|charge| {
        let rank = match charge.class {
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::Refunding => 0,
            ChargeStatusClass::Authorised | ChargeStatusClass::Pending => 1,
            ChargeStatusClass::Reversed | ChargeStatusClass::ChargedBack => 2,
            ChargeStatusClass::Settled | ChargeStatusClass::Unrecognised => 3,
            ChargeStatusClass::Open => 4,
            ChargeStatusClass::Failed => 5,
        };
        (rank, charge.created_at)
    })
}

/// Keeps each checkout's id only on the one listed charge that pays the checkout, and removes it from the other
/// attempts. A paid payment row that stores the checkout's id is then not compared with an earlier attempt, and does
/// not count as recording a second charge.
pub fn assign_checkout_to_paying_charge(charges: &mut [ParsedCharge]) {
    let mut sharing: Vec<&mut ParsedCharge> = charges
        .iter_mut()
        .filter(|charge| !charge.checkout_ids().is_empty())
        .collect();
    sharing.sort_by_key(|charge| {
        (
            charge.class != ChargeStatusClass::Succeeded,
            charge.created_at,
        )
    });
    let mut paid: BTreeSet<ProviderRef> = BTreeSet::new();
    for charge in sharing {
        let is_taken = charge.checkout_ids().iter().any(|id| paid.contains(id));
        if is_taken
            || matches!(
                charge.class,
                ChargeStatusClass::Failed | ChargeStatusClass::Open
            )
        {
            charge.remove_checkout_ids();
        }
        paid.extend(charge.checkout_ids().iter().cloned());
    }
}
