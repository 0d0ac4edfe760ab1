//! Has the balance judge the tracked charges. It turns discrepancies into findings, and decides which charges have to
//! be watched further.

use std::collections::{BTreeMap, BTreeSet};

use crate::capabilities::ListingCapabilities;
use crate::finding::ReconciliationFinding;
use crate::foreign::ForeignCharges;
use crate::purchases::{
    ChargeAttribution, MatchedPurchase, NamedOrder, in_our_ids, judge_without_rows,
    match_to_purchases,
};
use crate::rows::{ChargeRowMatch, DatabaseRowMatches, PaymentRow, RowMatchStrength};
use crate::shared::Shared;
use crate::tracked::{
    ChargeFetchMethod, ChargeId, ChargePresenceAtProvider, PurchaseKey, TrackedCharge,
};
use payments::balance::{Balance, Discrepancy, Entry, OpenEnd, RowReading};
use payments::evidence::{ChargeStatusClass, ObservedCharge, REUSED_ID};
use payments::finding::{FindingKind, MoneyRule};
use payments::ids::{PaymentId, ProviderName, ProviderRef};
use payments::record::{Choice, Decisions, OrderState, PaymentRowState};
use payments::time::{Instant, Seconds};

/// The result of comparing a tracked charge with our rows.
pub(super) enum ChargeComparisonOutcome {
    /// The charge agrees with our payment rows, so live reconciliation stops tracking it.
    Agrees,
    /// Data that is needed to compare the charge with the payment rows is missing, so the previous result still
    /// applies.
    Unchanged,
    Kept {
        purchase: Option<PurchaseKey>,
        finding: Option<Shared<ReconciliationFinding>>,
        may_pay: Vec<PaymentId>,
        is_awaited: bool,
    },
}

#[derive(Default)]
pub(super) struct ChargeComparisonResults {
    /// The result of comparing each charge with our payment rows, keyed by the charge's index.
    pub outcomes: BTreeMap<usize, ChargeComparisonOutcome>,
    /// The provider charge ids that are stored in our payment rows and whose charges must be fetched before an order
    /// can be compared.
    pub wanted: Vec<ChargeId>,
    /// The paid rows about which the balance has answered the question of a rule, each with its database.
    pub judged: Vec<(MoneyRule, usize, PaymentId)>,
    /// The charges to keep that a finding is the first to name, by database.
    pub choices: BTreeMap<usize, Vec<Choice>>,
}

impl ChargeComparisonResults {
    fn add_choices(&mut self, database: usize, mut choices: Vec<Choice>, stored: &Decisions) {
        choices.retain(|choice| !stored.keep.contains(&choice.keep));
        self.choices.entry(database).or_default().extend(choices);
    }
}

/// Whether the shop is known to keep rows for the renewals of its subscriptions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Renewals {
    #[default]
    NeverSeenWithRow,
    Recorded,
}

impl Renewals {
    /// Whether a charge may lack its row by design.
    pub fn leaves_open(self, charge: &ObservedCharge) -> bool {
        self == Self::NeverSeenWithRow && charge.details.is_renewal
    }
}

pub(super) struct ChargeComparer<'j> {
    pub provider: &'j ProviderName,
    /// A function that returns true if a payment row's method belongs to the provider that is being reconciled.
    pub is_ours: &'j dyn Fn(&str) -> bool,
    pub now: Instant,
    /// The time that the shop has to record a new charge.
    pub grace: Seconds,
    /// The start of the period that is being compared. An older charge without a row raises no new finding, because its
    /// row may have been archived.
    pub since: Instant,
    /// The time since which this reconciliation round has listed every charge.
    pub listed_since: Option<Instant>,
    /// The number of provider ids that our payment rows store and that have not been fetched from the provider yet. Any
    /// of them may be another id of a charge that seems to have no payment row.
    pub unread_ids: usize,
    pub capabilities: ListingCapabilities,
    pub foreign: &'j ForeignCharges,
    pub renewals: Renewals,
}

