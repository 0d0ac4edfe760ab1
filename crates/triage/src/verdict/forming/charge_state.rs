//! Determines the state of each charge from all sources.
//!
//! A charge counts while more was captured than refunded. The newest source wins, so a report or an
//! event that is later than the lookup takes precedence. Sources that cannot both be true are
//! reported as a contradiction.

use std::collections::BTreeMap;

use super::names::ChargeAliases;
use super::{merge_rows, settlement, webhooks};
use crate::case::{Charge, SettlementLine, SupportCase, Webhook};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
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
    pub(crate) fn about(about: &str, what: String) -> Self {
        Self {
            about: Some(about.to_owned()),
            what,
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

    pub(super) fn with_amount(mut self, amount: Option<i64>, currency: Option<&str>) -> Self {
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
    settlement::apply(case, names, &mut all, contradictions);
    webhooks::apply(case, names, &mut all, contradictions, loose_events);
    let mut all: Vec<MergedCharge<'a>> = all.into_values().collect();
    if !nameless.is_empty() {
        let what = "a charge has no provider id, so it cannot be distinguished from the others";
        contradictions.push(Contradiction {
            about: None,
            what: what.to_owned(),
        });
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
    let mut paid: Vec<_> = case.payments.iter().flatten().collect();
    paid.retain(|row| row.status == Some(PaymentStatus::Succeeded));
    paid.sort_by_key(|row| (row.created_at(), row.id()));
    for row in paid {
        if let Some(name) = names.main_of(row.provider_ref()) {
            let charge = MergedCharge::new(name, ChargeStateSource::Database, row.created_at());
            all.entry(name)
                .or_insert(charge.with_amount(row.amount(), row.currency()));
        }
    }
    // The records come second, because only a payment has the amount.
    let mut records: Vec<_> = case.records.iter().flatten().collect();
    records.sort_by_key(|record| record.created_at);
    for record in records {
        if record.status.as_deref() == Some("done")
            && matches!(record.response_code, Some(200..300))
            && let Some(name) = names.main_of(record.provider_ref.as_ref())
        {
            let charge = MergedCharge::new(name, ChargeStateSource::Database, record.created_at);
            all.entry(name).or_insert(charge);
        }
    }
}
