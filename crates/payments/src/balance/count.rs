//! Counts how often a purchase was charged, and picks the charge to keep.
//!
//! Several charges alone prove nothing: renewals, a deposit and a balance, or two cards at the till look alike.

use std::collections::{BTreeMap, BTreeSet};

use super::limits::{MAX_GAP_BETWEEN_ATTEMPTS, MIN_SUBSCRIPTION_PERIOD, is_card_verification};
use super::{
    Doubt, DoubtKind, Entry, Ledger, Owner, PaymentRowState, PaymentsPerOrder, Purchase, Role, Row,
    RowReading,
};
use crate::evidence::ChargeStatusClass;
use crate::ids::RecordId;
use crate::money::Money;
use crate::time::{Seconds, age};

/// How often the customer has paid for a purchase. Refunded charges and card verifications do not count.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Charged {
    #[default]
    Never,
    Once,
    /// Several charges together do not exceed this price.
    InParts(Money),
    /// Each charge is for a purchase of its own, for the reason given.
    Separately(&'static str),
    /// The charges may be one purchase or several. The text says what to check.
    Unclear(&'static str),
    /// Two charges have one amount, order and day, but nothing says that the order is paid only once.
    ProbablyTwice,
    Twice,
}

impl Charged {
    pub fn is_twice(&self) -> bool {
        matches!(self, Self::Twice | Self::ProbablyTwice)
    }

    fn urgency(&self) -> u8 {
        match self {
            Self::Never => 0,
            Self::Once => 1,
            Self::InParts(_) => 2,
            Self::Separately(_) => 3,
            Self::Unclear(_) => 4,
            Self::ProbablyTwice => 5,
            Self::Twice => 6,
        }
    }
}

/// The reason why no charge of a double charge is named for a refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RefundObstacle {
    Payout,
    Dispute,
    RefundPending,
    RefundBooked,
    Currencies,
    /// The charge to keep does not hold what is due, so refunding the other would leave another amount.
    OtherAmount,
    /// An amount, or our payment rows, could not be read.
    NotRead,
    Doubt,
}

impl RefundObstacle {
    pub fn description(self) -> &'static str {
        match self {
            Self::Payout => "these are payouts, and a payout cannot be refunded",
            Self::Dispute => "a charge is disputed, and a refund on top would pay twice",
            Self::RefundPending => "a refund is already on its way",
            Self::RefundBooked => {
                "our database already shows a refund, which may have been paid in another way"
            }
            Self::Currencies => "the charges are in different currencies",
            Self::OtherAmount => "no charge holds exactly the amount that is due",
            Self::NotRead => "an amount or the payment that records a charge is not known",
            Self::Doubt => "the evidence is not certain",
        }
    }
}

type Indexed<'a> = (usize, &'a Entry);

pub(super) struct Count {
    pub charged: Charged,
    pub roles: Vec<(usize, Role)>,
    /// The charges that are parts of one payment, each group by itself.
    pub parts: Vec<Vec<usize>>,
    /// The charges of which it is not clear whether they pay one purchase.
    pub unclear: Vec<usize>,
}

/// The rows that may be paid only once between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Group<'a> {
    Order,
    Operation(&'a RecordId),
    Row(usize),
    Buyer(Option<u32>),
    /// The order has several groups, and the charge names none of them.
    Unknown,
}

pub(super) fn count_charges(purchase: &Purchase, entries: &[Entry]) -> Count {
    let mut count = Count {
        charged: Charged::Never,
        roles: Vec::new(),
        parts: Vec::new(),
        unclear: Vec::new(),
    };
    let groups = group_kept_charges(purchase, entries);
    for members in groups.values() {
        count.add_group(purchase, members);
    }
    if groups.len() > 1 {
        let charged = relate_groups(purchase, &groups);
        if matches!(charged, Charged::Unclear(_)) && !count.charged.is_twice() {
            count.unclear = groups.values().flatten().map(|(at, _)| *at).collect();
        }
        count.raise_to(charged);
    }
    if count.charged == Charged::Once && may_be_paid_by_unread_row(purchase, entries) {
        count.unclear = groups.values().flatten().map(|(at, _)| *at).collect();
        count.raise_to(Charged::Unclear(
            "whether the order's paid payment still holds its money, because its charge was not read",
        ));
    }
    if (purchase.rows.iter()).any(|row| row.reading == RowReading::Shared) {
        count.raise_to(Charged::Once);
    }
    count
}

