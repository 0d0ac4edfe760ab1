//! Settlement reports or verified events in the place of a lookup, for a provider that cannot be asked.

use super::ids::ChargeIds;
use super::report::{ChargeSettlementLines, group_lines_by_charge};
use crate::case::{SupportCase, Webhook};
use payments::environment::LiveOrTestMode;
use payments::evidence::reported::{ChargeChangeKind, charge_change_from_webhook_name};
use payments::evidence::{
    AbsenceCertainty, ChargeAmounts, ChargeStatusClass, Evidence, LookupOutcome, LookupSubject,
    LookupTraceEntry, ObservedCharge,
};
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef};
use payments::query::ProviderLookUpQuery;
use payments::time::{Instant, format_time_of_day};

/// Returns what loaded reports say about the charges of a payment; without a line, what events say. `None`: neither names
/// a charge, or one lacks its amount or currency, so nothing may be concluded.
///
/// The reports were loaded into this environment's own database, so their charges are in its `mode`.
pub fn evidence_from_reports_or_events(
    case: &SupportCase,
    query: &ProviderLookUpQuery,
    provider: &ProviderName,
    mode: Option<LiveOrTestMode>,
    now: Instant,
) -> Option<Evidence> {
    let settled = group_lines_by_charge(case, &ChargeIds::of(case));
    let lines = settled.values().map(|lines| {
        Some(use_charge_id_of_earlier_look_up(
            charge_from_report_lines(lines, query, provider, mode)?,
            case,
        ))
    });
    let lines: Vec<ObservedCharge> = lines.collect::<Option<_>>()?;
    let has_line = |id: &ProviderRef| lines.iter().any(|hit| hit.is_known_by_id(id));
    let events = case
        .webhooks
        .iter()
        .flatten()
        .filter(|event| !event.provider_ref.as_ref().is_some_and(has_line));
    let events: Vec<&Webhook> = events.collect();
    let reported = charges_from_events(&events, query, mode)?;
    // Events alone decide only when all were read, and no other charge of the order may still take money.
    let is_reported = |event: &&Webhook| {
        reported
            .iter()
            .any(|hit| event.provider_ref.as_ref() == Some(&hit.provider_ref))
    };
    if lines.is_empty() && !(case.cut.is_empty() && events.iter().all(is_reported)) {
        return None;
    }
    let observed = [lines.as_slice(), &reported].concat();
    let step = |hit: &ObservedCharge| LookupTraceEntry {
        asked: if has_line(&hit.provider_ref) {
            LookupSubject::SettlementReport(format!(" of {}", hit.provider_ref))
        } else {
            LookupSubject::VerifiedEvent(format!(" of {}", hit.provider_ref))
        },
        answered: format!(
            "{} at {}",
            hit.money(),
            hit.created_at
                .map_or_else(|| "an unknown time".to_owned(), format_time_of_day)
        ),
        ..LookupTraceEntry::default()
    };
    let steps = observed.iter().map(step).collect();
    (!observed.is_empty()).then(|| Evidence {
        id: None,
        operator: query.operator.clone(),
        provider: provider.clone(),
        started_at: now,
        outcome: LookupOutcome::Found {
            observed,
            unanswered: None,
            others: AbsenceCertainty::MayHaveMissed,
        },
        steps,
        disputed: None,
    })
}

/// Returns the charge under the primary id that an earlier provider lookup gave it. A settlement line may use any of
/// the charge's ids, but an approver's lookup has to report the same id as the plan.
fn use_charge_id_of_earlier_look_up(mut hit: ObservedCharge, case: &SupportCase) -> ObservedCharge {
    let is_listed = |id: &ProviderRef| {
        let mut charges = case.charges.iter().flatten();
        charges.any(|charge| charge.id() == Some(id) && charge.has_id(&hit.provider_ref))
    };
    let earlier = hit.aliases.iter().position(is_listed);
    if let Some(alias) = earlier.and_then(|position| hit.aliases.get_mut(position)) {
        std::mem::swap(alias, &mut hit.provider_ref);
    }
    hit
}

