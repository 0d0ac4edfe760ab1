//! The thresholds of the balance. No reader has one of its own.

use crate::money::Money;
use crate::time::Seconds;

/// A customer who has done nothing for this long has left the checkout.
pub const CHECKOUT_ABANDONED_AFTER: Seconds = Seconds(3_600);

/// The time that an application has to update the order after its payment succeeds. Rule I17 waits as long.
pub const ORDER_UPDATE_GRACE: Seconds = Seconds(300);

/// The time that an application has to send a refund to the provider after it has booked it.
pub const REFUND_SENDING_GRACE: Seconds = Seconds(3_600);

/// The hold of a placed order is reported this long before it expires.
pub const HOLD_EXPIRY_WARNING: Seconds = Seconds(86_400);

/// The greatest difference between the provider's clock and ours.
pub const MAX_PROVIDER_CLOCK_SKEW: Seconds = Seconds(120);

/// The longest time between two attempts at one purchase, where nothing else shows that they belong together.
pub(super) const MAX_GAP_BETWEEN_ATTEMPTS: Seconds = Seconds(86_400);

/// Charges further apart than this are most likely two periods of a subscription.
pub(super) const MIN_SUBSCRIPTION_PERIOD: Seconds = Seconds(6 * 86_400);

/// Whether a charge of `small` only tested the card that then paid `price`: it is about two dollars at most, and at
/// most a fifth of the price.
pub(super) fn is_card_verification(small: &Money, price: &Money) -> bool {
    // Most currencies without a minor unit have a much smaller main one.
    let limit = match (small.currency.code(), small.currency.exponent()) {
        ("VND" | "IDR", _) => 50_000,
        ("KRW" | "CLP", _) | (_, Some(3)) => 2_000,
        _ => 200,
    };
    small.currency == price.currency
        && (1..=limit).contains(&small.minor)
        && small.minor.saturating_mul(5) <= price.minor
}