/// Whether money is kept that no row records, while a paid row has a charge that was not read.
fn may_be_paid_by_unread_row(purchase: &Purchase, entries: &[Entry]) -> bool {
    let is_unbooked =
        |one: &Entry| one.is_counted() && one.charge.holds_money() && one.booked_by.is_none();
    let is_unread = |(index, row): (usize, &Row)| {
        row.state == PaymentRowState::Paid
            && row.reading == RowReading::Unread
            && row.books.buyer.is_none()
            && row.amount_after_refunds().is_none_or(|rest| rest.minor > 0)
            && entries.iter().all(|one| one.row != Some(index))
    };
    purchase.terms.payments_per_order == PaymentsPerOrder::Once
        && entries.iter().any(is_unbooked)
        && purchase.rows.iter().enumerate().any(is_unread)
}

fn group_kept_charges<'a>(
    purchase: &'a Purchase,
    entries: &'a [Entry],
) -> BTreeMap<Group<'a>, Vec<Indexed<'a>>> {
    let buyers: BTreeSet<u32> = (purchase.rows.iter())
        .filter_map(|row| row.books.buyer)
        .collect();
    let is_paid_several_times = purchase.terms.payments_per_order == PaymentsPerOrder::Several;
    let mut groups: BTreeMap<Group<'_>, Vec<Indexed<'_>>> = BTreeMap::new();
    for (index, entry) in entries.iter().enumerate() {
        if !entry.is_counted() || !entry.charge.holds_money() {
            continue;
        }
        let row = entry.row.and_then(|at| Some((at, purchase.rows.get(at)?)));
        let group = match row {
            _ if !is_paid_several_times && buyers.len() < 2 => Group::Order,
            None => Group::Unknown,
            Some((at, row)) if is_paid_several_times => {
                (row.operation.as_ref()).map_or(Group::Row(at), Group::Operation)
            }
            Some((_, row)) => Group::Buyer(row.books.buyer),
        };
        groups.entry(group).or_default().push((index, entry));
    }
    groups
}

/// Relates charges that were made for different operations or customers under one order id.
fn relate_groups(purchase: &Purchase, groups: &BTreeMap<Group<'_>, Vec<Indexed<'_>>>) -> Charged {
    if groups.contains_key(&Group::Unknown) {
        return Charged::Unclear(WHAT_EACH_WAS_FOR);
    }
    if purchase.terms.payments_per_order == PaymentsPerOrder::Several {
        return Charged::Separately("This order may be paid several times");
    }
    // A guest who pays again may have become a second customer.
    let mut firsts: Vec<Indexed<'_>> = groups
        .values()
        .filter_map(|all| all.first().copied())
        .collect();
    firsts.sort_by_key(|(_, one)| (one.charge.money.amount, one.charge.made_at()));
    let is_repeated = |pair: &[Indexed<'_>]| {
        !have_different_amounts(pair) && time_span(pair) < MAX_GAP_BETWEEN_ATTEMPTS
    };
    if firsts.windows(2).any(is_repeated) {
        Charged::Unclear(
            "whether one person made both. They share an order id, an amount and a day, but our \
             database has them under different customers",
        )
    } else {
        Charged::Separately("Different customers have an order with this id")
    }
}

const WHAT_EACH_WAS_FOR: &str = "what each charge was for. This order id stands for several payments, and our \
     database does not have all the charges";

impl Count {
    fn raise_to(&mut self, charged: Charged) {
        if charged.urgency() > self.charged.urgency() {
            self.charged = charged;
        }
    }

