//! Determines the state of each charge from all sources.
//!
//! A charge counts while more was captured than refunded. The newest source wins, so a report or an
//! event that is later than the lookup takes precedence. Sources that cannot both be true are
//! reported as a contradiction.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::names::{
    ChargeAliases, IdPrefixMatch, SettlementMatchCandidate, compare_id_prefixes,
    non_empty_provider_ref,
};
use super::report::{ChargeSettlementLines, group_lines_by_charge};
use super::{events, merge_rows};
use crate::case::{Charge, SettlementLine, SupportCase, Webhook};
use payments::evidence::reported::{ChargeChangeKind, charge_change_from_webhook_name};
use payments::evidence::{ChargeStatusClass, DisputeState, ObservedCharge, RefundState};
use payments::ids::ProviderRef;
use payments::payment::PaymentStatus;
use payments::time::Instant;

/// A conflict between sources whose statements cannot all be true.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Contradiction {
    /// The id of the affected charge or payment, or `None` if the whole support case is affected.
    pub about: Option<String>,
    /// Describes the contradiction in one sentence, without the full stop.
    pub what: String,
}

impl Contradiction {
    /// Creates a contradiction that affects one charge or payment.
    pub(crate) fn about_charge_or_payment(about: &str, what: String) -> Self {
        Self {
            about: Some(about.to_owned()),
            what,
        }
    }

    pub(crate) fn affecting_whole_case(what: &str) -> Self {
        Self {
            about: None,
            what: what.to_owned(),
        }
    }
}

/// The source of a charge's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChargeStateSource {
    Provider,
    /// The state comes from a settlement report or a webhook event, and no later provider lookup has confirmed it.
    Reported,
    /// Only our database knows the charge: a payment or an idempotency record stores its id.
    Database,
}

/// One charge, with the data that all evidence sources of the support case have about it merged together.
#[derive(Debug, Clone)]
pub(crate) struct MergedCharge<'a> {
    /// The provider's id of the charge, or an empty string if the charge has none.
    pub name: String,
    /// The charge as all sources together show it.
    pub charge: ObservedCharge,
    /// The provider's row about the charge in the case, if there is one. Of several, this is the most complete.
    pub row: Option<&'a Charge>,
    /// The charge's line in the settlement report, if there is one.
    pub line: Option<&'a SettlementLine>,
    pub source: ChargeStateSource,
    pub at: Option<Instant>,
    pub asked_at: Option<Instant>,
    /// A warning that something about the charge is uncertain, although its sources do not contradict each other.
    pub warning: Option<&'a str>,
    /// Whether the charge may pay an order of another database.
    pub may_be_foreign: bool,
}

impl MergedCharge<'_> {
    /// Creates a captured charge of which only the id is known.
    pub(crate) fn new(name: &str, source: ChargeStateSource, at: Option<Instant>) -> Self {
        Self {
            name: name.to_owned(),
            charge: ObservedCharge {
                created_at: at,
                ..ObservedCharge::with_id_only(ProviderRef::new(name), ChargeStatusClass::Succeeded)
            },
            row: None,
            line: None,
            source,
            at,
            asked_at: None,
            warning: None,
            may_be_foreign: false,
        }
    }

    fn with_amount(mut self, amount: Option<i64>, currency: Option<&str>) -> Self {
        self.charge.money.amount = amount.unwrap_or(0);
        self.charge.money.currency = amount.and(currency).map(str::to_owned).unwrap_or_default();
        self
    }

    pub(crate) fn status(&self) -> ChargeStatusClass {
        self.charge.status()
    }

    /// Notes that a report or an event shows a capture, of this amount if it gives one.
    pub(crate) fn mark_as_captured(&mut self, amount: Option<i64>) {
        self.charge.class = ChargeStatusClass::Succeeded;
        self.charge.money.captured = amount;
        self.source = ChargeStateSource::Reported;
    }

    /// Whether the charge has taken no money, and only the customer can change that.
    pub(crate) fn awaits_customer(&self) -> bool {
        self.status() == ChargeStatusClass::Open
    }

    /// Returns the sum of the charge's failed refunds, in minor units.
    fn failed_refund_amount(&self) -> i64 {
        let refunds = self.charge.details.refunds.iter();
        refunds
            .filter(|refund| refund.state == RefundState::Failed)
            .filter_map(|refund| refund.amount)
            .fold(0, i64::saturating_add)
    }
}

