//! Ends a declined Stripe payment intent for a shop that declares `confirms = "server"`.
//!
//! Stripe keeps such an intent open, because it can be confirmed again with another card.

use payments::evidence::{Class, LookupStep};

use super::super::adapter::Confirms;
use super::super::object::ObjectRole;
use super::super::read::Charge;
use super::Asking;

/// The status of an intent after a decline. One that waits for 3-D Secure has another.
const AFTER_DECLINE: &str = "requires_payment_method";

impl Asking<'_> {
    /// Makes a declined intent failed, unless a Checkout Session or an invoice can still confirm
    /// it. It also stays open if its sessions cannot be read.
    pub(super) async fn with_final_decline(
        &mut self,
        mut charge: Charge,
        steps: &mut Vec<LookupStep>,
    ) -> Charge {
        let adapter = self.adapter;
        let is_wrapped = adapter.objects.iter().any(|object| {
            object.role == ObjectRole::Wrapper && charge.refs.iter().any(|id| object.claims(id))
        });
        let reason = charge
            .whole
            .as_ref()
            .ok()
            .filter(|hit| hit.class == Class::Open && hit.raw == AFTER_DECLINE);
        let reason = reason.and_then(|hit| hit.details.declined_because.clone());
        let Some(reason) = reason.filter(|_| adapter.confirms == Confirms::Server && !is_wrapped)
        else {
            return charge;
        };
        for object in adapter.objects.iter().filter(|one| one.of_charge.is_some()) {
            if !matches!(self.wrapper_of(&charge, object, steps).await, Ok(None)) {
                return charge;
            }
        }
        charge.class = Class::Failed;
        if let Ok(hit) = &mut charge.whole {
            hit.class = Class::Failed;
            hit.raw = reason;
            hit.details.caveats.push(format!(
                "{} stays open at the provider until it is cancelled. It counts as declined because of confirms = \"server\".",
                hit.provider_ref
            ));
        }
        charge
    }
}
