//! Compares charges with the payment rows that match their ids, and produces findings.

use std::collections::{BTreeMap, BTreeSet};

use super::capabilities::ListingCapabilities;
use super::finding::ReconciliationFinding;
use super::rows::{ChargeRowMatch, DatabaseRowMatches, PaymentRow, RowMatchStrength};
use super::tracked::{
    ChargeFetchMethod, ChargeId, ChargePresenceAtProvider, ChargeableOrderOrPayment, TrackedCharge,
};
use crate::balance::{FindingKind, PaymentRowState};
use crate::evidence::ChargeStatusClass;
use crate::ids::{PaymentId, ProviderName, ProviderRef};
use crate::money::Money;
use crate::time::Instant;

mod holds;

/// The largest amount, in minor units, that counts as a card verification when the order has
/// another charge at least ten times as large.
const MAX_CARD_VERIFICATION_AMOUNT: i64 = 200;

/// Says which of our purchases, if any, a provider's charge belongs to, according to the ids on the charge.
pub(super) enum ChargeAttribution<'m> {
    Purchase(MatchedPurchase<'m>),
    Nobody,
    /// The charge's purchase is not known, because it may be in a database that cannot be read.
    NotKnown,
    /// The order id on the charge exists in several databases, and one of them has a paid payment row that stores no
    /// provider id.
    SomePaidRow,
}

pub(super) struct MatchedPurchase<'m> {
    pub purchase: ChargeableOrderOrPayment,
    /// The payment row that matches the charge most strongly.
    pub best: &'m ChargeRowMatch,
    /// All payment rows of the purchase to which the charge was matched.
    pub rows: Vec<&'m ChargeRowMatch>,
}

/// Returns the purchase that each of `count` charges belongs to. `None` in `databases` stands for a database that
/// cannot be read.
pub(super) fn match_charges_to_orders_or_payments(
    count: usize,
    databases: &[Option<DatabaseRowMatches>],
) -> Vec<ChargeAttribution<'_>> {
    let mut hits: Vec<Vec<(usize, &ChargeRowMatch)>> = vec![Vec::new(); count];
    for (database, matches) in databases.iter().enumerate() {
        for hit in matches.iter().flat_map(|matches| &matches.rows) {
            if let Some(of_charge) = hits.get_mut(hit.charge) {
                of_charge.push((database, hit));
            }
        }
    }
    hits.iter()
        .map(|hits| attribute_one_charge(hits, databases))
        .collect()
}

fn attribute_one_charge<'m>(
    hits: &[(usize, &'m ChargeRowMatch)],
    databases: &[Option<DatabaseRowMatches>],
) -> ChargeAttribution<'m> {
    let could_record = |hit: &ChargeRowMatch| {
        hit.row.was_paid()
            && (hit.tie == RowMatchStrength::Stored || hit.row.provider_ref.is_none())
    };
    let best = hits.iter().max_by_key(|(_, hit)| {
        let is_unfinished = hit.row.state == PaymentRowState::Unfinished;
        (hit.tie, could_record(hit), is_unfinished)
    });
    let is_sure = best.is_some_and(|(_, hit)| hit.tie >= RowMatchStrength::PaymentAndOrder);
    if !is_sure && databases.iter().any(Option::is_none) {
        return ChargeAttribution::NotKnown;
    }
    let Some(&(database, best)) = best else {
        return ChargeAttribution::Nobody;
    };
    let is_rival =
        |(other, hit): &(usize, &ChargeRowMatch)| *other != database && hit.tie == best.tie;
    if best.tie != RowMatchStrength::Stored && hits.iter().any(is_rival) {
        return if could_record(best) {
            ChargeAttribution::SomePaidRow
        } else {
            ChargeAttribution::Nobody
        };
    }
    let matches = databases.get(database).and_then(Option::as_ref);
    let order = best.row.order.as_ref();
    let order = order.filter(|_| matches.is_some_and(|matches| matches.paid_once));
    // Where an order is paid many times, its id does not tell which of its payments a charge is for.
    if order.is_none() && best.tie <= RowMatchStrength::Order {
        return if could_record(best) {
            ChargeAttribution::SomePaidRow
        } else {
            ChargeAttribution::Nobody
        };
    }
    let belongs = |hit: &ChargeRowMatch| match order {
        Some(order) => hit.row.order.as_ref() == Some(order),
        None => hit.row.payment == best.row.payment,
    };
    ChargeAttribution::Purchase(MatchedPurchase {
        purchase: match order {
            Some(order) => ChargeableOrderOrPayment::Order(database, order.clone()),
            None => ChargeableOrderOrPayment::Payment(database, best.row.payment.clone()),
        },
        best,
        rows: hits
            .iter()
            .filter(|(other, hit)| *other == database && belongs(hit))
            .map(|(_, hit)| *hit)
            .collect(),
    })
}