/// A charge of one purchase, and the row that matches it best.
struct ChargeWithMatchingRows<'m> {
    index: usize,
    charge: &'m TrackedCharge,
    best: &'m ChargeRowMatch,
}

struct ChargeWithoutRow<'m> {
    index: usize,
    charge: &'m TrackedCharge,
}

impl ChargeComparer<'_> {
    pub fn compare_charges_with_rows(
        &self,
        charges: &[&TrackedCharge],
        databases: &[Option<DatabaseRowMatches>],
    ) -> ChargeComparisonResults {
        let mut judgement = ChargeComparisonResults::default();
        let mut purchases: BTreeMap<PurchaseKey, MatchedPurchase<'_>> = BTreeMap::new();
        let mut members: BTreeMap<PurchaseKey, Vec<ChargeWithMatchingRows<'_>>> = BTreeMap::new();
        let mut without_rows: BTreeMap<PurchaseKey, Vec<ChargeWithoutRow<'_>>> = BTreeMap::new();
        let owners = match_to_purchases(charges.len(), databases);
        for (index, (charge, owner)) in charges.iter().zip(owners).enumerate() {
            let is_stand_in = charge.id().is_stand_in();
            let outcome = match owner {
                ChargeAttribution::NotKnown | ChargeAttribution::Unreadable(_) => {
                    ChargeComparisonOutcome::Unchanged
                }
                ChargeAttribution::SomePaidRow => ChargeComparisonOutcome::Agrees,
                // Its row may not have been looked up yet.
                _ if is_stand_in && self.unread_ids > 0 && charge.finding.is_none() => {
                    ChargeComparisonOutcome::Unchanged
                }
                ChargeAttribution::Purchase(owned)
                    if is_stand_in && !owned.best.row.is_paid_without_id() =>
                {
                    ChargeComparisonOutcome::Agrees
                }
                ChargeAttribution::Nobody if charge.is_filtered => ChargeComparisonOutcome::Agrees,
                ChargeAttribution::Purchase(owned)
                    if charge.is_filtered && owned.best.tie != RowMatchStrength::Stored =>
                {
                    ChargeComparisonOutcome::Agrees
                }
                ChargeAttribution::Nobody if !self.matters_without_row(charge) => {
                    ChargeComparisonOutcome::Agrees
                }
                ChargeAttribution::Nobody => {
                    let member = ChargeWithoutRow { index, charge };
                    match NamedOrder::of_charge(index, databases) {
                        Some(named) => without_rows
                            .entry(named.purchase())
                            .or_default()
                            .push(member),
                        None => self.compare_without_rows(&[member], databases, &mut judgement),
                    }
                    continue;
                }
                ChargeAttribution::Purchase(owned) => {
                    let best = owned.best;
                    members.entry(owned.purchase.clone()).or_default().push(
                        ChargeWithMatchingRows {
                            index,
                            charge,
                            best,
                        },
                    );
                    if let Some(known) = purchases.get_mut(&owned.purchase) {
                        known.rows.extend(owned.rows);
                    } else {
                        purchases.insert(owned.purchase.clone(), owned);
                    }
                    continue;
                }
            };
            judgement.outcomes.insert(index, outcome);
        }
        for members in without_rows.values() {
            self.compare_without_rows(members, databases, &mut judgement);
        }
        let at_hand: BTreeSet<&ProviderRef> = charges
            .iter()
            .flat_map(|one| one.charge.aliases.iter().chain([one.id()]))
            .collect();
        for (mut matched, members) in purchases.into_values().zip(members.into_values()) {
            matched.rows.sort_by_key(|hit| &hit.row.payment);
            matched.rows.dedup_by_key(|hit| &hit.row.payment);
            self.compare_purchase(&matched, &members, &at_hand, &mut judgement);
        }
        judgement
    }

    fn is_within_grace(&self, charge: &TrackedCharge) -> bool {
        self.grace
            .after(charge.seen_paid_at.unwrap_or(charge.made_at()))
            > self.now
    }

    fn matters_without_row(&self, charge: &TrackedCharge) -> bool {
        let is_open = charge.has_unrefunded_amount() || charge.may_still_take_money();
        let is_recent = charge.made_at() >= self.since || charge.finding.is_some();
        charge.presence == ChargePresenceAtProvider::Found
            && ((is_open && is_recent) || charge.has_watched_refund())
    }

    /// Compares the charges of one order that has no payment row, or one charge that names no order of ours.
    fn compare_without_rows(
        &self,
        members: &[ChargeWithoutRow<'_>],
        databases: &[Option<DatabaseRowMatches>],
        judgement: &mut ChargeComparisonResults,
    ) {
        let named = members
            .first()
            .and_then(|first| NamedOrder::of_charge(first.index, databases));
        let charges = members.iter().map(|member| member.charge.charge.to_inner());
        let balance = judge_without_rows(charges.collect(), named.as_ref(), databases, self.now);
        for (at, &ChargeWithoutRow { index, charge }) in members.iter().enumerate() {
            let waits =
                self.is_within_grace(charge) || (self.unread_ids > 0 && charge.finding.is_none());
            let own = balance
                .discrepancies
                .iter()
                .filter(|what| what.entry == Some(at));
            // A dispute must not lower the alarm of a charge that nothing records.
            let what = own.min_by_key(|what| what.kind);
            let mut finding = None;
            if let Some(what) = what
                && (charge.has_unrefunded_amount() || what.kind == FindingKind::HoldLeftBehind)
                && !waits
            {
                let mut found = self.finding(charge, None, what);
                if let Some(named) = &named {
                    found.database = Some(named.database);
                    found.order = Some(named.order.id.clone());
                    if found.kind == FindingKind::ChargedTwice {
                        judgement.add_choices(
                            named.database,
                            balance.choices(named.order.id.as_str()),
                            named.decisions,
                        );
                    }
                } else if databases
                    .iter()
                    .flatten()
                    .any(|matches| matches.with_reused_id.contains(&index))
                {
                    // The order with that id would name another customer as the payer.
                    found.order = None;
                    found.detail = format!("it {REUSED_ID}");
                } else if found.may_be_foreign() && self.renewals.leaves_open(&charge.charge) {
                    found.kind = FindingKind::Undecided;
                    found.is_renewal = true;
                    "it is a renewal, and no renewal is known to have a row"
                        .clone_into(&mut found.detail);
                } else if found.may_be_foreign() {
                    found.detail += ", so it may also be a renewal or another application's";
                }
                finding = Some(charge.share(found));
            }
            let outcome = ChargeComparisonOutcome::Kept {
                purchase: named.as_ref().map(NamedOrder::purchase),
                finding,
                may_pay: Vec::new(),
                is_awaited: false,
            };
            judgement.outcomes.insert(index, outcome);
        }
    }

    fn compare_purchase(
        &self,
        matched: &MatchedPurchase<'_>,
        members: &[ChargeWithMatchingRows<'_>],
        at_hand: &BTreeSet<&ProviderRef>,
        judgement: &mut ChargeComparisonResults,
    ) {
        let MatchedPurchase { purchase, rows, .. } = matched;
        let wanted = self.charge_ids_to_fetch(members, rows, at_hand);
        if !wanted.is_empty() {
            judgement.wanted.extend(wanted);
            let unchanged =
                (members.iter()).map(|one| (one.index, ChargeComparisonOutcome::Unchanged));
            return judgement.outcomes.extend(unchanged);
        }
        let is_found = |one: &&ChargeWithMatchingRows<'_>| {
            one.charge.presence == ChargePresenceAtProvider::Found
        };
        let (found, unknown): (Vec<_>, Vec<_>) = members.iter().partition(is_found);
        let charges = found
            .iter()
            .map(|one| in_our_ids(&one.charge.charge, purchase, one.best));
        let reading = |hit: &ChargeRowMatch| self.reading_of(hit, members);
        let foreign = rows.iter().filter_map(|hit| self.foreign_charge_of(hit));
        let balance = matched.judge(charges.chain(foreign).collect(), reading, self.now);

        let database = purchase.database_index();
        let entries = (0..found.len())
            .map(Some)
            .chain(unknown.iter().map(|_| None));
        let mut is_watched = balance
            .open_ends
            .iter()
            .any(|end| matches!(end, OpenEnd::BookedRefund(_) | OpenEnd::OrderUpdate(_)));
        let mut kept = Vec::new();
        for (one, at) in found.iter().chain(&unknown).zip(entries) {
            let entry = at.and_then(|at| balance.entries.get(at));
            let finding = self.discrepancy_to_report(one, at, &balance).map(|what| {
                let hit = what
                    .row
                    .and_then(|index| rows.get(index))
                    .unwrap_or(&one.best);
                one.charge
                    .share(self.finding(one.charge, Some((database, &hit.row)), what))
            });
            let may_pay = match entry {
                Some(entry) => open_rows_it_may_pay(one.charge, entry, rows),
                // An id that the provider does not know may be that of a charge on another account.
                None if one.best.row.state == PaymentRowState::Unfinished => {
                    vec![one.best.row.payment.clone()]
                }
                None => Vec::new(),
            };
            if finding
                .as_ref()
                .is_some_and(|finding| finding.kind == FindingKind::ChargedTwice)
            {
                judgement.add_choices(
                    database,
                    balance.choices(one.best.row.purchase_id()),
                    matched.decisions,
                );
            }
            is_watched |= finding.is_some()
                || one.charge.has_watched_refund()
                || !may_pay.is_empty()
                || entry.is_some_and(|entry| self.must_keep_tracking_charge(one.charge, entry));
            let outcome = ChargeComparisonOutcome::Kept {
                purchase: Some(purchase.clone()),
                finding,
                may_pay,
                is_awaited: at.is_some_and(|at| {
                    balance.open_ends.contains(&OpenEnd::PlacedHold(at))
                        || (entry.is_some_and(|entry| entry.booked_by.is_none())
                            && one.charge.has_unrefunded_amount()
                            && self.is_within_grace(one.charge))
                }),
            };
            kept.push((one.index, outcome));
        }
        let agrees = |(index, outcome)| {
            (
                index,
                if is_watched {
                    outcome
                } else {
                    ChargeComparisonOutcome::Agrees
                },
            )
        };
        judgement.outcomes.extend(kept.into_iter().map(agrees));
        let judged = answered_rules(&balance, rows).into_iter();
        let refunded = balance
            .counted()
            .filter(|one| one.charge.status() == ChargeStatusClass::Reversed);
        let refunded = refunded.filter_map(|one| rows.get(one.booked_by?));
        let judged =
            judged.chain(refunded.map(|hit| (MoneyRule::LookAlike, hit.row.payment.clone())));
        (judgement.judged).extend(judged.map(|(rule, payment)| (rule, database, payment)));
    }

    /// Returns the ids on paid rows whose charges must still be fetched to decide whether another charge is a
    /// duplicate, or whether a rule's candidate stands.
    fn charge_ids_to_fetch(
        &self,
        members: &[ChargeWithMatchingRows<'_>],
        rows: &[&ChargeRowMatch],
        at_hand: &BTreeSet<&ProviderRef>,
    ) -> Vec<ChargeId> {
        let paid_rows = rows
            .iter()
            .filter(|hit| hit.row.state == PaymentRowState::Paid);
        if !members.iter().any(|one| one.charge.has_unrefunded_amount()) && paid_rows.count() < 2 {
            return Vec::new();
        }
        let unread = |hit: &&ChargeRowMatch| {
            let id = hit.row.provider_ref.clone()?;
            let is_wanted = hit.row.was_paid() && (self.is_ours)(&hit.row.method);
            let account = hit.row.account.clone();
            (is_wanted && !at_hand.contains(&id)).then_some(ChargeId { id, account })
        };
        rows.iter().filter_map(unread).collect()
    }

    /// Returns the charge that a row stores for another provider, in our own ids.
    fn foreign_charge_of(&self, hit: &ChargeRowMatch) -> Option<ObservedCharge> {
        let id = hit.row.provider_ref.as_ref()?;
        let reading = self
            .foreign
            .get(id)
            .filter(|reading| reading.presence == ChargePresenceAtProvider::Found)?;
        let mut charge = reading.charge.to_inner();
        charge.aliases.push(id.clone());
        charge.order.clone_from(&hit.row.order);
        charge.reference = Some(hit.row.payment.clone());
        Some(charge)
    }

    fn reading_of(
        &self,
        hit: &ChargeRowMatch,
        members: &[ChargeWithMatchingRows<'_>],
    ) -> RowReading {
        let stored = members.iter().find(|one| {
            one.best.tie == RowMatchStrength::Stored && one.best.row.payment == hit.row.payment
        });
        match stored.map(|one| one.charge.presence) {
            Some(ChargePresenceAtProvider::Found) => RowReading::Read,
            _ if !(self.is_ours)(&hit.row.method) => RowReading::Elsewhere,
            None if hit.row.provider_ref.is_some() => RowReading::Unread,
            None | Some(ChargePresenceAtProvider::UnknownId) => RowReading::Read,
        }
    }

    /// Returns the most urgent discrepancy of a charge, unless it is too early to report it. `at` is the charge's
    /// place in the balance, which an id that the provider does not know lacks.
    fn discrepancy_to_report<'b>(
        &self,
        one: &ChargeWithMatchingRows<'_>,
        at: Option<usize>,
        balance: &'b Balance,
    ) -> Option<&'b Discrepancy> {
        let mut all = balance.discrepancies.iter();
        let Some(entry) = at.and_then(|at| balance.entries.get(at)) else {
            let payment = |what: &Discrepancy| balance.rows.get(what.row?)?.payment.as_ref();
            return all.find(|what| {
                let is_missing = what.kind == FindingKind::UnknownId
                    || (what.kind == FindingKind::NotCharged && one.charge.id().is_stand_in());
                is_missing && payment(what) == Some(&one.best.row.payment)
            });
        };
        let charge = one.charge;
        if entry.booked_by.is_none() && self.is_within_grace(charge) {
            return None;
        }
        // A row without an id may have been paid by a charge from another period, which matched and is no longer
        // tracked.
        let paid_row =
            (entry.row.and_then(|index| balance.rows.get(index))).filter(|row| row.was_paid());
        let is_listed = (charge.source == ChargeFetchMethod::List
            || self.capabilities.lists_partial_charge_data())
            && self
                .listed_since
                .is_some_and(|since| paid_row.is_some_and(|row| Some(since) <= row.created_at));
        let is_only_candidate = paid_row.is_none_or(|row| row.provider_ref.is_some())
            || charge.has_unrefunded_amount()
            || charge.may_still_take_money()
            || (entry.booked_by.is_some() && (charge.finding.is_some() || is_listed));
        let own = all.filter(|what| what.entry == at && is_only_candidate);
        own.min_by_key(|what| what.kind == FindingKind::SeveralCharges)
    }

    fn must_keep_tracking_charge(&self, charge: &TrackedCharge, entry: &Entry) -> bool {
        let is_recorded = entry.booked_by.is_some();
        // A row without an id may have been paid by a second charge that has not been listed yet.
        let is_assumed = is_recorded && !entry.is_stored();
        // Some providers without a list call an abandoned checkout pending for ever.
        let is_given_up =
            self.capabilities.list.is_none() && !is_recorded && charge.made_at() < self.since;
        (charge.may_still_take_money() && !is_given_up)
            || matches!(
                charge.charge.class,
                ChargeStatusClass::Refunding | ChargeStatusClass::Disputed
            )
            || (!charge.charge.is_unpaid() && self.is_within_grace(charge) && !is_recorded)
            || (is_assumed && self.listed_since.is_none())
    }

    fn finding(
        &self,
        charge: &TrackedCharge,
        row: Option<(usize, &PaymentRow)>,
        what: &Discrepancy,
    ) -> ReconciliationFinding {
        ReconciliationFinding {
            is_renewal: false,
            settlement_break: None,
            kind: match charge.presence {
                ChargePresenceAtProvider::Found => what.kind,
                // Only a ticket proves that there is no charge on any account.
                ChargePresenceAtProvider::UnknownId => FindingKind::UnknownId,
            },
            provider: self.provider.clone(),
            charge: charge.id().clone(),
            dashboard: charge.charge.details.dashboard.clone(),
            database: row.map(|(database, _)| database),
            record: row.map(|(_, row)| row.id.clone()),
            payment: row.map(|(_, row)| row.payment.clone()),
            order: row
                .and_then(|(_, row)| row.order.clone())
                .or_else(|| charge.charge.order.clone()),
            money: what.money.clone(),
            at: match (charge.presence, row) {
                (ChargePresenceAtProvider::UnknownId, Some((_, row))) => row.created_at,
                _ => charge.made_at(),
            },
            detail: what.detail.clone(),
        }
    }
}