    fn add_group(&mut self, purchase: &Purchase, members: &[Indexed<'_>]) {
        let amounts = members.iter().filter_map(|(_, one)| one.charge.captured());
        let largest = amounts.max_by_key(|money| money.minor);
        let (tests, mut paying): (Vec<Indexed<'_>>, Vec<Indexed<'_>>) =
            members.iter().partition(|(_, one)| {
                let pair = one.charge.captured().zip(largest.as_ref());
                pair.is_some_and(|(small, price)| is_card_verification(&small, price))
            });
        let tests = tests.iter().map(|(index, _)| (*index, Role::Verification));
        self.roles.extend(tests);
        paying.sort_by_cached_key(|(_, entry)| preference_to_keep(purchase, entry));
        let charged = relate_charges(purchase, &paying);
        let indexes = paying.iter().map(|(index, _)| *index);
        self.roles
            .extend(indexes.clone().enumerate().map(|(rank, index)| {
                let is_extra = charged.is_twice() && rank > 0;
                (index, if is_extra { Role::Extra } else { Role::Pays })
            }));
        match charged {
            Charged::InParts(_) => self.parts.push(indexes.collect()),
            Charged::Unclear(_) => self.unclear.extend(indexes),
            Charged::Never
            | Charged::Once
            | Charged::Separately(_)
            | Charged::ProbablyTwice
            | Charged::Twice => {}
        }
        self.raise_to(charged);
    }

    /// Returns the reason why the extra charges cannot simply be refunded.
    pub(super) fn refund_obstacle(
        &self,
        ledger: &Ledger<'_>,
        doubts: &[Doubt],
    ) -> Option<RefundObstacle> {
        if !self.charged.is_twice() {
            return None;
        }
        let entries = || ledger.counted().map(|(_, entry)| entry);
        let has = |class| entries().any(|one| one.charge.status() == class);
        let holding = || entries().filter(|one| matches!(one.role, Role::Pays | Role::Extra));
        let currencies: BTreeSet<_> = holding()
            .filter_map(|one| Some(one.charge.kept()?.currency))
            .collect();
        let lacks_due_amount = |keep: &Entry| {
            let due = ledger.row(keep.row).map(Row::amount_after_refunds);
            let kept = keep.charge.kept();
            match due.flatten() {
                Some(due) => kept != Some(keep.charge.due_for_price(&due)),
                None => kept != keep.charge.captured(),
            }
        };
        let is_contested = |one: &Entry| matches!(one.owner, Owner::Contested { .. });
        let is_doubtful = |doubt: &Doubt| {
            matches!(
                doubt.kind,
                DoubtKind::Foreign | DoubtKind::Contradiction | DoubtKind::UnsafeToRefund
            )
        };
        let obstacles = [
            (
                RefundObstacle::Payout,
                holding().any(|one| one.charge.details.is_payout),
            ),
            (
                RefundObstacle::RefundPending,
                has(ChargeStatusClass::Refunding),
            ),
            (
                RefundObstacle::Dispute,
                has(ChargeStatusClass::Disputed) || has(ChargeStatusClass::ChargedBack),
            ),
            (
                RefundObstacle::Doubt,
                doubts.iter().any(is_doubtful) || holding().any(is_contested),
            ),
            (RefundObstacle::RefundBooked, ledger.has_unsent_refund()),
            (
                RefundObstacle::NotRead,
                !ledger.purchase.terms.has_payment_rows
                    || holding().any(|one| one.charge.kept().is_none()),
            ),
            (RefundObstacle::Currencies, currencies.len() > 1),
            (
                RefundObstacle::OtherAmount,
                holding().any(|one| one.role == Role::Pays && lacks_due_amount(one)),
            ),
        ];
        let mut obstacles = obstacles.into_iter();
        obstacles.find_map(|(obstacle, applies)| applies.then_some(obstacle))
    }
}

/// Orders charges by which to keep: that of the oldest paid row, else a row's own with the row's amount, else the
/// oldest. A charge that is still whole comes before one whose refund has begun.
fn preference_to_keep(purchase: &Purchase, entry: &Entry) -> impl Ord + use<> {
    let charge = &entry.charge;
    let row = entry.row.and_then(|index| purchase.rows.get(index));
    let paid = row.filter(|row| entry.booked_by.is_some() && row.state == PaymentRowState::Paid);
    let has_amount = |row: &Row| row.money.is_some() && row.amount_after_refunds() == charge.kept();
    let has_price = match row {
        Some(row) => has_amount(row),
        None => purchase.rows.iter().take(20).any(has_amount),
    };
    (
        charge.is_being_refunded_in_full(),
        paid.is_none(),
        !has_price,
        paid.map(|row| (row.created_at.is_none(), row.created_at)),
        (row.is_none(), !entry.is_stored()),
        (charge.made_at().is_none(), charge.made_at()),
        charge.provider_ref.clone(),
    )
}

/// Relates the kept charges of one group. The first is the one to keep.
fn relate_charges(purchase: &Purchase, kept: &[Indexed<'_>]) -> Charged {
    let [(_, first), _, ..] = kept else {
        return Charged::Once;
    };
    let is_each_paid = has_own_paid_operation_each(purchase, kept);
    if is_each_paid && have_different_amounts(kept) {
        return Charged::Unclear(
            "the order's total. The amounts differ, and our database shows each charge as paid \
             under its own key",
        );
    }
    if let Some(price) = price(purchase, first) {
        if fits_into(kept, &price) {
            return Charged::InParts(price);
        }
        let falls_short = |(_, one): &Indexed<'_>| {
            let amount = one.charge.captured();
            amount.is_some_and(|part| part.currency == price.currency && part.minor < price.minor)
        };
        if kept.iter().all(falls_short) {
            return Charged::Unclear(
                "the order's total. No charge covers the price, and together they exceed it",
            );
        }
    }
    let apart = time_span(kept);
    let operations: BTreeSet<_> = (kept.iter())
        .map(|(_, one)| operation_of(purchase, one))
        .collect();
    let repeats_operation = operations.len() < kept.len() && !operations.contains(&None);
    match purchase.terms.payments_per_order {
        PaymentsPerOrder::Several
            if operations.contains(&None) || apart >= MIN_SUBSCRIPTION_PERIOD =>
        {
            Charged::Unclear(WHAT_EACH_WAS_FOR)
        }
        PaymentsPerOrder::Once | PaymentsPerOrder::Several => Charged::Twice,
        _ if !is_each_paid && apart >= MIN_SUBSCRIPTION_PERIOD && !repeats_operation => {
            Charged::Unclear(
                "the order's invoices. The charges are days apart, and our database does not \
                 have both",
            )
        }
        // A charge that our database does not record as a separate payment was not intended.
        _ if !is_each_paid => Charged::Twice,
        PaymentsPerOrder::PerhapsInstalments => Charged::Unclear(
            "the order's total. The idempotency keys suggest instalments or billing periods",
        ),
        PaymentsPerOrder::Undeclared if apart >= MIN_SUBSCRIPTION_PERIOD => {
            Charged::Separately("The charges are days apart, like the periods of a subscription")
        }
        PaymentsPerOrder::Undeclared if apart >= MAX_GAP_BETWEEN_ATTEMPTS => {
            Charged::Unclear("the order's invoices. The charges are more than a day apart")
        }
        PaymentsPerOrder::Undeclared => Charged::ProbablyTwice,
    }
}

fn operation_of<'a>(purchase: &'a Purchase, entry: &Entry) -> Option<&'a RecordId> {
    purchase.rows.get(entry.row?)?.operation.as_ref()
}

