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
    pub(super) async fn mark_final_decline_failed(
        &mut self,
        mut charge: ParsedCharge,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> ParsedCharge {
        let adapter = self.adapter;
        if adapter.confirms != WhoRetriesDeclinedIntent::Server {
            return charge;
        }
        let Some(reason) = decline_reason(&charge) else {
            return charge;
        };
        // A Checkout Session or an invoice can still confirm the intent, so it stays open unless it certainly has none.
        let is_wrapped = adapter.objects.iter().any(|object| {
            object.role == ProviderObjectRole::Wrapper && charge.has_id_of_kind(object)
        });
        if is_wrapped {
            return charge;
        }
        for object in &adapter.objects {
            let Ok(None) = self.fetch_wrapper(&charge, object, steps).await else {
                return charge;
            };
        }
        charge.class = ChargeStatusClass::Failed;
        if let Ok(whole) = &mut charge.whole {
            whole.class = ChargeStatusClass::Failed;
            whole.raw = reason;
            whole.details.caveats.push(format!(
                "{} stays open at the provider until it is cancelled. It counts as declined because of confirms = \"server\".",
                whole.provider_ref
            ));
        }
        charge
    }
}

fn decline_reason(charge: &ParsedCharge) -> Option<String> {
    let whole = charge.whole.as_ref().ok()?;
    if whole.class != ChargeStatusClass::Open || whole.raw != STATUS_AFTER_DECLINE {
        return None;
    }
    whole.details.declined_because.clone()
}