/// Returns each charge of a case once, with its state.
pub(crate) fn merge_case_charges<'a>(
    case: &'a SupportCase,
    names: &mut ChargeAliases<'a>,
    contradictions: &mut Vec<Contradiction>,
    loose_events: &mut Vec<&'a Webhook>,
) -> Vec<MergedCharge<'a>> {
    let mut rows: BTreeMap<&'a str, Vec<&'a Charge>> = BTreeMap::new();
    let mut nameless = Vec::new();
    for charge in case.charges.iter().flatten() {
        match charge.id().map(ProviderRef::as_str) {
            Some(name) => rows.entry(names.main(name)).or_default().push(charge),
            None => nameless.push(charge),
        }
    }
    let mut all: BTreeMap<&'a str, MergedCharge<'a>> = BTreeMap::new();
    for (name, rows) in &rows {
        if let Some(seen) = merge_rows::merge_charge_rows(case, name, rows, contradictions) {
            all.insert(name, seen);
        }
    }
    if case.charges.is_none() {
        add_charges_from_database(case, names, &mut all);
    }
    apply_settlement_report(case, names, &mut all, contradictions);
    apply_webhook_events(case, names, &mut all, contradictions, loose_events);
    let mut all: Vec<MergedCharge<'a>> = all.into_values().collect();
    if !nameless.is_empty() {
        contradictions.push(Contradiction::affecting_whole_case(
            "a charge has no provider id, so it cannot be distinguished from the others",
        ));
        // Two charges without an id may be the same one.
        all.extend(nameless.into_iter().map(|charge| MergedCharge {
            charge: ObservedCharge {
                class: ChargeStatusClass::Pending,
                ..case.charge_for_balance(charge)
            },
            row: Some(charge),
            ..MergedCharge::new("", ChargeStateSource::Provider, charge.observed.created_at)
        }));
    }
    all
}

/// Adds the charges that our database stores, for a support case without a provider lookup.
fn add_charges_from_database<'a>(
    case: &'a SupportCase,
    names: &ChargeAliases<'a>,
    all: &mut BTreeMap<&'a str, MergedCharge<'a>>,
) {
    let mut paid: Vec<_> = case
        .payments
        .iter()
        .flatten()
        .filter(|row| row.status == Some(PaymentStatus::Succeeded))
        .collect();
    paid.sort_by_key(|row| (row.created_at(), row.id()));
    for payment in paid {
        if let Some(name) = non_empty_provider_ref(payment.provider_ref()) {
            all.entry(names.main(name)).or_insert_with(|| {
                MergedCharge::new(
                    names.main(name),
                    ChargeStateSource::Database,
                    payment.created_at(),
                )
                .with_amount(payment.amount(), payment.currency())
            });
        }
    }
    let mut records: Vec<_> = case.records.iter().flatten().collect();
    records.sort_by_key(|record| record.created_at);
    for record in records {
        let good = record
            .response_code
            .is_some_and(|code| (200..300).contains(&code));
        if let (true, Some("done"), Some(name)) = (
            good,
            record.status.as_deref(),
            non_empty_provider_ref(record.provider_ref.as_ref()),
        ) {
            all.entry(names.main(name)).or_insert_with(|| {
                MergedCharge::new(
                    names.main(name),
                    ChargeStateSource::Database,
                    record.created_at,
                )
            });
        }
    }
}

