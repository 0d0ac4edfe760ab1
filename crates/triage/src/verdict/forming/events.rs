//! Applies the provider's events to a charge, unless a later lookup already covers them.

use super::charge_state::{ChargeStateSource, MergedCharge};
use crate::case::Webhook;
use payments::evidence::reported::{
    ChangeEffect, ChangeTiming, ChargeChangeKind, charge_change_from_webhook_name,
};
use payments::time::format_time_of_day;

/// Applies the webhook events of a charge to its state, earliest first. Returns a contradiction, if there is one.
pub(crate) fn apply_charge_events(
    seen: &mut MergedCharge<'_>,
    events: &[&Webhook],
) -> Option<String> {
    let mut contradiction = None;
    let (read, source) = (seen.charge.clone(), seen.source);
    for event in events {
        let Some(says) = change_of(event) else {
            continue;
        };
        let timing = match seen.asked_at.zip(event.at) {
            Some((asked, at)) if at <= asked => ChangeTiming::BeforeReading,
            Some(_) | None => ChangeTiming::AfterReading,
        };
        match says.effect_on(&read, seen.status(), timing) {
            ChangeEffect::None => continue,
            ChangeEffect::Becomes(_) if says == ChargeChangeKind::Taken => {
                seen.mark_as_captured(event.amount);
            }
            ChangeEffect::Becomes(status) => seen.charge.class = status,
            ChangeEffect::Contradicts(status) => {
                contradiction = Some(describe_event_contradiction(seen, event));
                seen.charge.class = status;
            }
        }
        seen.source = ChargeStateSource::Reported;
    }
    // After a won dispute or a failed refund, the lookup's result is valid again.
    if seen.status() == read.status() && contradiction.is_none() {
        seen.source = source;
    }
    contradiction
}

pub(super) fn change_of(event: &Webhook) -> Option<ChargeChangeKind> {
    charge_change_from_webhook_name(event.kind.as_deref()?)
}

fn describe_event_contradiction(seen: &MergedCharge<'_>, event: &Webhook) -> String {
    let (name, kind) = (&seen.name, event.kind.as_deref().unwrap_or("event"));
    let at = event.at.map_or_else(
        || "at an unknown time".to_owned(),
        |at| format!("at {}", format_time_of_day(at)),
    );
    format!(
        "the provider's event {kind} {at} and its response to a lookup disagree about \
         charge {name}"
    )
}