/// Whether each charge is recorded, with its amount, by a paid row of another operation.
fn has_own_paid_operation_each(purchase: &Purchase, kept: &[Indexed<'_>]) -> bool {
    let operation = |(_, entry): &Indexed<'_>| {
        let row = purchase.rows.get(entry.booked_by?)?;
        let is_paid = row.state == PaymentRowState::Paid
            && row
                .money
                .as_ref()
                .map(|price| entry.charge.due_for_price(price))
                == entry.charge.requested();
        row.operation.as_ref().filter(|_| is_paid)
    };
    let operations: Option<BTreeSet<&RecordId>> = kept.iter().map(operation).collect();
    operations.is_some_and(|all| all.len() == kept.len())
}

fn have_different_amounts(kept: &[Indexed<'_>]) -> bool {
    let amount = |(_, one): &Indexed<'_>| {
        let money = one.charge.requested()?;
        Some((money.minor, money.currency))
    };
    let amounts: Option<BTreeSet<_>> = kept.iter().map(amount).collect();
    amounts.is_some_and(|all| all.len() == kept.len())
}

fn time_span(kept: &[Indexed<'_>]) -> Seconds {
    let times = || kept.iter().filter_map(|(_, one)| one.charge.made_at());
    let ends = times().min().zip(times().max());
    ends.map_or(Seconds(0), |(first, last)| age(first, last))
}

/// Returns the amount of the row that a charge was made for, or else that of the newest row.
fn price(purchase: &Purchase, entry: &Entry) -> Option<Money> {
    let own = entry.row.and_then(|index| purchase.rows.get(index));
    let priced = purchase.rows.iter().filter(|row| row.money.is_some());
    let row = own.filter(|row| row.money.is_some());
    let row = row.or_else(|| priced.max_by_key(|row| (row.was_paid(), row.created_at)))?;
    let price = row.money.as_ref().filter(|price| price.minor > 0)?;
    Some(entry.charge.due_for_price(price))
}

/// Whether the charges together keep no more than the price.
fn fits_into(kept: &[Indexed<'_>], price: &Money) -> bool {
    let nothing = Money::new(0, price.currency.code());
    let sum = kept.iter().try_fold(nothing, |sum, (_, one)| {
        let part = one.charge.kept().filter(|part| part.minor > 0)?;
        sum.checked_add(&part).ok()
    });
    sum.is_some_and(|sum| sum.minor <= price.minor)
}