/// Updates the state of each charge from the settlement report, which the provider writes after the money has moved.
fn apply_settlement_report<'a>(
    case: &'a SupportCase,
    names: &mut ChargeAliases<'a>,
    all: &mut BTreeMap<&'a str, MergedCharge<'a>>,
    contradictions: &mut Vec<Contradiction>,
) {
    let lines = group_lines_by_charge(case, names);
    if lines.is_empty() {
        return;
    }
    let paid: BTreeMap<&str, &SettlementLine> = lines
        .iter()
        .filter_map(|(name, lines)| Some((*name, lines.charge?)))
        .collect();
    let known: Vec<SettlementMatchCandidate<'a>> = all
        .iter()
        .filter(|(_, seen)| seen.status() != ChargeStatusClass::Failed)
        .map(|(name, seen)| SettlementMatchCandidate {
            name,
            amount: (seen.charge.captured_minor())
                .filter(|captured| *captured != 0)
                .or(seen.row.and_then(Charge::amount)),
            currency: Some(seen.charge.money.currency.clone()).filter(|code| !code.is_empty()),
            at: seen.at,
            is_upper_limit: seen.source == ChargeStateSource::Database,
        })
        .collect();
    let unsure = names.match_settlement_lines(&known, &paid, |name| {
        lines
            .get(name)
            .is_some_and(ChargeSettlementLines::has_deductions)
    });
    for (_, seen) in all.iter_mut().filter(|(name, _)| unsure.contains(*name)) {
        seen.warning = Some(
            "the settlement report has a charge of this amount under another id, which is \
             most likely the same charge",
        );
    }
    for (name, lines) in &group_lines_by_charge(case, names) {
        match all.get_mut(name) {
            Some(seen) => {
                if let Some(what) = apply_settlement_lines(seen, lines) {
                    contradictions.push(Contradiction::about_charge_or_payment(name, what));
                }
            }
            None => {
                if let Some(line) = lines.charge {
                    let mut seen = MergedCharge::new(name, ChargeStateSource::Reported, line.at)
                        .with_amount(lines.captured_amount(), line.currency.as_deref());
                    seen.line = Some(line);
                    if is_reversed_as_failed(&seen, lines) {
                        seen.charge.class = ChargeStatusClass::Failed;
                    } else {
                        subtract_refunds_and_chargebacks(&mut seen, lines);
                    }
                    all.insert(name, seen);
                }
            }
        }
    }
}

/// Applies a charge's report lines to its state. Returns a contradiction, if there is one.
fn apply_settlement_lines<'a>(
    seen: &mut MergedCharge<'a>,
    lines: &ChargeSettlementLines<'a>,
) -> Option<String> {
    seen.line = lines.charge;
    let name = seen.name.clone();
    if is_reversed_as_failed(seen, lines) {
        if seen.charge.holds_money()
            && seen.source == ChargeStateSource::Provider
            && is_lookup_after_last_deduction(seen, lines)
        {
            seen.charge.class = ChargeStatusClass::Pending;
            return Some(format!(
                "the provider says that charge {name} was captured, but its settlement \
                 report says that it failed"
            ));
        }
        if seen.charge.holds_money() {
            seen.charge.class = ChargeStatusClass::Failed;
            seen.source = ChargeStateSource::Reported;
        }
        return None;
    }
    if let Some(line) = lines.charge {
        let taken = lines.captured_amount();
        match seen.status() {
            ChargeStatusClass::Failed => {
                seen.charge.class = ChargeStatusClass::Pending;
                return Some(format!(
                    "the provider says that charge {name} failed, but its settlement report \
                     lists it as captured"
                ));
            }
            ChargeStatusClass::Authorised
            | ChargeStatusClass::Open
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Unrecognised
                if seen
                    .asked_at
                    .zip(line.at)
                    .is_none_or(|(asked, at)| asked < at) =>
            {
                seen.mark_as_captured(taken);
            }
            ChargeStatusClass::Authorised
            | ChargeStatusClass::Open
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Settled
            | ChargeStatusClass::Unrecognised => {
                seen.charge.class = ChargeStatusClass::Pending;
                return Some(format!(
                    "the provider says that charge {name} is not captured, but its \
                     settlement report lists it as captured"
                ));
            }
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Refunding
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::ChargedBack
            | ChargeStatusClass::Reversed => {
                if seen.source == ChargeStateSource::Database {
                    seen.source = ChargeStateSource::Reported;
                    if lines.uncollected_amount() > 0 {
                        seen.charge.money.captured = taken;
                    }
                }
            }
        }
    }
    subtract_refunds_and_chargebacks(seen, lines);
    None
}

