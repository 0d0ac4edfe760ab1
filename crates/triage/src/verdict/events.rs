//! Applies the provider's events to a charge, unless a later look-up already covers them.

use super::charge_state::{ChargeState, MergedCharge, Source};
use crate::case::Webhook;
use payments::evidence::reported::{Says, says};
use payments::time::clock;

/// Applies the events of a charge, earliest first. Returns a contradiction, if there is one.
pub(super) fn apply(seen: &mut MergedCharge<'_>, events: &[&Webhook]) -> Option<String> {
    let mut odd = None;
    let (state, source) = (seen.state, seen.source);
    for event in events {
        let Some(says) = event.kind.as_deref().and_then(says) else {
            continue;
        };
        // A look-up that began after the event already reflects it.
        let older = seen
            .asked_at
            .zip(event.at)
            .is_some_and(|(asked, at)| at <= asked);
        let is_explained = match says {
            Says::Disputed | Says::ChargedBack => seen.has_won_dispute(),
            Says::RefundStarted | Says::Refunded => seen.failed_refunds() > 0,
            Says::Taken | Says::RefundFailed | Says::DisputeWon => false,
        };
        if older && is_explained {
            continue;
        }
        let next = match (says, seen.state) {
            (Says::Taken, ChargeState::Held | ChargeState::Open) if !older => ChargeState::Taken,
            (Says::Taken, ChargeState::Held | ChargeState::Open | ChargeState::Refused) => {
                odd = Some(contradicts(seen, event));
                ChargeState::Open
            }
            // The provider's refunded amount includes completed refunds, but may omit one that was
            // only requested.
            (Says::RefundStarted, ChargeState::Taken) if seen.returned == 0 => {
                ChargeState::Refunding
            }
            (Says::Refunded, ChargeState::Taken) if seen.returned == 0 && !older => {
                ChargeState::Refunding
            }
            (Says::Refunded, ChargeState::Taken)
                if seen.returned == 0 && seen.asked_at.is_some() =>
            {
                odd = Some(contradicts(seen, event));
                ChargeState::Refunding
            }
            (Says::RefundFailed, ChargeState::Refunding)
            | (Says::DisputeWon, ChargeState::Disputed | ChargeState::ChargedBack) => {
                ChargeState::Taken
            }
            (Says::Disputed, ChargeState::Taken | ChargeState::Refunding) => ChargeState::Disputed,
            (
                Says::ChargedBack,
                ChargeState::Taken | ChargeState::Refunding | ChargeState::Disputed,
            ) => ChargeState::ChargedBack,
            (
                Says::Taken
                | Says::RefundStarted
                | Says::Refunded
                | Says::RefundFailed
                | Says::DisputeWon
                | Says::Disputed
                | Says::ChargedBack,
                _,
            ) => continue,
        };
        seen.state = next;
        seen.source = Source::Reported;
    }
    // After a won dispute or a failed refund, the look-up's result is valid again.
    if seen.state == state && odd.is_none() {
        seen.source = source;
    }
    odd
}

fn contradicts(seen: &MergedCharge<'_>, event: &Webhook) -> String {
    let (name, kind) = (&seen.name, event.kind.as_deref().unwrap_or("event"));
    let at = event.at.map_or_else(
        || "at an unknown time".to_owned(),
        |at| format!("at {}", clock(at)),
    );
    format!(
        "the provider's event {kind} {at} and its response to a look-up disagree about \
         charge {name}"
    )
}
