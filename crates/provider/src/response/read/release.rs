//! Tells the released rest of a partly captured hold from a refund.
//!
//! Stripe records that rest as a refund if the capture was requested in an API version before
//! 2025-03-31.basil, and not at all in later ones. The version in which the charge is read makes no
//! difference, so the refunds themselves have to show which applies.

use payments::evidence::{ChargeAmounts, Refund, RefundState};
use payments::time::{Instant, Seconds, age};

use super::value::time_at;
use crate::adapter::object::ProviderObjectKind;
use crate::adapter::{Adapter, UncapturedAmountPolicy};
use crate::json::Json;

/// A refund that was made within this time of the capture is treated as part of that capture.
const MAX_HOLD_RELEASE_DELAY: Seconds = Seconds(120);

/// Whether the refunded amount of a response includes the released, uncaptured part of an authorisation hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HoldRelease {
    NotCounted,
    Counted,
    /// The first refund is assumed to be the release of the hold: it has exactly the released amount, but the time of
    /// the capture is not known.
    Assumed,
    /// The response lacks the refunds that would tell, so all of the refunded amount counts as a refund.
    NotKnown,
}

impl HoldRelease {
    pub fn warning(self) -> Option<String> {
        let warning = match self {
            Self::NotCounted | Self::Counted => return None,
            Self::Assumed => {
                "A refund of exactly the uncaptured amount counts as the release of the hold, because \
                 the time of the capture could not be read."
            }
            Self::NotKnown => {
                "The refunded amount may include the release of the uncaptured amount, because the provider \
                 did not list all refunds."
            }
        };
        Some(warning.to_owned())
    }
}

/// Removes the released, uncaptured part of an authorisation hold from the refunded amount and from the list of
/// refunds.
pub fn exclude_released_hold_from_refunds(
    adapter: &Adapter,
    object: &ProviderObjectKind,
    json: &Json,
    money: &mut ChargeAmounts,
    refunds: &mut Vec<Refund>,
) -> HoldRelease {
    let (UncapturedAmountPolicy::CountsAsRefunded, Some(captured), Some(refunded)) =
        (adapter.uncaptured, money.captured, money.refunded)
    else {
        return HoldRelease::NotCounted;
    };
    // Only a refunded amount that is at least the uncaptured rest can contain it.
    let rest = money.amount.saturating_sub(captured);
    if rest <= 0 || refunded < rest {
        return HoldRelease::NotCounted;
    }
    let listed = (refunds.iter().filter(|refund| was_made(refund)))
        .filter_map(|refund| refund.amount)
        .fold(0, i64::saturating_add);
    // A list that is cut off lacks the oldest refunds, so none of its entries is the first.
    let candidate = if listed < refunded {
        None
    } else {
        find_first_refund_of(rest, refunds)
    };
    let in_full = object.fields.refunded_in_full.as_ref();
    let release = PartialCapture {
        captured,
        refunded,
        rest,
        is_refunded_in_full: match in_full.and_then(|at| json.value_at(at)) {
            Some(Json::Truth(stated)) => Some(*stated),
            _ => None,
        },
        listed: object.fields.refunds.is_some().then_some(listed),
        candidate: candidate.and_then(|index| refunds.get(index)),
        captured_at: captured_at(adapter, object, json),
    }
    .release();
    if matches!(release, HoldRelease::NotCounted | HoldRelease::NotKnown) {
        return release;
    }
    money.refunded = Some(refunded.saturating_sub(rest));
    if let Some(index) = candidate {
        refunds.remove(index);
    }
    release
}

/// What a response says about a charge whose refunded amount may contain its uncaptured rest.
struct PartialCapture<'a> {
    captured: i64,
    refunded: i64,
    rest: i64,
    is_refunded_in_full: Option<bool>,
    /// The sum of the refunds that the response lists, or `None` if the adapter reads no refunds.
    listed: Option<i64>,
    /// The first refund, if it has exactly the amount of the rest.
    candidate: Option<&'a Refund>,
    captured_at: Option<Instant>,
}

impl PartialCapture<'_> {
    fn release(&self) -> HoldRelease {
        // No more can be refunded than was captured, so the surplus is the release.
        if self.refunded > self.captured {
            return HoldRelease::Counted;
        }
        // With the release among them, the refunds of a charge that is refunded in full would exceed the capture.
        if self.is_refunded_in_full == Some(true) {
            return HoldRelease::NotCounted;
        }
        // Nothing can show which applies, so what the adapter declares holds.
        let Some(listed) = self.listed else {
            return HoldRelease::Counted;
        };
        if listed < self.refunded {
            return self.release_among_unlisted(self.refunded.saturating_sub(listed));
        }
        // A release is made at the capture, so it would be the first refund.
        let Some(candidate) = self.candidate else {
            return HoldRelease::NotCounted;
        };
        let Some((refunded_at, captured_at)) = candidate.created_at.zip(self.captured_at) else {
            return HoldRelease::Assumed;
        };
        // A later refund has the amount of the rest by chance.
        if age(captured_at, refunded_at) > MAX_HOLD_RELEASE_DELAY {
            return HoldRelease::NotCounted;
        }
        HoldRelease::Counted
    }

    fn release_among_unlisted(&self, unlisted: i64) -> HoldRelease {
        if unlisted < self.rest {
            return HoldRelease::NotCounted;
        }
        // Without the release, these refunds would be all of the capture.
        if self.refunded == self.captured && self.is_refunded_in_full == Some(false) {
            return HoldRelease::Counted;
        }
        // Taking the rest off a real refund would have the customer refunded twice.
        HoldRelease::NotKnown
    }
}

fn was_made(refund: &Refund) -> bool {
    refund.state != RefundState::Failed
}

/// Returns the position of the earliest refund if it has this amount. A refund without a time counts as the earliest.
fn find_first_refund_of(amount: i64, refunds: &[Refund]) -> Option<usize> {
    let made = refunds.iter().filter(|refund| was_made(refund));
    let earliest = made.map(|refund| refund.created_at).min()?;
    refunds.iter().position(|refund| {
        was_made(refund) && refund.created_at == earliest && refund.amount == Some(amount)
    })
}

/// Returns the time at which a charge was captured. If the charge shows no sign of a delayed capture, the time at which
/// it was paid is used. The signs are the expiry of a hold, and a parent such as a payment intent, whose capture the
/// charge alone does not date.
fn captured_at(adapter: &Adapter, object: &ProviderObjectKind, json: &Json) -> Option<Instant> {
    let fields = &object.fields;
    let parent = object.parent.iter().map(|parent| &parent.id);
    let mut signs = parent.chain(&fields.hold_expires);
    let may_be_later = signs.any(|at| json.value_at(at).is_some());
    let stated = time_at(adapter, json, fields.captured_at.as_ref());
    if stated.is_some() || may_be_later {
        return stated;
    }
    time_at(adapter, json, fields.paid_at.as_ref())
}
