//! Compares charges with the payment rows that match their ids, and produces findings.

use std::collections::{BTreeMap, BTreeSet};

use super::capabilities::Capabilities;
use super::finding::{Finding, FindingKind};
use super::rows::{Matches, PaymentRow, RowMatch, RowState, Tie};
use super::tracked::{ChargeId, Presence, Purchase, Source, Tracked};
use crate::evidence::Class;
use crate::ids::{PaymentId, ProviderName, ProviderRef};
use crate::money::Money;
use crate::time::Instant;

mod holds;

/// The largest amount, in minor units, that counts as a card verification when the order has
/// another charge at least ten times as large.
const VERIFICATION: i64 = 200;

/// The purchase that a charge belongs to, according to its ids.
pub(super) enum Owner<'m> {
    Purchase(Owned<'m>),
    Nobody,
    /// It may belong to a database that cannot be read.
    NotKnown,
    /// Several databases have an order with its id, and one has a paid row that stores no id.
    SomePaidRow,
}

pub(super) struct Owned<'m> {
    pub purchase: Purchase,
    /// The row that matches the charge most strongly.
    pub best: &'m RowMatch,
    /// All rows of the purchase.
    pub rows: Vec<&'m RowMatch>,
}

/// Returns the owner of each of `count` charges. `None` stands for a database that cannot be read.
pub(super) fn owners(count: usize, databases: &[Option<Matches>]) -> Vec<Owner<'_>> {
    let mut hits: Vec<Vec<(usize, &RowMatch)>> = vec![Vec::new(); count];
    for (database, matches) in databases.iter().enumerate() {
        for hit in matches.iter().flat_map(|matches| &matches.rows) {
            if let Some(of_charge) = hits.get_mut(hit.charge) {
                of_charge.push((database, hit));
            }
        }
    }
    hits.iter().map(|hits| owner(hits, databases)).collect()
}

fn owner<'m>(hits: &[(usize, &'m RowMatch)], databases: &[Option<Matches>]) -> Owner<'m> {
    let could_record = |hit: &RowMatch| {
        hit.row.was_paid() && (hit.tie == Tie::Stored || hit.row.provider_ref.is_none())
    };
    let best = hits.iter().max_by_key(|(_, hit)| {
        let is_unfinished = hit.row.state == RowState::Unfinished;
        (hit.tie, could_record(hit), is_unfinished)
    });
    let is_sure = best.is_some_and(|(_, hit)| hit.tie >= Tie::PaymentAndOrder);
    if !is_sure && databases.iter().any(Option::is_none) {
        return Owner::NotKnown;
    }
    let Some(&(database, best)) = best else {
        return Owner::Nobody;
    };
    let is_rival = |(other, hit): &(usize, &RowMatch)| *other != database && hit.tie == best.tie;
    if best.tie != Tie::Stored && hits.iter().any(is_rival) {
        return if could_record(best) {
            Owner::SomePaidRow
        } else {
            Owner::Nobody
        };
    }
    let matches = databases.get(database).and_then(Option::as_ref);
    let order = best.row.order.as_ref();
    let order = order.filter(|_| matches.is_some_and(|matches| matches.paid_once));
    // Where an order is paid many times, its id does not tell which of its payments a charge is for.
    if order.is_none() && best.tie <= Tie::Order {
        return if could_record(best) {
            Owner::SomePaidRow
        } else {
            Owner::Nobody
        };
    }
    let belongs = |hit: &RowMatch| match order {
        Some(order) => hit.row.order.as_ref() == Some(order),
        None => hit.row.payment == best.row.payment,
    };
    Owner::Purchase(Owned {
        purchase: match order {
            Some(order) => Purchase::Order(database, order.clone()),
            None => Purchase::Payment(database, best.row.payment.clone()),
        },
        best,
        rows: hits
            .iter()
            .filter(|(other, hit)| *other == database && belongs(hit))
            .map(|(_, hit)| *hit)
            .collect(),
    })
}

impl Owned<'_> {
    /// Whether the charge matches the purchase's only paid row, and so needs no further tracking.
    pub fn agrees_with(&self, charge: &Tracked) -> bool {
        let is_paid = |hit: &&&RowMatch| hit.row.state == RowState::Paid;
        charge.charge.class == Class::Succeeded
            && self.best.row.was_paid()
            && self.rows.iter().filter(is_paid).count() <= 1
            && mismatch(charge, self.best).is_none()
    }
}

