//! Finds the charge that each of the provider's events is about. `events` then applies them to it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::charge_state::{ChargeStateSource, Contradiction, MergedCharge};
use super::events;
use super::names::{ChargeAliases, IdPrefixMatch, compare_id_prefixes};
use crate::case::{Payment, SupportCase, Webhook};
use payments::evidence::reported::ChargeChangeKind;

pub(super) fn apply<'a>(
    case: &'a SupportCase,
    names: &ChargeAliases<'a>,
    all: &mut BTreeMap<&'a str, MergedCharge<'a>>,
    contradictions: &mut Vec<Contradiction>,
    loose_events: &mut Vec<&'a Webhook>,
) {
    let payments = case.payments.iter().flatten().map(Payment::provider_ref);
    let records = case.records.iter().flatten();
    let stored = payments.chain(records.map(|row| row.provider_ref.as_ref()));
    let ours: BTreeSet<&str> = stored.filter_map(|id| names.main_of(id)).collect();

    // Captures come first, so that later events find their charge.
    let mut webhooks: Vec<_> = case.webhooks.iter().flatten().collect();
    webhooks.sort_by_cached_key(|&event| {
        let is_capture = events::change_of(event) == Some(ChargeChangeKind::Taken);
        (!is_capture, event.at, &event.event)
    });
    let mut events: HashMap<&'a str, Vec<&'a Webhook>> = HashMap::new();
    for event in webhooks {
        let Some(name) = names.main_of(event.provider_ref.as_ref()) else {
            continue;
        };
        if all.contains_key(name) {
            events.entry(name).or_default().push(event);
            continue;
        }
        let Some(change) = events::change_of(event) else {
            continue;
        };
        let mut prefixes = all.keys().map(|known| compare_id_prefixes(known, name));
        if change == ChargeChangeKind::Taken {
            // Ids with different prefixes may name one charge, as `ch_1` and `pi_1` can, which must not count twice.
            let is_new = ours.contains(name)
                || (ours.is_empty() && prefixes.all(|prefix| prefix != IdPrefixMatch::Different));
            if is_new {
                let seen = MergedCharge::new(name, ChargeStateSource::Reported, event.at);
                all.insert(
                    name,
                    seen.with_amount(event.amount, event.currency.as_deref()),
                );
                events.entry(name).or_default().push(event);
            }
            continue;
        }
        // Two ids with the same prefix are different charges.
        if !all.is_empty() && prefixes.all(|prefix| prefix == IdPrefixMatch::Same) {
            continue;
        }
        // An event may use an id of its own, such as a refund's. Only a single charge leaves no choice.
        if all.len() == 1
            && let Some((only, seen)) = all.iter_mut().next()
        {
            seen.warning = Some(
                "a provider event names a charge by another id, which is most likely the same charge",
            );
            events.entry(only).or_default().push(event);
        } else {
            loose_events.push(event);
        }
    }
    for (name, seen) in all {
        if let Some(events) = events.get_mut(name) {
            events.sort_by_key(|event| (event.at, &event.event));
            if seen.source == ChargeStateSource::Database {
                seen.source = ChargeStateSource::Reported;
            }
            if let Some(what) = events::apply_charge_events(seen, events) {
                contradictions.push(Contradiction::about(name, what));
            }
        }
    }
}