impl MatchedPurchase<'_> {
    /// Whether the charge matches the purchase's only paid row, so that reconciliation need not track it any further.
    pub fn only_paid_row_matches_charge(&self, charge: &TrackedCharge) -> bool {
        let is_paid = |hit: &&&ChargeRowMatch| hit.row.state == PaymentRowState::Paid;
        charge.charge.class == ChargeStatusClass::Succeeded
            && self.best.row.was_paid()
            && self.rows.iter().filter(is_paid).count() <= 1
            && compare_charge_with_its_payment(charge, self.best).is_none()
    }
}

/// The result of comparing a tracked charge with our rows.
#[expect(
    clippy::large_enum_variant,
    reason = "most kept charges have a finding, so a box would save nothing"
)]
pub(super) enum ChargeComparisonOutcome {
    /// The charge agrees with our payment rows, so live reconciliation stops tracking it.
    Agrees,
    /// Data that is needed to compare the charge with the payment rows is missing, so the previous result still
    /// applies.
    Unchanged,
    Kept {
        purchase: Option<ChargeableOrderOrPayment>,
        finding: Option<ReconciliationFinding>,
        may_pay: Vec<PaymentId>,
        is_placed_hold: bool,
    },
}

#[derive(Default)]
pub(super) struct ChargeComparisonResults {
    /// The result of comparing each charge with our payment rows, keyed by the charge's index.
    pub outcomes: BTreeMap<usize, ChargeComparisonOutcome>,
    /// The provider charge ids that are stored in our payment rows and whose charges must be fetched before an order
    /// can be compared.
    pub wanted: Vec<ChargeId>,
}

pub(super) struct ChargeComparer<'j> {
    pub provider: &'j ProviderName,
    /// A function that returns true if a payment row's method belongs to the provider that is being reconciled.
    pub is_ours: &'j dyn Fn(&str) -> bool,
    pub now: Instant,
    /// The start of the reconciliation window. An older charge without a row raises no new finding, because its row may
    /// have been archived.
    pub since: Instant,
    /// The time since which this reconciliation round has listed every charge.
    pub listed_since: Option<Instant>,
    /// The number of provider ids that our payment rows store and that have not been fetched from the provider yet. Any
    /// of them may be another id of a charge that seems to have no payment row.
    pub unread_ids: usize,
    pub capabilities: ListingCapabilities,
}

/// A charge of one purchase, together with the payment rows that match it.
struct ChargeWithMatchingRows<'m> {
    index: usize,
    charge: &'m TrackedCharge,
    best: &'m ChargeRowMatch,
    /// The paid payment row that accounts for this charge, if there is one.
    recorded: Option<&'m ChargeRowMatch>,
}

type MismatchDetails = (FindingKind, Option<Money>, String);