/// Returns a charge for each event that reports a capture. It counts as succeeded only if all its
/// other events are steps that precede a capture, because a capture can fail after it was
/// announced.
fn charges_from_events(
    events: &[&Webhook],
    query: &ProviderLookUpQuery,
    mode: Option<LiveOrTestMode>,
) -> Option<Vec<ObservedCharge>> {
    let charge = |taken: &&Webhook| {
        let others = events
            .iter()
            .filter(|other| other.provider_ref == taken.provider_ref && *other != taken);
        let classes = others.filter_map(|other| {
            charge_state_after_webhook_event(other.kind.as_deref().unwrap_or_default())
        });
        let (amount, currency) = (taken.amount?, taken.currency.clone()?);
        Some(ObservedCharge {
            provider_ref: taken.provider_ref.clone()?,
            aliases: Vec::new(),
            order: query.order.clone(),
            reference: None,
            provider_key: None,
            class: classes
                .max_by_key(|class| class.has_ever_moved_money())
                .unwrap_or(ChargeStatusClass::Succeeded),
            raw: taken.kind.clone()?,
            money: ChargeAmounts {
                amount,
                captured: Some(amount),
                refunded: None,
                currency,
            },
            created_at: taken.at,
            mode,
            details: payments::evidence::ChargeDetails::default(),
        })
    };
    events
        .iter()
        .filter(|event| {
            event
                .kind
                .as_deref()
                .and_then(charge_change_from_webhook_name)
                == Some(ChargeChangeKind::Taken)
        })
        .map(charge)
        .collect()
}

/// Returns the state of a captured charge after a webhook event other than the capture, or `None` if the event changes
/// nothing. Events arrive in any order, so only the exact names of events that precede a capture count as changing
/// nothing.
fn charge_state_after_webhook_event(kind: &str) -> Option<ChargeStatusClass> {
    const PRE_CAPTURE_EVENT_NAMES: &[&str] = &[
        "authorisation",
        "authorised",
        "authorized",
        "created",
        "pending",
        "processing",
    ];
    let name = kind.to_ascii_lowercase();
    let name = ["charge.", "payment.", "payment_intent."]
        .iter()
        .find_map(|noun| name.strip_prefix(noun))
        .unwrap_or(&name);
    match charge_change_from_webhook_name(kind) {
        None if PRE_CAPTURE_EVENT_NAMES.contains(&name) => None,
        Some(ChargeChangeKind::RefundStarted | ChargeChangeKind::Refunded) => {
            Some(ChargeStatusClass::Refunding)
        }
        Some(ChargeChangeKind::Disputed | ChargeChangeKind::ChargedBack) => {
            Some(ChargeStatusClass::Disputed)
        }
        Some(
            ChargeChangeKind::Taken | ChargeChangeKind::RefundFailed | ChargeChangeKind::DisputeWon,
        )
        | None => Some(ChargeStatusClass::Unrecognised),
    }
}

fn charge_from_report_lines(
    lines: &ChargeSettlementLines<'_>,
    query: &ProviderLookUpQuery,
    provider: &ProviderName,
    mode: Option<LiveOrTestMode>,
) -> Option<ObservedCharge> {
    let line = lines.charge?;
    let amount = lines.gross_amount()?;
    let taken = lines.captured_amount()?;
    let refunded = lines.refunded_amount();
    let class = match refunded {
        _ if lines.chargeback_amount() > 0 => ChargeStatusClass::ChargedBack,
        back if back >= taken => ChargeStatusClass::Reversed,
        _ => ChargeStatusClass::Succeeded,
    };
    // Another provider's charge is never this payment's, whatever it names.
    let ours = query
        .payment
        .as_ref()
        .filter(|_| line.provider.as_ref() == Some(provider));
    let named = line
        .order
        .iter()
        .map(OrderId::as_str)
        .chain(line.aliases.iter().map(ProviderRef::as_str));
    let reference: Option<PaymentId> = ours
        .filter(|ours| named.into_iter().any(|name| name == ours.as_str()))
        .cloned();
    Some(ObservedCharge {
        provider_ref: line.provider_ref.clone()?,
        aliases: line.aliases.clone(),
        order: line.order.clone().filter(|_| reference.is_none()),
        reference,
        provider_key: None,
        class,
        raw: "settled".to_owned(),
        money: ChargeAmounts {
            amount,
            captured: Some(taken),
            refunded: Some(refunded),
            currency: line.currency.clone()?,
        },
        created_at: line.at,
        mode,
        details: payments::evidence::ChargeDetails::default(),
    })
}
