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
use crate::response::json::Json;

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
}

impl HoldRelease {
    pub fn warning(self) -> Option<String> {
        (self == Self::Assumed).then(|| {
            "A refund of exactly the uncaptured amount counts as the release of the hold, because \
             the time of the capture could not be read."
                .to_owned()
        })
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
    let (UncapturedAmountPolicy::CountsAsRefunded, Some(taken), Some(back)) =
        (adapter.uncaptured, money.captured, money.refunded)
    else {
        return HoldRelease::NotCounted;
    };
    let rest = money.amount.saturating_sub(taken);
    if rest <= 0 || back < rest {
        return HoldRelease::NotCounted;
    }
    let made = || {
        refunds
            .iter()
            .filter(|refund| refund.state != RefundState::Failed)
    };
    let listed = made().filter_map(|refund| refund.amount);
    let is_listed = listed.fold(0, i64::saturating_add) >= back;
    let first_at = made().map(|refund| refund.created_at).min().flatten();
    let first = refunds.iter().position(|refund| {
        refund.state != RefundState::Failed
            && refund.created_at == first_at
            && refund.amount == Some(rest)
    });
    let in_full = object.fields.refunded_in_full.as_ref();
    let release = if back > taken {
        HoldRelease::Counted
    } else if in_full.and_then(|at| json.value_at(at)) == Some(&Json::Truth(true)) {
        HoldRelease::NotCounted
    } else if !is_listed {
        HoldRelease::Counted
    } else if first.is_none() {
        HoldRelease::NotCounted
    } else {
        match first_at.zip(captured_at(adapter, object, json)) {
            Some((at, capture)) if age(capture, at) > MAX_HOLD_RELEASE_DELAY => {
                HoldRelease::NotCounted
            }
            Some(_) => HoldRelease::Counted,
            None => HoldRelease::Assumed,
        }
    };
    if release != HoldRelease::NotCounted {
        money.refunded = Some(back.saturating_sub(rest));
        if let Some(first) = first {
            refunds.remove(first);
        }
    }
    release
}

/// Returns the time at which a charge was captured. If the charge shows no sign of a delayed capture, the time at which
/// it was paid is used.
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
