//! Ends a declined Stripe payment intent for a shop that declares `confirms = "server"`.
//!
//! Stripe keeps such an intent open, because it can be confirmed again with another card.

use payments::evidence::{ChargeStatusClass, LookupTraceEntry};

use super::LookupRunner;
use crate::adapter::WhoRetriesDeclinedIntent;
use crate::adapter::object::ProviderObjectRole;
use crate::response::read::ParsedCharge;

/// The status of a Stripe payment intent after a decline. An intent that waits for 3-D Secure has a different status.
const STATUS_AFTER_DECLINE: &str = "requires_payment_method";

impl LookupRunner<'_> {
    /// Treats a declined Stripe payment intent as failed, unless a Checkout Session or an invoice can still confirm it.
    /// The intent also stays open if its Checkout Sessions cannot be read.
    pub(super) async fn mark_final_decline_failed(
        &mut self,
        mut charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let adapter = self.adapter;
        let is_wrapped = adapter.objects.iter().any(|object| {
            object.role == ProviderObjectRole::Wrapper
                && charge
                    .refs
                    .iter()
                    .any(|id| object.is_identified_by_id_prefix(id))
        });
        let reason = charge.whole.as_ref().ok().filter(|charge| {
            charge.class == ChargeStatusClass::Open && charge.raw == STATUS_AFTER_DECLINE
        });
        let reason = reason.and_then(|charge| charge.details.declined_because.clone());
        let Some(reason) =
            reason.filter(|_| adapter.confirms == WhoRetriesDeclinedIntent::Server && !is_wrapped)
        else {
            return charge;
        };
        for object in adapter.objects.iter().filter(|one| one.of_charge.is_some()) {
            if !matches!(self.fetch_wrapper(&charge, object, steps).await, Ok(None)) {
                return charge;
            }
        }
        charge.class = ChargeStatusClass::Failed;
        if let Ok(charge) = &mut charge.whole {
            charge.class = ChargeStatusClass::Failed;
            charge.raw = reason;
            charge.details.caveats.push(format!(
                "{} stays open at the provider until it is cancelled. It counts as declined because of confirms = \"server\".",
                charge.provider_ref
            ));
        }
        charge
    }
}