/// Whether the report reverses the whole charge as failed, as it does for a debit that bounced.
fn is_reversed_as_failed(seen: &MergedCharge<'_>, lines: &ChargeSettlementLines<'_>) -> bool {
    let asked_for = seen.row.and_then(Charge::amount);
    let whole = lines
        .gross_amount()
        .or(asked_for)
        .or(seen.charge.captured_minor());
    lines.uncollected_amount() > 0 && whole.is_some_and(|whole| lines.uncollected_amount() >= whole)
}

/// Whether the provider was asked about the charge after the last settlement report line that takes money back.
fn is_lookup_after_last_deduction(
    seen: &MergedCharge<'_>,
    lines: &ChargeSettlementLines<'_>,
) -> bool {
    (seen.asked_at.zip(lines.changed_at)).is_some_and(|(asked, changed)| asked >= changed)
}

/// Subtracts the settlement report's refunds and chargebacks from the charge's amount, except those that a later
/// provider lookup has explained, such as a failed refund or a won dispute.
fn subtract_refunds_and_chargebacks(
    seen: &mut MergedCharge<'_>,
    lines: &ChargeSettlementLines<'_>,
) {
    let taken = seen.charge.captured_minor();
    let known = seen.charge.refunded_minor();
    let mut refunded = lines.refunded_amount();
    let mut charged_back = lines.chargeback_amount();
    if seen.source == ChargeStateSource::Provider {
        // Some reports list a whole hold as the charge, and what was not captured as a refund.
        let not_captured = lines.captured_amount().zip(taken);
        let not_captured = not_captured.map_or(0, |(listed, taken)| listed.saturating_sub(taken));
        refunded = refunded.saturating_sub(not_captured.max(0));
    }
    if is_lookup_after_last_deduction(seen, lines) {
        refunded = refunded.saturating_sub(seen.failed_refund_amount());
        if lines.has_net_credit_from_refund_lines() && !seen.charge.details.refunds.is_empty() {
            refunded = 0;
        }
        if seen.charge.details.dispute == Some(DisputeState::Won) {
            charged_back = 0;
        }
    }
    // The provider and the report may list the same refund, so use the larger figure and not the
    // sum.
    let returned = refunded.max(known).saturating_add(charged_back);
    if seen.status().has_ever_moved_money() && returned > known {
        apply_refund_or_chargeback(seen, taken, returned, charged_back > 0);
    }
}

fn apply_refund_or_chargeback(
    seen: &mut MergedCharge<'_>,
    taken: Option<i64>,
    returned: i64,
    charged_back: bool,
) {
    // Refunds and chargebacks together can exceed the captured amount. Nothing is left then.
    let returned = taken.map_or(returned, |taken| returned.min(taken));
    seen.charge.money.refunded = Some(returned);
    if taken.is_some_and(|taken| returned >= taken && taken > 0) {
        seen.charge.class = if charged_back {
            ChargeStatusClass::ChargedBack
        } else {
            ChargeStatusClass::Reversed
        };
    }
}

/// Applies the provider's events to the charges. An event may use an id of its own, such as a refund's. If there is
/// only one charge, the event applies to that charge.
fn apply_webhook_events<'a>(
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