/// The result of comparing a tracked charge with our rows.
#[expect(
    clippy::large_enum_variant,
    reason = "most kept charges have a finding, so a box would save nothing"
)]
pub(super) enum Outcome {
    /// The charge agrees with our rows and is no longer tracked.
    Agrees,
    /// Data for the comparison is missing, so the previous result still applies.
    Unchanged,
    Kept {
        purchase: Option<Purchase>,
        finding: Option<Finding>,
        may_pay: Vec<PaymentId>,
        is_placed_hold: bool,
    },
}

#[derive(Default)]
pub(super) struct Judgement {
    /// The outcome of each charge, keyed by its index.
    pub outcomes: BTreeMap<usize, Outcome>,
    /// Stored ids whose charges have to be read before an order can be judged.
    pub wanted: Vec<ChargeId>,
}

pub(super) struct Judge<'j> {
    pub provider: &'j ProviderName,
    /// Whether a row's payment method is this provider's.
    pub is_ours: &'j dyn Fn(&str) -> bool,
    pub now: Instant,
    /// The start of the window. An older charge without a row raises no new finding, because its
    /// row may have been archived.
    pub since: Instant,
    /// The time since which this round has listed every charge.
    pub listed_since: Option<Instant>,
    /// The number of stored ids that have not been fetched yet. Any of them may be an alias of a
    /// charge that seems to have no row.
    pub unread_ids: usize,
    pub capabilities: Capabilities,
}

/// A charge within its purchase.
struct Member<'m> {
    index: usize,
    charge: &'m Tracked,
    best: &'m RowMatch,
    /// The paid row that records it.
    recorded: Option<&'m RowMatch>,
}

type Disagreement = (FindingKind, Option<Money>, String);