impl ChargeComparer<'_> {
    pub fn compare_charges_with_rows(
        &self,
        charges: &[&TrackedCharge],
        databases: &[Option<DatabaseRowMatches>],
    ) -> ChargeComparisonResults {
        let mut judgement = ChargeComparisonResults::default();
        let mut purchases: BTreeMap<
            ChargeableOrderOrPayment,
            (Vec<ChargeWithMatchingRows<'_>>, Vec<&ChargeRowMatch>),
        > = BTreeMap::new();
        let owners = match_charges_to_orders_or_payments(charges.len(), databases);
        for (index, (charge, owner)) in charges.iter().zip(owners).enumerate() {
            let outcome = match owner {
                ChargeAttribution::NotKnown => ChargeComparisonOutcome::Unchanged,
                ChargeAttribution::SomePaidRow => ChargeComparisonOutcome::Agrees,
                ChargeAttribution::Nobody if charge.is_filtered => ChargeComparisonOutcome::Agrees,
                ChargeAttribution::Purchase(owned)
                    if charge.is_filtered && owned.best.tie != RowMatchStrength::Stored =>
                {
                    ChargeComparisonOutcome::Agrees
                }
                ChargeAttribution::Nobody => self.evaluate_unattributed_charge(charge),
                ChargeAttribution::Purchase(owned) => {
                    let best = owned.best;
                    let (members, rows) = purchases.entry(owned.purchase).or_default();
                    rows.extend(owned.rows);
                    members.push(ChargeWithMatchingRows {
                        index,
                        charge,
                        best,
                        recorded: (best.tie == RowMatchStrength::Stored && best.row.was_paid())
                            .then_some(best),
                    });
                    continue;
                }
            };
            judgement.outcomes.insert(index, outcome);
        }
        let at_hand: BTreeSet<&ProviderRef> = charges
            .iter()
            .flat_map(|one| one.charge.aliases.iter().chain([one.id()]))
            .collect();
        for (purchase, (members, mut rows)) in purchases {
            rows.sort_by_key(|hit| (&hit.row.payment, -hit.recorded_refunds));
            rows.dedup_by_key(|hit| &hit.row.payment);
            self.compare_charges_of_purchase(&purchase, members, &rows, &at_hand, &mut judgement);
        }
        judgement
    }

    /// Evaluates a charge that matches no order. Such a charge is never reported as a double
    /// charge.
    fn evaluate_unattributed_charge(&self, charge: &TrackedCharge) -> ChargeComparisonOutcome {
        let is_relevant = charge.presence == ChargePresenceAtProvider::Found
            && (charge.has_unrefunded_amount() || charge.may_still_take_money())
            && (charge.made_at() >= self.since || charge.finding.is_some());
        if !is_relevant {
            return ChargeComparisonOutcome::Agrees;
        }
        let waits = charge.is_within_grace_period(self.now)
            || (self.unread_ids > 0 && charge.finding.is_none());
        let finding = (charge.has_unrefunded_amount() && !waits).then(|| {
            let detail = "no payment in our database has this charge's id, reference or order";
            let what = (
                FindingKind::NotRecorded,
                Some(charge.captured_amount()),
                detail.into(),
            );
            self.build_mismatch_finding(charge, None, what)
        });
        ChargeComparisonOutcome::Kept {
            purchase: None,
            finding,
            may_pay: Vec::new(),
            is_placed_hold: false,
        }
    }

    fn compare_charges_of_purchase<'m>(
        &self,
        purchase: &ChargeableOrderOrPayment,
        mut members: Vec<ChargeWithMatchingRows<'m>>,
        rows: &[&'m ChargeRowMatch],
        at_hand: &BTreeSet<&ProviderRef>,
        judgement: &mut ChargeComparisonResults,
    ) {
        let paid: Vec<&ChargeRowMatch> = rows
            .iter()
            .copied()
            .filter(|hit| hit.row.was_paid() && (self.is_ours)(&hit.row.method))
            .collect();
        let wanted = charge_ids_to_fetch(&members, &paid, at_hand);
        if !wanted.is_empty() {
            judgement.wanted.extend(wanted);
            let unchanged = members
                .iter()
                .map(|one| (one.index, ChargeComparisonOutcome::Unchanged));
            judgement.outcomes.extend(unchanged);
            return;
        }
        pair_idless_rows_with_charges(&mut members, &paid);
        // The charge that pays the order comes first: a recorded one, else the oldest.
        members.sort_by_key(|one| {
            let is_recorded = one.recorded.is_some();
            (
                !one.charge.has_unrefunded_amount(),
                !is_recorded,
                one.charge.made_at(),
            )
        });
        let mut disagreements: Vec<Option<MismatchDetails>> = members
            .iter()
            .map(|one| self.find_charge_mismatch(purchase, one, &members))
            .collect();
        merge_findings_of_wrong_stored_charge(&members, &mut disagreements);
        for (one, disagreement) in members.iter().zip(&mut disagreements) {
            if disagreement.is_none() {
                *disagreement = holds::find_auth_hold_mismatch(one, &members, rows, self.now);
            }
        }

        let may_pay = |one: &ChargeWithMatchingRows<'_>| -> Vec<PaymentId> {
            let is_open = one.charge.has_unrefunded_amount() || one.charge.may_still_take_money();
            let unfinished = rows.iter().filter(|hit| {
                is_open && one.recorded.is_none() && hit.row.state == PaymentRowState::Unfinished
            });
            unfinished.map(|hit| hit.row.payment.clone()).collect()
        };
        let is_watched = disagreements.iter().any(Option::is_some)
            || members
                .iter()
                .any(|one| self.must_keep_tracking_charge(one) || !may_pay(one).is_empty());
        for (one, disagreement) in members.iter().zip(disagreements) {
            let row = (
                purchase.database_index(),
                &one.recorded.unwrap_or(one.best).row,
            );
            let outcome = if is_watched {
                ChargeComparisonOutcome::Kept {
                    purchase: Some(purchase.clone()),
                    finding: disagreement
                        .map(|what| self.build_mismatch_finding(one.charge, Some(row), what)),
                    may_pay: may_pay(one),
                    is_placed_hold: holds::is_auth_hold_of_placed_order(one, rows),
                }
            } else {
                ChargeComparisonOutcome::Agrees
            };
            judgement.outcomes.insert(one.index, outcome);
        }
    }

    fn must_keep_tracking_charge(&self, one: &ChargeWithMatchingRows<'_>) -> bool {
        let charge = one.charge;
        if charge.presence == ChargePresenceAtProvider::UnknownId {
            return false;
        }
        // A row without an id may have been paid by a second charge that has not been listed yet.
        let is_assumed = one
            .recorded
            .is_some_and(|hit| hit.tie != RowMatchStrength::Stored);
        // Some providers without a list call an abandoned checkout pending for ever.
        let is_given_up = self.capabilities.list.is_none()
            && one.recorded.is_none()
            && charge.made_at() < self.since;
        (charge.may_still_take_money() && !is_given_up)
            || matches!(
                charge.charge.class,
                ChargeStatusClass::Refunding | ChargeStatusClass::Disputed
            )
            || (charge.has_unrefunded_amount()
                && charge.is_within_grace_period(self.now)
                && one.recorded.is_none())
            || (is_assumed && self.listed_since.is_none())
    }

    fn find_charge_mismatch(
        &self,
        purchase: &ChargeableOrderOrPayment,
        one: &ChargeWithMatchingRows<'_>,
        members: &[ChargeWithMatchingRows<'_>],
    ) -> Option<MismatchDetails> {
        let charge = one.charge;
        if one.recorded.is_none()
            && (!charge.has_unrefunded_amount() || charge.is_within_grace_period(self.now))
        {
            return None;
        }
        let first = members.first().filter(|first| first.index != one.index);
        if let Some(first) = first
            && matches!(purchase, ChargeableOrderOrPayment::Order(..))
            && is_duplicate_charge(first, one)
        {
            let detail = format!("the order is already paid by {}", first.charge.id());
            return Some((
                FindingKind::ChargedTwice,
                Some(charge.captured_amount()),
                detail,
            ));
        }
        let Some(recorded) = one.recorded else {
            let row = &one.best.row;
            let detail = if row.was_paid() {
                format!("payment {} is paid, but not by this charge", row.payment)
            } else {
                format!("payment {} is not paid in our database", row.payment)
            };
            return Some((
                FindingKind::NotRecorded,
                Some(charge.captured_amount()),
                detail,
            ));
        };
        if charge.presence == ChargePresenceAtProvider::UnknownId
            && !(self.is_ours)(&recorded.row.method)
        {
            return None;
        }
        // A row without an id may have been paid by a charge from another period, which matched and
        // is no longer tracked.
        let is_only_candidate = recorded.tie == RowMatchStrength::Stored
            || charge.has_unrefunded_amount()
            || charge.finding.is_some()
            || ((charge.source == ChargeFetchMethod::List
                || self.capabilities.lists_partial_charge_data())
                && self
                    .listed_since
                    .is_some_and(|since| since <= recorded.row.created_at));
        compare_charge_with_its_payment(charge, recorded).filter(|_| is_only_candidate)
    }

    fn build_mismatch_finding(
        &self,
        charge: &TrackedCharge,
        row: Option<(usize, &PaymentRow)>,
        (kind, money, detail): MismatchDetails,
    ) -> ReconciliationFinding {
        ReconciliationFinding {
            kind,
            provider: self.provider.clone(),
            charge: charge.id().clone(),
            dashboard: charge.charge.details.dashboard.clone(),
            database: row.map(|(database, _)| database),
            record: row.map(|(_, row)| row.id.clone()),
            payment: row.map(|(_, row)| row.payment.clone()),
            order: row
                .and_then(|(_, row)| row.order.clone())
                .or_else(|| charge.charge.order.clone()),
            money,
            at: match (charge.presence, row) {
                (ChargePresenceAtProvider::UnknownId, Some((_, row))) => row.created_at,
                _ => charge.made_at(),
            },
            detail,
        }
    }
}

