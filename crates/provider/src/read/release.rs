//! Tells the released rest of a partly captured hold from a refund.
//!
//! Stripe records that rest as a refund if the capture was requested in an API version before
//! 2025-03-31.basil, and not at all in later ones. The version in which the charge is read makes no
//! difference, so the refunds themselves have to show which applies.

use payments::evidence::{ObservedMoney, Refund, RefundState};
use payments::time::{Seconds, age};

use super::super::adapter::{Adapter, Uncaptured};
use super::super::json::Json;
use super::super::object::ObjectKind;
use super::instant_at;

/// A refund that was made within this time of the capture belongs to it.
const WITH_THE_CAPTURE: Seconds = Seconds(120);

/// Whether the refunded amount of a response includes the released rest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    NotCounted,
    Counted,
    /// The first refund has exactly the released amount, and the time of the capture is not known.
    Assumed,
}

impl Release {
    pub fn caveat(self) -> Option<String> {
        (self == Self::Assumed).then(|| {
            "A refund of exactly the uncaptured amount counts as the release of the hold, because \
             the time of the capture could not be read."
                .to_owned()
        })
    }
}

/// Takes the released rest out of the refunded amount and out of the refunds.
pub fn subtract(
    adapter: &Adapter,
    object: &ObjectKind,
    json: &Json,
    money: &mut ObservedMoney,
    refunds: &mut Vec<Refund>,
) -> Release {
    let (Uncaptured::CountsAsRefunded, Some(taken), Some(back)) =
        (adapter.uncaptured, money.captured, money.refunded)
    else {
        return Release::NotCounted;
    };
    let rest = money.amount.saturating_sub(taken);
    if rest <= 0 || back < rest {
        return Release::NotCounted;
    }
    let made = || {
        refunds
            .iter()
            .filter(|one| one.state != RefundState::Failed)
    };
    let listed = made().filter_map(|one| one.amount);
    let is_listed = listed.fold(0, i64::saturating_add) >= back;
    let first_at = made().map(|one| one.created_at).min().flatten();
    let first = refunds.iter().position(|one| {
        one.state != RefundState::Failed && one.created_at == first_at && one.amount == Some(rest)
    });
    let in_full = object.fields.refunded_in_full.as_ref();
    let release = if back > taken {
        Release::Counted
    } else if in_full.and_then(|at| json.at(at)) == Some(&Json::Truth(true)) {
        Release::NotCounted
    } else if !is_listed {
        Release::Counted
    } else if first.is_none() {
        Release::NotCounted
    } else {
        match first_at.zip(captured_at(adapter, object, json)) {
            Some((at, capture)) if age(capture, at) > WITH_THE_CAPTURE => Release::NotCounted,
            Some(_) => Release::Counted,
            None => Release::Assumed,
        }
    };
    if release != Release::NotCounted {
        money.refunded = Some(back.saturating_sub(rest));
        if let Some(first) = first {
            refunds.remove(first);
        }
    }
    release
}

/// The time of the capture. A charge that shows no sign of a later capture was captured when it was paid.
fn captured_at(
    adapter: &Adapter,
    object: &ObjectKind,
    json: &Json,
) -> Option<payments::time::Instant> {
    let fields = &object.fields;
    let parent = object.parent.iter().map(|parent| &parent.id);
    let mut signs = parent.chain(&fields.hold_expires);
    let may_be_later = signs.any(|at| json.at(at).is_some());
    let paid_at = fields.paid_at.as_ref().filter(|_| !may_be_later);
    instant_at(adapter, json, fields.captured_at.as_ref())
        .or_else(|| instant_at(adapter, json, paid_at))
}