impl Judge<'_> {
    pub fn judge(&self, charges: &[&Tracked], databases: &[Option<Matches>]) -> Judgement {
        let mut judgement = Judgement::default();
        let mut purchases: BTreeMap<Purchase, (Vec<Member<'_>>, Vec<&RowMatch>)> = BTreeMap::new();
        let owners = owners(charges.len(), databases);
        for (index, (charge, owner)) in charges.iter().zip(owners).enumerate() {
            let outcome = match owner {
                Owner::NotKnown => Outcome::Unchanged,
                Owner::SomePaidRow => Outcome::Agrees,
                Owner::Nobody if charge.is_filtered => Outcome::Agrees,
                Owner::Purchase(owned) if charge.is_filtered && owned.best.tie != Tie::Stored => {
                    Outcome::Agrees
                }
                Owner::Nobody => self.unattributed(charge),
                Owner::Purchase(owned) => {
                    let best = owned.best;
                    let (members, rows) = purchases.entry(owned.purchase).or_default();
                    rows.extend(owned.rows);
                    members.push(Member {
                        index,
                        charge,
                        best,
                        recorded: (best.tie == Tie::Stored && best.row.was_paid()).then_some(best),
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
            self.purchase(&purchase, members, &rows, &at_hand, &mut judgement);
        }
        judgement
    }

    /// Evaluates a charge that matches no order. Such a charge is never reported as a double
    /// charge.
    fn unattributed(&self, charge: &Tracked) -> Outcome {
        let is_relevant = charge.presence == Presence::Found
            && (charge.holds_money() || charge.is_under_way())
            && (charge.made_at() >= self.since || charge.finding.is_some());
        if !is_relevant {
            return Outcome::Agrees;
        }
        let waits = charge.is_young(self.now) || (self.unread_ids > 0 && charge.finding.is_none());
        let finding = (charge.holds_money() && !waits).then(|| {
            let detail = "no payment in our database has this charge's id, reference or order";
            let what = (
                FindingKind::NotRecorded,
                Some(charge.taken()),
                detail.into(),
            );
            self.finding(charge, None, what)
        });
        Outcome::Kept {
            purchase: None,
            finding,
            may_pay: Vec::new(),
            is_placed_hold: false,
        }
    }

    fn purchase<'m>(
        &self,
        purchase: &Purchase,
        mut members: Vec<Member<'m>>,
        rows: &[&'m RowMatch],
        at_hand: &BTreeSet<&ProviderRef>,
        judgement: &mut Judgement,
    ) {
        let paid: Vec<&RowMatch> = rows
            .iter()
            .copied()
            .filter(|hit| hit.row.was_paid() && (self.is_ours)(&hit.row.method))
            .collect();
        let wanted = unread_charges(&members, &paid, at_hand);
        if !wanted.is_empty() {
            judgement.wanted.extend(wanted);
            let unchanged = members.iter().map(|one| (one.index, Outcome::Unchanged));
            judgement.outcomes.extend(unchanged);
            return;
        }
        assign_rows_without_id(&mut members, &paid);
        // The charge that pays the order comes first: a recorded one, else the oldest.
        members.sort_by_key(|one| {
            let is_recorded = one.recorded.is_some();
            (
                !one.charge.holds_money(),
                !is_recorded,
                one.charge.made_at(),
            )
        });
        let mut disagreements: Vec<Option<Disagreement>> = members
            .iter()
            .map(|one| self.disagreement(purchase, one, &members))
            .collect();
        merge_replaced_charge(&members, &mut disagreements);
        for (one, disagreement) in members.iter().zip(&mut disagreements) {
            if disagreement.is_none() {
                *disagreement = holds::disagreement(one, &members, rows, self.now);
            }
        }

        let may_pay = |one: &Member<'_>| -> Vec<PaymentId> {
            let is_open = one.charge.holds_money() || one.charge.is_under_way();
            let unfinished = rows.iter().filter(|hit| {
                is_open && one.recorded.is_none() && hit.row.state == RowState::Unfinished
            });
            unfinished.map(|hit| hit.row.payment.clone()).collect()
        };
        let is_watched = disagreements.iter().any(Option::is_some)
            || members
                .iter()
                .any(|one| self.needs_watching(one) || !may_pay(one).is_empty());
        for (one, disagreement) in members.iter().zip(disagreements) {
            let row = (purchase.database(), &one.recorded.unwrap_or(one.best).row);
            let outcome = if is_watched {
                Outcome::Kept {
                    purchase: Some(purchase.clone()),
                    finding: disagreement.map(|what| self.finding(one.charge, Some(row), what)),
                    may_pay: may_pay(one),
                    is_placed_hold: holds::is_placed(one, rows),
                }
            } else {
                Outcome::Agrees
            };
            judgement.outcomes.insert(one.index, outcome);
        }
    }

    fn needs_watching(&self, one: &Member<'_>) -> bool {
        let charge = one.charge;
        if charge.presence == Presence::UnknownId {
            return false;
        }
        // A row without an id may have been paid by a second charge that has not been listed yet.
        let is_assumed = one.recorded.is_some_and(|hit| hit.tie != Tie::Stored);
        // Some providers without a list call an abandoned checkout pending for ever.
        let is_given_up = self.capabilities.list.is_none()
            && one.recorded.is_none()
            && charge.made_at() < self.since;
        (charge.is_under_way() && !is_given_up)
            || matches!(charge.charge.class, Class::Refunding | Class::Disputed)
            || (charge.holds_money() && charge.is_young(self.now) && one.recorded.is_none())
            || (is_assumed && self.listed_since.is_none())
    }

    fn disagreement(
        &self,
        purchase: &Purchase,
        one: &Member<'_>,
        members: &[Member<'_>],
    ) -> Option<Disagreement> {
        let charge = one.charge;
        if one.recorded.is_none() && (!charge.holds_money() || charge.is_young(self.now)) {
            return None;
        }
        let first = members.first().filter(|first| first.index != one.index);
        if let Some(first) = first
            && matches!(purchase, Purchase::Order(..))
            && is_double(first, one)
        {
            let detail = format!("the order is already paid by {}", first.charge.id());
            return Some((FindingKind::ChargedTwice, Some(charge.taken()), detail));
        }
        let Some(recorded) = one.recorded else {
            let row = &one.best.row;
            let detail = if row.was_paid() {
                format!("payment {} is paid, but not by this charge", row.payment)
            } else {
                format!("payment {} is not paid in our database", row.payment)
            };
            return Some((FindingKind::NotRecorded, Some(charge.taken()), detail));
        };
        if charge.presence == Presence::UnknownId && !(self.is_ours)(&recorded.row.method) {
            return None;
        }
        // A row without an id may have been paid by a charge from another period, which matched and
        // is no longer tracked.
        let is_only_candidate = recorded.tie == Tie::Stored
            || charge.holds_money()
            || charge.finding.is_some()
            || ((charge.source == Source::List || self.capabilities.is_abridged())
                && self
                    .listed_since
                    .is_some_and(|since| since <= recorded.row.created_at));
        mismatch(charge, recorded).filter(|_| is_only_candidate)
    }

    fn finding(
        &self,
        charge: &Tracked,
        row: Option<(usize, &PaymentRow)>,
        (kind, money, detail): Disagreement,
    ) -> Finding {
        Finding {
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
                (Presence::UnknownId, Some((_, row))) => row.created_at,
                _ => charge.made_at(),
            },
            detail,
        }
    }
}

/// Returns the ids on paid rows whose charges must still be fetched to decide whether another
/// charge is a duplicate.
fn unread_charges(
    members: &[Member<'_>],
    paid: &[&RowMatch],
    at_hand: &BTreeSet<&ProviderRef>,
) -> Vec<ChargeId> {
    if !members.iter().any(|one| one.charge.holds_money()) {
        return Vec::new();
    }
    let unread = |hit: &&RowMatch| {
        let id = hit.row.provider_ref.clone()?;
        let is_read = at_hand.contains(&id);
        let account = hit.row.account.clone();
        (!is_read).then_some(ChargeId { id, account })
    };
    paid.iter().filter_map(unread).collect()
}

/// Gives each paid row that stores no id the charge of its purchase that fits it best.
fn assign_rows_without_id<'m>(members: &mut [Member<'m>], paid: &[&'m RowMatch]) {
    for hit in paid.iter().filter(|hit| hit.row.provider_ref.is_none()) {
        let best = members
            .iter_mut()
            .filter(|one| one.recorded.is_none() && one.charge.charge.class.moved_money())
            .min_by_key(|one| {
                let names_row =
                    one.best.tie >= Tie::Payment && one.best.row.payment == hit.row.payment;
                let fits = mismatch(one.charge, hit).is_none();
                (
                    !fits,
                    !one.charge.holds_money(),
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
fn is_double(first: &Member<'_>, second: &Member<'_>) -> bool {
    let amounts = [first.charge.taken().minor, second.charge.taken().minor];
    let smaller = amounts[0].min(amounts[1]);
    let larger = amounts[0].max(amounts[1]);
    let is_verification = smaller <= VERIFICATION && smaller.saturating_mul(10) <= larger;
    let price = first.recorded.unwrap_or(first.best).row.money.as_ref();
    // Two paid rows with different amounts look like a deposit and its balance. Rule I1 reports them.
    let is_split = second.recorded.is_some() && smaller != larger;
    first.charge.holds_money()
        && second.charge.holds_money()
        && price.is_none_or(|price| larger >= price.minor)
        && !is_verification
        && !is_split
}

/// Merges two findings into one if a paid row's stored charge took no money and one unrecorded
/// charge has the row's amount.
fn merge_replaced_charge(members: &[Member<'_>], disagreements: &mut [Option<Disagreement>]) {
    let ([paying, stored], [of_paying, of_stored]) = (members, disagreements) else {
        return;
    };
    let is_unrecorded = matches!(of_paying, Some((FindingKind::NotRecorded, ..)));
    let Some(recorded) = stored.recorded.filter(|_| is_unrecorded) else {
        return;
    };
    let is_empty = !stored.charge.holds_money() && !stored.charge.is_under_way();
    if is_empty && of_stored.is_some() && mismatch(paying.charge, recorded).is_none() {
        let detail = format!(
            "this charge paid the order, but payment {} stores {}, which charged nothing",
            recorded.row.payment,
            stored.charge.id()
        );
        let money = Some(paying.charge.taken());
        *of_paying = Some((FindingKind::OtherCharge, money, detail));
        *of_stored = None;
    }
}

/// Compares a charge with the paid or refunded row that records it.
fn mismatch(charge: &Tracked, recorded: &RowMatch) -> Option<Disagreement> {
    let row = &recorded.row;
    let taken = charge.taken();
    let says = |kind, money, what: String| {
        let state = if row.state == RowState::Paid {
            "paid"
        } else {
            "refunded"
        };
        let detail = format!("payment {} is {state}, but {what}", row.payment);
        Some((kind, money, detail))
    };
    if charge.presence == Presence::UnknownId {
        let what = format!("the provider does not know {}", charge.id());
        return says(FindingKind::UnknownId, row.money.clone(), what);
    }
    let class = charge.charge.class;
    let refunded = Money::new(charge.refunded(), taken.currency.code());
    if row.state == RowState::Refunded {
        if !matches!(class, Class::Succeeded | Class::Refunding) {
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
        Class::Failed | Class::Open if is_recorded(taken.minor) => None,
        Class::Failed | Class::Open => {
            let what = format!("its charge did not succeed ({})", charge.charge.raw);
            says(FindingKind::NotCharged, Some(taken), what)
        }
        Class::Disputed => {
            let what = "the customer has disputed its charge".to_owned();
            says(FindingKind::Disputed, Some(taken), what)
        }
        Class::ChargedBack => {
            let what = "its charge was charged back to the customer".to_owned();
            says(FindingKind::ChargedBack, Some(taken), what)
        }
        // Many applications call these paid. They are read again until they are final.
        Class::Pending | Class::Authorised | Class::Unrecognised => None,
        Class::Succeeded | Class::Refunding | Class::Reversed => {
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
