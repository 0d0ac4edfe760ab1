//! Applies the provider's events to a charge, unless a later look-up already covers them.

use super::charge_state::{ChargeState, ChargeStateSource, MergedCharge};
use crate::case::Webhook;
use payments::evidence::reported::{ChargeChangeKind, charge_change_from_webhook_name};
use payments::time::format_time_of_day;

/// Applies the webhook events of a charge to its state, earliest first. Returns a contradiction, if there is one.
pub(super) fn apply_charge_events(
    seen: &mut MergedCharge<'_>,
    events: &[&Webhook],
) -> Option<String> {
    let mut odd = None;
    let (state, source) = (seen.state, seen.source);
    for event in events {
        let Some(says) = event
            .kind
            .as_deref()
            .and_then(charge_change_from_webhook_name)
        else {
            continue;
        };
        // A look-up that began after the event already reflects it.
        let older = seen
            .asked_at
            .zip(event.at)
            .is_some_and(|(asked, at)| at <= asked);
        let is_explained = match says {
            ChargeChangeKind::Disputed | ChargeChangeKind::ChargedBack => seen.has_won_dispute(),
            ChargeChangeKind::RefundStarted | ChargeChangeKind::Refunded => {
                seen.failed_refund_amount() > 0
            }
            ChargeChangeKind::Taken
            | ChargeChangeKind::RefundFailed
            | ChargeChangeKind::DisputeWon => false,
        };
        if older && is_explained {
            continue;
        }
        let next = match (says, seen.state) {
            (ChargeChangeKind::Taken, ChargeState::Held | ChargeState::Open) if !older => {
                ChargeState::Taken
            }
            (
                ChargeChangeKind::Taken,
                ChargeState::Held | ChargeState::Open | ChargeState::Refused,
            ) => {
                odd = Some(describe_event_contradiction(seen, event));
                ChargeState::Open
            }
            // The provider's refunded amount includes completed refunds, but may omit one that was
            // only requested.
            (ChargeChangeKind::RefundStarted, ChargeState::Taken) if seen.returned == 0 => {
                ChargeState::Refunding
            }
            (ChargeChangeKind::Refunded, ChargeState::Taken) if seen.returned == 0 && !older => {
                ChargeState::Refunding
            }
            (ChargeChangeKind::Refunded, ChargeState::Taken)
                if seen.returned == 0 && seen.asked_at.is_some() =>
            {
                odd = Some(describe_event_contradiction(seen, event));
                ChargeState::Refunding
            }
            (ChargeChangeKind::RefundFailed, ChargeState::Refunding)
            | (ChargeChangeKind::DisputeWon, ChargeState::Disputed | ChargeState::ChargedBack) => {
                ChargeState::Taken
            }
            (ChargeChangeKind::Disputed, ChargeState::Taken | ChargeState::Refunding) => {
                ChargeState::Disputed
            }
            (
                ChargeChangeKind::ChargedBack,
                ChargeState::Taken | ChargeState::Refunding | ChargeState::Disputed,
            ) => ChargeState::ChargedBack,
            (
                ChargeChangeKind::Taken
                | ChargeChangeKind::RefundStarted
                | ChargeChangeKind::Refunded
                | ChargeChangeKind::RefundFailed
                | ChargeChangeKind::DisputeWon
                | ChargeChangeKind::Disputed
                | ChargeChangeKind::ChargedBack,
                _,
            ) => continue,
        };
        seen.state = next;
        seen.source = ChargeStateSource::Reported;
    }
    // After a won dispute or a failed refund, the look-up's result is valid again.
    if seen.state == state && odd.is_none() {
        seen.source = source;
    }
    odd
}

fn describe_event_contradiction(seen: &MergedCharge<'_>, event: &Webhook) -> String {
    let (name, kind) = (&seen.name, event.kind.as_deref().unwrap_or("event"));
    let at = event.at.map_or_else(
        || "at an unknown time".to_owned(),
        |at| format!("at {}", format_time_of_day(at)),
    );
    format!(
        "the provider's event {kind} {at} and its response to a look-up disagree about \
         charge {name}"
    )
}