/// Returns the unfinished payments that a charge without a paid row may belong to.
fn open_rows_it_may_pay(
    charge: &TrackedCharge,
    entry: &Entry,
    rows: &[&ChargeRowMatch],
) -> Vec<PaymentId> {
    let may_pay = entry.booked_by.is_none()
        && (charge.has_unrefunded_amount() || charge.may_still_take_money());
    let open = rows
        .iter()
        .filter(|hit| may_pay && hit.row.state == PaymentRowState::Unfinished);
    open.map(|hit| hit.row.payment.clone()).collect()
}

/// Returns the paid rows for which the balance takes the place of a rule. It does so only if it has seen the charge of
/// every paid row, or has counted a row of another method by its amount.
fn answered_rules(balance: &Balance, rows: &[&ChargeRowMatch]) -> Vec<(MoneyRule, PaymentId)> {
    let paid = || {
        let all = rows.iter().enumerate();
        all.filter(|(_, hit)| {
            hit.row.state == PaymentRowState::Paid
                && hit.row.money.as_ref().is_none_or(|money| money.minor != 0)
        })
    };
    let has_charge = |index: usize| balance.counted().any(|one| one.booked_by == Some(index));
    let is_waiting = (balance.open_ends.iter()).any(|end| {
        matches!(
            end,
            OpenEnd::OrderUpdate(_) | OpenEnd::Processing(_) | OpenEnd::PlacedHold(_)
        )
    });
    let has_compared_amounts = balance.has(FindingKind::SeveralCharges)
        || (balance.total.is_some() && !balance.kept.is_empty());
    let is_elsewhere = |index: usize| {
        balance.rows.get(index).is_some_and(|row| {
            row.reading == RowReading::Elsewhere
                && row.books.order_total.is_some() == balance.total.is_some()
        })
    };
    let unseen: Vec<usize> = paid()
        .map(|(index, _)| index)
        .filter(|index| !has_charge(*index))
        .collect();
    // One such row is the only payment that is left once the charges are refunded.
    let is_last = unseen.len() == 1 && paid().count() > 1 && balance.kept.is_empty();
    if is_waiting
        || !unseen
            .iter()
            .all(|index| is_elsewhere(*index) && (has_compared_amounts || is_last))
    {
        return Vec::new();
    }
    let is_paid_twice = paid().count() > 1;
    let answers = |(_, hit): (usize, &&ChargeRowMatch)| {
        let twice = is_paid_twice.then_some(MoneyRule::PaidTwice);
        let no_order = (unseen.is_empty() && hit.stored.order_state != OrderState::Served)
            .then_some(MoneyRule::NoOrder);
        let payment = hit.row.payment.clone();
        twice
            .into_iter()
            .chain(no_order)
            .map(move |rule| (rule, payment.clone()))
    };
    paid().flat_map(answers).collect()
}
