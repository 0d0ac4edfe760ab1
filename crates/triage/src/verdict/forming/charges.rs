//! Brings each charge of a case up to date. An event or a report line counts by the same rule as in a plan.

use std::collections::{BTreeMap, BTreeSet};

use super::ids::{ChargeIds, are_of_one_kind};
use super::settlement;
use crate::case::{Charge, ChargeWarning, Payment, SettlementLine, SupportCase, Webhook};
use payments::evidence::reported::{
    ChangeEffect, ChangeTiming, ChargeChangeKind, charge_change_from_webhook_name,
};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderRef, RecordId};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::record::ProviderIdempotencyKeyOwner;
use payments::time::Instant;

pub(super) type ChargesById<'a> = BTreeMap<&'a ProviderRef, CaseCharge<'a>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ChargeSource {
    Provider,
    /// A settlement report or an event shows the state, and no later lookup has confirmed it.
    Reported,
    /// A loaded report of a provider without an adapter has the charge. That proves it, and rules out no other.
    Export,
    /// A row stores the charge's id, and the provider was not asked.
    Database,
}

impl ChargeSource {
    pub(super) fn is_proof(self) -> bool {
        matches!(self, Self::Provider | Self::Export)
    }
}

#[derive(Debug, Clone)]
pub(crate) struct CaseCharge<'a> {
    /// The charge as all sources together show it.
    pub observed: ObservedCharge,
    pub looked_up: Option<&'a Charge>,
    pub(super) line: Option<&'a SettlementLine>,
    pub source: ChargeSource,
    /// What is uncertain about the charge, as a clause.
    pub warning: Option<&'a str>,
    /// What cannot be true about it, as a clause.
    pub(super) contradiction: Option<String>,
    /// The operations that have sent its provider key.
    pub(super) key_owners: Vec<&'a ProviderIdempotencyKeyOwner>,
    /// The operation that made it.
    pub key: Option<RecordId>,
    /// The payment that records it, in any scope.
    pub payment: Option<&'a Payment>,
}

/// Returns each charge once, and the refund and dispute events that name none of them.
pub(super) fn read(case: &SupportCase) -> (Vec<CaseCharge<'_>>, Vec<&Webhook>) {
    let mut ids = ChargeIds::of(case);
    let mut all = match &case.charges {
        Some(rows) => looked_up(rows, &ids),
        None => stored(case, &ids),
    };
    settlement::apply(case, &mut ids, &mut all);
    let exported: Vec<_> = (all.iter())
        .filter(|(_, charge)| charge.is_in_export(case))
        .map(|(id, charge)| (*id, charge.status()))
        .collect();
    let loose_events = apply_events(case, &ids, &mut all);
    for (id, status) in exported {
        // An event that has changed the charge is newer than the export.
        if let Some(charge) = all.get_mut(id).filter(|charge| charge.status() == status) {
            charge.source = ChargeSource::Export;
        }
    }
    for (id, main) in &ids.joined {
        if let Some(charge) = all.get_mut(main)
            && !charge.observed.is_known_by_id(id)
        {
            charge.observed.aliases.push((*id).clone());
        }
    }
    (all.into_values().collect(), loose_events)
}

fn looked_up<'a>(rows: &'a [Charge], ids: &ChargeIds<'a>) -> ChargesById<'a> {
    let mut rows = Vec::from_iter(rows);
    rows.sort_by_key(|row| (row.asked_at, progress(&row.observed)));
    let mut all = ChargesById::new();
    for row in rows {
        let id = ids.main(&row.observed.provider_ref);
        let mut charge = CaseCharge::new(row.observed.clone(), ChargeSource::Provider);
        charge.observed.provider_ref = id.clone();
        charge.looked_up = Some(row);
        charge.warning = row.warning.as_ref().map(ChargeWarning::as_str);
        if let Some(fault) = impossible_value(row) {
            charge.contradict(fault);
        }
        if let Some(earlier) = all.remove(id) {
            charge.follow(earlier);
        }
        all.insert(id, charge);
    }
    all
}

/// Ranks two readings of a charge that have no times. The last fields only make the order total.
fn progress(charge: &ObservedCharge) -> impl Ord + use<'_> {
    let (class, money) = (charge.class, &charge.money);
    let is_final = class.has_ever_moved_money() || class == ChargeStatusClass::Failed;
    let is_changed = class != ChargeStatusClass::Succeeded;
    let amounts = (money.refunded, is_changed, money.captured, money.amount);
    let ids = (&charge.provider_key, &charge.reference, &charge.order);
    let rest = (ids, &charge.raw, &money.currency, charge.created_at);
    (is_final, !charge.holds_money(), amounts, rest)
}

