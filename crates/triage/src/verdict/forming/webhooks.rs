//! Finds the charge that each of the provider's events is about. `events` then applies them to it.

use super::charge_state::{ChargeStateSource, Contradiction, MergedCharge};
use super::events;
use super::names::{ChargeAliases, IdPrefixMatch, compare_id_prefixes, non_empty_provider_ref};
use crate::case::{SupportCase, Webhook};
use payments::evidence::reported::{ChargeChangeKind, charge_change_from_webhook_name};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Applies the provider's events to the charges. An event may use an id of its own, such as a refund's. If there is
/// only one charge, the event applies to that charge.
pub(super) fn apply_webhook_events<'a>(
    case: &'a SupportCase,
    names: &ChargeAliases<'a>,
    all: &mut BTreeMap<&'a str, MergedCharge<'a>>,
    contradictions: &mut Vec<Contradiction>,
    loose_events: &mut Vec<&'a Webhook>,
) {
    let ours: BTreeSet<&str> = case
        .payments
        .iter()
        .flatten()
        .filter_map(|row| non_empty_provider_ref(row.provider_ref()))
        .chain(
            case.records
                .iter()
                .flatten()
                .filter_map(|row| non_empty_provider_ref(row.provider_ref.as_ref())),
        )
        .map(|name| names.main(name))
        .collect();
    let mut events: HashMap<&'a str, Vec<&'a Webhook>> = HashMap::new();
    let mut reported: Vec<(Option<ChargeChangeKind>, &'a Webhook)> = case
        .webhooks
        .iter()
        .flatten()
        .map(|event| {
            (
                event
                    .kind
                    .as_deref()
                    .and_then(charge_change_from_webhook_name),
                event,
            )
        })
        .collect();
    // Process captures first, so that later events find their charge.
    reported.sort_by_key(|(says, event)| {
        (
            *says != Some(ChargeChangeKind::Taken),
            event.at,
            &event.event,
        )
    });
    for (says, event) in reported {
        let Some(mut name) =
            non_empty_provider_ref(event.provider_ref.as_ref()).map(|name| names.main(name))
        else {
            continue;
        };
        if !all.contains_key(name) {
            let only = all.keys().next().copied().filter(|_| all.len() == 1);
            match (says, only) {
                (Some(ChargeChangeKind::Taken), _)
                    if ours.contains(name)
                        || (ours.is_empty() && !has_id_with_other_prefix(all, name)) =>
                {
                    let seen = MergedCharge::new(name, ChargeStateSource::Reported, event.at)
                        .with_amount(event.amount, event.currency.as_deref());
                    all.insert(name, seen);
                }
                (Some(ChargeChangeKind::Taken) | None, _) => continue,
                // Two ids with the same prefix are different charges.
                (Some(_), _)
                    if !all.is_empty()
                        && all.keys().all(|known| {
                            compare_id_prefixes(known, name) == IdPrefixMatch::Same
                        }) =>
                {
                    continue;
                }
                (Some(_), Some(only)) => {
                    name = only;
                    if let Some(seen) = all.get_mut(name) {
                        seen.warning = Some(
                            "a provider event names a charge by another id, which is most \
                             likely the same charge",
                        );
                    }
                }
                (Some(_), None) => {
                    loose_events.push(event);
                    continue;
                }
            }
        }
        events.entry(name).or_default().push(event);
    }
    for (name, seen) in all {
        if let Some(events) = events.get_mut(name) {
            events.sort_by_key(|event| (event.at, &event.event));
            if seen.source == ChargeStateSource::Database {
                seen.source = ChargeStateSource::Reported;
            }
            if let Some(what) = events::apply_charge_events(seen, events) {
                contradictions.push(Contradiction::about_charge_or_payment(name, what));
            }
        }
    }
}

/// Whether a known charge has an id whose prefix differs from that of the id `name`. Both ids may then identify the
/// same charge, as `ch_1` and `pi_1` can.
fn has_id_with_other_prefix(all: &BTreeMap<&str, MergedCharge<'_>>, name: &str) -> bool {
    all.keys()
        .any(|known| compare_id_prefixes(known, name) == IdPrefixMatch::Different)
}