/// Returns the ids on paid rows whose charges must still be fetched to decide whether another
/// charge is a duplicate.
fn charge_ids_to_fetch(
    members: &[ChargeWithMatchingRows<'_>],
    paid: &[&ChargeRowMatch],
    at_hand: &BTreeSet<&ProviderRef>,
) -> Vec<ChargeId> {
    if !members.iter().any(|one| one.charge.has_unrefunded_amount()) {
        return Vec::new();
    }
    let unread = |hit: &&ChargeRowMatch| {
        let id = hit.row.provider_ref.clone()?;
        let is_read = at_hand.contains(&id);
        let account = hit.row.account.clone();
        (!is_read).then_some(ChargeId { id, account })
    };
    paid.iter().filter_map(unread).collect()
}

/// Pairs each paid row that stores no provider id with the best-fitting charge of the same purchase.
fn pair_idless_rows_with_charges<'m>(
    members: &mut [ChargeWithMatchingRows<'m>],
    paid: &[&'m ChargeRowMatch],
) {
    for hit in paid.iter().filter(|hit| hit.row.provider_ref.is_none()) {
        let best = members
            .iter_mut()
            .filter(|one| one.recorded.is_none() && one.charge.charge.class.has_ever_moved_money())
            .min_by_key(|one| {
                let names_row = one.best.tie >= RowMatchStrength::Payment
                    && one.best.row.payment == hit.row.payment;
                let fits = compare_charge_with_its_payment(one.charge, hit).is_none();
                (
                    !fits,
                    !one.charge.has_unrefunded_amount(),
                    !names_row,
                    one.charge.made_at(),
                )
            });
        if let Some(one) = best {
            one.recorded = Some(hit);
        }
    }
}

/// Whether `second` is a duplicate charge: one of the two covers the whole order, and neither is a
/// card verification.
fn is_duplicate_charge(
    first: &ChargeWithMatchingRows<'_>,
    second: &ChargeWithMatchingRows<'_>,
) -> bool {
    let amounts = [
        first.charge.captured_amount().minor,
        second.charge.captured_amount().minor,
    ];
    let smaller = amounts[0].min(amounts[1]);
    let larger = amounts[0].max(amounts[1]);
    let is_verification =
        smaller <= MAX_CARD_VERIFICATION_AMOUNT && smaller.saturating_mul(10) <= larger;
    let price = first.recorded.unwrap_or(first.best).row.money.as_ref();
    // Two paid rows with different amounts look like a deposit and its balance. Rule I1 reports them.
    let is_split = second.recorded.is_some() && smaller != larger;
    first.charge.has_unrefunded_amount()
        && second.charge.has_unrefunded_amount()
        && price.is_none_or(|price| larger >= price.minor)
        && !is_verification
        && !is_split
}

/// Merges two reconciliation findings into one if a paid row's stored charge took no money and one unrecorded charge
/// has the row's amount.
fn merge_findings_of_wrong_stored_charge(
    members: &[ChargeWithMatchingRows<'_>],
    disagreements: &mut [Option<MismatchDetails>],
) {
    let ([paying, stored], [of_paying, of_stored]) = (members, disagreements) else {
        return;
    };
    let is_unrecorded = matches!(of_paying, Some((FindingKind::NotRecorded, ..)));
    let Some(recorded) = stored.recorded.filter(|_| is_unrecorded) else {
        return;
    };
    let is_empty = !stored.charge.has_unrefunded_amount() && !stored.charge.may_still_take_money();
    if is_empty
        && of_stored.is_some()
        && compare_charge_with_its_payment(paying.charge, recorded).is_none()
    {
        let detail = format!(
            "this charge paid the order, but payment {} stores {}, which charged nothing",
            recorded.row.payment,
            stored.charge.id()
        );
        let money = Some(paying.charge.captured_amount());
        *of_paying = Some((FindingKind::OtherCharge, money, detail));
        *of_stored = None;
    }
}

/// Compares a charge with the paid or refunded payment row that records it, and returns the mismatch if there is one.
fn compare_charge_with_its_payment(
    charge: &TrackedCharge,
    recorded: &ChargeRowMatch,
) -> Option<MismatchDetails> {
    let row = &recorded.row;
    let taken = charge.captured_amount();
    let says = |kind, money, what: String| {
        let state = if row.state == PaymentRowState::Paid {
            "paid"
        } else {
            "refunded"
        };
        let detail = format!("payment {} is {state}, but {what}", row.payment);
        Some((kind, money, detail))
    };
    if charge.presence == ChargePresenceAtProvider::UnknownId {
        let what = format!("the provider does not know {}", charge.id());
        return says(FindingKind::UnknownId, row.money.clone(), what);
    }
    let class = charge.charge.class;
    let refunded = Money::new(charge.refunded_amount(), taken.currency.code());
    if row.state == PaymentRowState::Refunded {
        if !matches!(
            class,
            ChargeStatusClass::Succeeded | ChargeStatusClass::Refunding
        ) {
            return None;
        }
        if refunded.minor == 0 {
            let what = "the provider shows no refund".to_owned();
            return says(FindingKind::NotRefunded, Some(taken), what);
        }
        // Some applications use one status for full and partial refunds, and record the amount.
        let expected = match recorded.recorded_refunds {
            0 => row.money.as_ref().unwrap_or(&taken).minor,
            recorded => recorded,
        };
        let missing = expected.min(taken.minor).saturating_sub(refunded.minor);
        if missing <= 0 {
            return None;
        }
        let what = format!("only {refunded} of {taken} was refunded");
        let missing = Money::new(missing, taken.currency.code());
        return says(FindingKind::NotRefunded, Some(missing), what);
    }
    let is_recorded = |minor: i64| recorded.recorded_refunds >= minor;
    match class {
        ChargeStatusClass::Failed | ChargeStatusClass::Open if is_recorded(taken.minor) => None,
        ChargeStatusClass::Failed | ChargeStatusClass::Open => {
            let what = format!("its charge did not succeed ({})", charge.charge.raw);
            says(FindingKind::NotCharged, Some(taken), what)
        }
        ChargeStatusClass::Disputed => {
            let what = "the customer has disputed its charge".to_owned();
            says(FindingKind::Disputed, Some(taken), what)
        }
        ChargeStatusClass::ChargedBack => {
            let what = "its charge was charged back to the customer".to_owned();
            says(FindingKind::ChargedBack, Some(taken), what)
        }
        // Many applications call these paid. They are read again until they are final.
        ChargeStatusClass::Pending
        | ChargeStatusClass::Authorised
        | ChargeStatusClass::Unrecognised => None,
        ChargeStatusClass::Succeeded
        | ChargeStatusClass::Refunding
        | ChargeStatusClass::Reversed => {
            let left = taken.minor.saturating_sub(refunded.minor);
            match &row.money {
                Some(ours) if ours.currency == taken.currency && ours.minor == left => None,
                Some(ours) if *ours != taken && left > 0 => {
                    let what = format!("for {ours}, while the provider charged {taken}");
                    says(FindingKind::OtherAmount, Some(taken), what)
                }
                _ if is_recorded(refunded.minor) => None,
                _ => {
                    let what = format!("{refunded} of {taken} was refunded");
                    says(FindingKind::Refunded, Some(refunded), what)
                }
            }
        }
    }
}