fn impossible_value(row: &Charge) -> Option<&'static str> {
    let (charge, money) = (&row.observed, &row.observed.money);
    let amounts = [Some(money.amount), money.captured, money.refunded];
    let has_captured = charge.class.has_ever_moved_money() || money.captured.is_some();
    let captured = charge.captured_minor();
    if amounts.iter().flatten().any(|amount| *amount < 0) {
        return Some("has a negative amount");
    }
    if has_captured && captured.is_some_and(|taken| charge.refunded_minor() > taken) {
        return Some("has more refunded than captured");
    }
    if charge.class == ChargeStatusClass::Failed && captured > Some(0) {
        return Some("has failed, but has a captured amount");
    }
    row.id().is_none().then_some("has no provider id")
}

/// Returns the charges that paid rows store. Only a payment has the amount, so it replaces its record.
fn stored<'a>(case: &'a SupportCase, ids: &ChargeIds<'a>) -> ChargesById<'a> {
    let records = case.records.iter().flatten().filter(|row| {
        row.status.as_deref() == Some("done") && matches!(row.response_code, Some(200..300))
    });
    let records = records.map(|row| (None, row.created_at, row.provider_ref.as_ref()));
    let payments = case.payments.iter().flatten();
    let paid = payments.filter(|row| row.status == Some(PaymentStatus::Succeeded));
    let paid = paid.map(|row| (row.money(), row.created_at(), row.provider_ref()));
    let mut rows: Vec<_> = records.chain(paid).collect();
    rows.sort_by_key(|(money, at, _)| (money.map(|money| money.minor), *at));
    let charge = |(money, at, id): (Option<&Money>, _, Option<&'a ProviderRef>)| {
        let id = ids.main(id.filter(|id| !id.as_str().is_empty())?);
        let charge = CaseCharge::captured(id, money.cloned(), at, ChargeSource::Database);
        Some((id, charge))
    };
    rows.into_iter().filter_map(charge).collect()
}

/// Applies the events in their order, and returns the refunds and disputes whose charge is not known.
fn apply_events<'a>(
    case: &'a SupportCase,
    ids: &ChargeIds<'a>,
    all: &mut ChargesById<'a>,
) -> Vec<&'a Webhook> {
    let payments = case.payments.iter().flatten().map(Payment::provider_ref);
    let records = (case.records.iter().flatten()).map(|row| row.provider_ref.as_ref());
    let ours: BTreeSet<_> = (payments.chain(records).flatten().map(|id| ids.main(id))).collect();
    let mut events: BTreeMap<&ProviderRef, Vec<_>> = BTreeMap::new();
    for event in case.webhooks.iter().flatten() {
        let says = (event.kind.as_deref()).and_then(charge_change_from_webhook_name);
        if let Some((id, says)) = event.provider_ref.as_ref().zip(says) {
            events.entry(ids.main(id)).or_default().push((event, says));
        }
    }
    let mut loose = Vec::new();
    for (id, mut events) in events {
        events.sort_by_key(|(event, _)| (event.at, &event.event));
        let is_capture = |(_, says): &&(_, _)| *says == ChargeChangeKind::Taken;
        let mut kinds = all.keys().map(|known| are_of_one_kind([known, id]));
        if !all.contains_key(id) {
            // An id of another kind may be the second id of a known charge, which must not count twice.
            let is_new = ours.contains(id)
                || (ours.is_empty() && kinds.clone().all(|same| same != Some(false)));
            let Some((capture, _)) = events.iter().find(|event| is_new && is_capture(event)) else {
                if all.is_empty() || kinds.any(|same| same != Some(true)) {
                    let changes = events.iter().filter(|event| !is_capture(event));
                    loose.extend(changes.map(|(event, _)| *event));
                }
                continue;
            };
            let money = crate::case::money_if_known(capture.amount, capture.currency.as_ref());
            let charge = CaseCharge::captured(id, money, capture.at, ChargeSource::Reported);
            all.insert(id, charge);
        }
        if let Some(charge) = all.get_mut(id) {
            let changes = (events.iter()).map(|(event, says)| (*says, event.at, event.amount));
            charge.apply(changes, "one of its events");
        }
    }
    loose
}

