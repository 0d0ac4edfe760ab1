//! Tells the events that announce a payment's success from those that lead up to it, and from its setbacks.

use super::text_at;
use crate::json::{Json, JsonPointer};

/// The objects of one payment, as the types of Stripe's events begin.
const OBJECTS: [&str; 3] = ["charge.", "payment_intent.", "checkout.session."];

/// A type with one of these words could undo a success that the handler has recorded.
const SETBACKS: [&str; 5] = ["failed", "canceled", "expired", "refund", "dispute"];

/// The earlier events that an endpoint gets which subscribes to everything.
const USUAL_EARLIER_TYPES: [&str; 3] = [
    "charge.pending",
    "payment_intent.processing",
    "payment_intent.amount_capturable_updated",
];

/// The types that announce the capture of an authorisation.
const CAPTURES: [&str; 2] = ["charge.captured", "payment_intent.succeeded"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// The event is about an attempt that was declined.
    Declined,
    Earlier,
    Success,
}

impl Stage {
    pub fn of(event: &Json, kind: &str, success_types: &[String]) -> Self {
        if text_at(event, &JsonPointer::from_dotted("data.object.status")) == Some("failed") {
            return Self::Declined;
        }
        // A Checkout Session with a bank debit completes unpaid, days before the money arrives.
        let is_unpaid = text_at(
            event,
            &JsonPointer::from_dotted("data.object.payment_status"),
        ) == Some("unpaid");
        let is_hold = event.value_at(&JsonPointer::from_dotted("data.object.captured"))
            == Some(&Json::Truth(false));
        let hears_of_capture = success_types
            .iter()
            .any(|known| CAPTURES.contains(&known.as_str()));
        if is_unpaid
            || (is_hold && hears_of_capture)
            || success_types.iter().all(|known| known != kind)
        {
            return Self::Earlier;
        }
        Self::Success
    }
}

/// Returns the subscribed types that may lead up to a success.
pub(super) fn earlier_types(subscribed: &[&str], success_types: &[String]) -> Vec<String> {
    if subscribed.contains(&"*") {
        return USUAL_EARLIER_TYPES.map(str::to_owned).into();
    }
    let mut types: Vec<String> = subscribed.iter().copied().map(str::to_owned).collect();
    types.retain(|kind| {
        OBJECTS.iter().any(|object| kind.starts_with(object))
            && !SETBACKS.iter().any(|word| kind.contains(word))
            && !success_types.contains(kind)
    });
    types
}
