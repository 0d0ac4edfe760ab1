//! Decides what stands for a hosted checkout: its payments, or the checkout itself.
//!
//! A checkout whose attempts have all failed may still be paid, so it stands for them, as a payment
//! intent does for its declined charges. Some checkouts never expire, so where the adapter makes declines
//! final, that ends when the payment can no longer be sent.

use std::collections::BTreeSet;

use payments::evidence::{Class, LookupOutcome, Observed};
use payments::ids::ProviderRef;
use payments::query::Query;
use payments::time::Instant;

use super::adapter::Adapter;
use super::read::Charge;

/// Keeps either each checkout or its payments in the outcome of a look-up, but not both, regardless of which request
/// found them.
pub fn keep_checkout_or_payments(
    adapter: &Adapter,
    query: &Query,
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
        let is_within = |hit: &Observed| hit.aliases.contains(&id);
        let attempts = || observed.iter().filter(|hit| is_within(hit));
        let Some(last) = attempts().max_by_key(|hit| hit.created_at) else {
            continue;
        };
        let stands = checkout.class != Class::Failed
            && !(is_over && checkout.class == Class::Open)
            && attempts().all(|hit| hit.class == Class::Failed);
        checkout.details.declined_because = Some(last.raw.clone());
        observed.retain(|hit| hit.provider_ref != id && !(stands && is_within(hit)));
        observed.extend(stands.then_some(checkout));
    }
}

/// Given a hosted checkout and its payments, returns the one that best shows the checkout's state.
pub fn representative_charge(charges: Vec<Charge>) -> Option<Charge> {
    charges.into_iter().min_by_key(|charge| {
        let rank = match charge.class {
            Class::Succeeded | Class::Disputed | Class::Refunding => 0,
            Class::Authorised | Class::Pending => 1,
            Class::Reversed | Class::ChargedBack => 2,
            Class::Unrecognised => 3,
            Class::Open => 4,
            Class::Failed => 5,
        };
        (rank, charge.created_at)
    })
}

/// Leaves the id of each checkout on the one listed charge that pays it. A paid row that stores the
/// id is then not compared with an earlier attempt, and does not record a second charge.
pub fn assign_checkout_to_paying_charge(charges: &mut [Charge]) {
    let mut sharing: Vec<&mut Charge> = charges
        .iter_mut()
        .filter(|charge| !charge.checkout_ids().is_empty())
        .collect();
    sharing.sort_by_key(|charge| (charge.class != Class::Succeeded, charge.created_at));
    let mut paid: BTreeSet<ProviderRef> = BTreeSet::new();
    for charge in sharing {
        let is_taken = charge.checkout_ids().iter().any(|id| paid.contains(id));
        if is_taken || matches!(charge.class, Class::Failed | Class::Open) {
            charge.remove_checkout_ids();
        }
        paid.extend(charge.checkout_ids().iter().cloned());
    }
}