impl CaseCharge<'_> {
    fn new(observed: ObservedCharge, source: ChargeSource) -> Self {
        Self {
            observed,
            looked_up: None,
            line: None,
            source,
            warning: None,
            contradiction: None,
            key_owners: Vec::new(),
            key: None,
            payment: None,
        }
    }

    pub(super) fn captured(
        id: &ProviderRef,
        money: Option<Money>,
        at: Option<Instant>,
        source: ChargeSource,
    ) -> Self {
        let mut observed = ObservedCharge::with_id_only(id.clone(), ChargeStatusClass::Succeeded);
        observed.created_at = at;
        if let Some(money) = money {
            observed.money.amount = money.minor;
            observed.money.currency = String::from(money.currency.code());
        }
        Self::new(observed, source)
    }

    pub(crate) fn id(&self) -> &ProviderRef {
        &self.observed.provider_ref
    }

    pub(crate) fn at(&self) -> Option<Instant> {
        self.observed.created_at
    }

    pub(crate) fn status(&self) -> ChargeStatusClass {
        self.observed.status()
    }

    /// Returns the key that was sent to the provider, which is empty if there was none.
    pub(crate) fn sent_key(&self) -> Option<&str> {
        Some(self.looked_up?.observed.provider_key.as_ref()?.as_str())
    }

    /// Returns the charge's operation, unless that only stands in for a payment or a charge that has no key.
    pub(crate) fn idempotency_key(&self) -> Option<&RecordId> {
        (self.key.as_ref()).filter(|key| !key.is_keyless_payment() && key.as_charge().is_none())
    }

    pub(crate) fn asked_at(&self) -> Option<Instant> {
        self.looked_up?.asked_at
    }

    pub(super) fn was_asked_after(&self, at: Option<Instant>) -> bool {
        at.is_some() && self.asked_at() >= at
    }

    /// Either source may be right, so the charge counts as neither captured nor failed.
    pub(super) fn contradict(&mut self, what: &str) {
        self.observed.class = ChargeStatusClass::Pending;
        self.contradiction = Some(format!("charge {} {what}", self.id()));
    }

    /// Takes the place of an earlier reading. A charge may become final in between, but not fail after it took money.
    fn follow(&mut self, earlier: Self) {
        let (own, old) = (&mut self.observed, earlier.observed);
        let classes = [own.class, old.class];
        let prices = own.requested().zip(old.requested());
        own.reference = own.reference.take().or(old.reference);
        own.order = own.order.take().or(old.order);
        own.provider_key = own.provider_key.take().or(old.provider_key);
        self.warning = self.warning.or(earlier.warning);
        let has_both_endings = classes.contains(&ChargeStatusClass::Failed)
            && classes.iter().any(|class| class.has_ever_moved_money());
        let has_two_prices = prices.is_some_and(|(own, old)| own != old);
        if has_both_endings || has_two_prices || earlier.contradiction.is_some() {
            self.contradict("appears more than once with conflicting values");
        }
    }

    /// Applies reported changes, each with its time and the amount that it captures.
    pub(super) fn apply(
        &mut self,
        changes: impl IntoIterator<Item = (ChargeChangeKind, Option<Instant>, Option<i64>)>,
        reporter: &str,
    ) {
        let read = self.observed.clone();
        for (says, at, amount) in changes {
            let timing = if self.was_asked_after(at) {
                ChangeTiming::BeforeReading
            } else {
                ChangeTiming::AfterReading
            };
            match says.effect_on(&read, self.status(), timing) {
                ChangeEffect::None => continue,
                ChangeEffect::Becomes(status) => self.observed.class = status,
                ChangeEffect::Contradicts(status) => {
                    self.contradict(&format!(
                        "has one state in a lookup, and another in {reporter}"
                    ));
                    self.observed.class = status;
                }
            }
            if says == ChargeChangeKind::Taken && self.contradiction.is_none() {
                self.observed.money.captured = amount;
            }
        }
        // After a won dispute or a failed refund, the lookup's result is valid again.
        if self.status() != read.status() || self.source == ChargeSource::Database {
            self.source = ChargeSource::Reported;
        }
    }

    fn is_in_export(&self, case: &SupportCase) -> bool {
        let provider = self.line.and_then(|line| line.provider.as_ref());
        self.source == ChargeSource::Reported
            && provider.is_some()
            && case.has_only_export_of(provider)
    }
}
