//! Counts how often a purchase was charged, and picks the charge to keep.
//!
//! Several charges alone prove nothing: renewals, a deposit and a balance, or two cards at the till look alike.

use std::collections::{BTreeMap, BTreeSet};

use super::keep::preference_to_keep;
use super::limits::{MAX_GAP_BETWEEN_ATTEMPTS, MIN_SUBSCRIPTION_PERIOD, is_card_verification};
use super::total::{self, Cover, EXCEEDS_TOTAL, REPEATS_BELOW_TOTAL};
use super::{Entry, PaymentsPerOrder, Purchase, Role, Row, RowReading};
use crate::ids::RecordId;
use crate::money::Money;
use crate::record::{OrderState, PaymentRowState};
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

pub(super) struct Count {
    pub charged: Charged,
    /// The role of each charge that holds money, by its index.
    pub roles: BTreeMap<usize, Role>,
    /// The charges that are parts of one payment, each group by itself.
    pub parts: Vec<Vec<usize>>,
    /// The charges of which it is not clear whether they pay one purchase.
    pub unclear: Vec<usize>,
    /// Whether the charges to keep would not leave the order with its total.
    pub misses_total: bool,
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
        roles: BTreeMap::new(),
        parts: Vec::new(),
        unclear: Vec::new(),
        misses_total: false,
    };
    let groups = group_kept_charges(purchase, entries);
    for (group, members) in &groups {
        let mut kept = count.without_verifications(members);
        kept.sort_by_cached_key(|entry| preference_to_keep(purchase, entry));
        let relation = if *group == Group::Order {
            relate_to_order(purchase, entries, &kept)
        } else {
            Relation::from(relate_charges(purchase, &kept))
        };
        count.add_group(purchase, &kept, relation);
    }
    if groups.len() > 1 {
        let charged = relate_groups(purchase, &groups);
        if matches!(charged, Charged::Unclear(_)) && !count.charged.is_twice() {
            count.unclear = groups.values().flatten().map(|entry| entry.index).collect();
        }
        count.raise_to(charged);
    }
    if count.charged == Charged::Once && may_be_paid_by_unread_row(purchase, entries) {
        count.unclear = groups.values().flatten().map(|entry| entry.index).collect();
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
    let is_unbooked = |entry: &Entry| {
        entry.is_counted() && entry.charge.holds_money() && entry.booked_by.is_none()
    };
    let is_unread = |(index, row): (usize, &Row)| {
        row.state == PaymentRowState::Paid
            && row.reading == RowReading::Unread
            && row.books.buyer.is_none()
            && row.amount_after_refunds().is_none_or(|rest| rest.minor > 0)
            && entries.iter().all(|entry| entry.row != Some(index))
    };
    purchase.terms.payments_per_order == PaymentsPerOrder::Once
        && entries.iter().any(is_unbooked)
        && purchase.rows.iter().enumerate().any(is_unread)
}

fn group_kept_charges<'a>(
    purchase: &'a Purchase,
    entries: &'a [Entry],
) -> BTreeMap<Group<'a>, Vec<&'a Entry>> {
    let buyers: BTreeSet<u32> = (purchase.rows.iter())
        .filter_map(|row| row.books.buyer)
        .collect();
    let is_paid_several_times = purchase.terms.payments_per_order == PaymentsPerOrder::Several;
    let mut groups: BTreeMap<Group<'_>, Vec<&Entry>> = BTreeMap::new();
    for entry in entries {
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
        groups.entry(group).or_default().push(entry);
    }
    groups
}

/// Relates charges that were made for different operations or customers under one order id.
fn relate_groups(purchase: &Purchase, groups: &BTreeMap<Group<'_>, Vec<&Entry>>) -> Charged {
    if groups.contains_key(&Group::Unknown) {
        return Charged::Unclear(WHAT_EACH_WAS_FOR);
    }
    if purchase.terms.payments_per_order == PaymentsPerOrder::Several {
        return Charged::Separately("This order may be paid several times");
    }
    // A guest who pays again may have become a second customer.
    let mut firsts: Vec<&Entry> = groups
        .values()
        .filter_map(|all| all.first().copied())
        .collect();
    firsts.sort_by_key(|entry| (entry.charge.money.amount, entry.charge.made_at()));
    let is_repeated = |pair: &[&Entry]| {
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

    fn without_verifications<'a>(&mut self, members: &[&'a Entry]) -> Vec<&'a Entry> {
        let amounts = members.iter().filter_map(|entry| entry.charge.captured());
        let largest = amounts.max_by_key(|money| money.minor);
        let mut kept = Vec::new();
        for &entry in members {
            match (entry.charge.captured(), &largest) {
                (Some(small), Some(price)) if is_card_verification(&small, price) => {
                    self.roles.insert(entry.index, Role::Verification);
                }
                _ => kept.push(entry),
            }
        }
        kept
    }

    fn add_group(&mut self, purchase: &Purchase, kept: &[&Entry], mut relation: Relation) {
        if relation.charged.is_twice() && may_include_another_s_charge(purchase, kept) {
            relation.charged = Charged::Unclear(
                "whose each charge is. Several payments in our database have the same id",
            );
        }
        if relation.charged.is_twice() && purchase.is_unknown_to_database() {
            relation.charged = Charged::Unclear(
                "whose each charge is. Our database does not have the order that they name",
            );
        }
        let indexes = kept.iter().map(|entry| entry.index);
        for (position, index) in indexes.clone().enumerate() {
            let is_extra = relation.charged.is_twice() && !relation.paying.contains(&position);
            let role = if is_extra { Role::Extra } else { Role::Pays };
            self.roles.insert(index, role);
        }
        match relation.charged {
            // Each such part is compared with its own row.
            Charged::InParts(_) if purchase.total.is_some() && has_own_row_each(kept) => {}
            Charged::InParts(_) => self.parts.push(indexes.collect()),
            Charged::Unclear(_) => self.unclear.extend(indexes),
            Charged::Never
            | Charged::Once
            | Charged::Separately(_)
            | Charged::ProbablyTwice
            | Charged::Twice => {}
        }
        self.misses_total |= relation.misses_total;
        self.raise_to(relation.charged);
    }
}

/// How the kept charges of one group relate.
struct Relation {
    charged: Charged,
    /// The positions of the charges to keep, if the others are too much.
    paying: Vec<usize>,
    misses_total: bool,
}

impl From<Charged> for Relation {
    fn from(charged: Charged) -> Self {
        Self {
            charged,
            paying: vec![0],
            misses_total: false,
        }
    }
}

/// Relates the kept charges of an order to its total, and to what was paid by other methods.
fn relate_to_order(purchase: &Purchase, entries: &[Entry], kept: &[&Entry]) -> Relation {
    let charges: Vec<_> = kept.iter().map(|entry| &entry.charge).collect();
    let by_rows = relate_charges(purchase, kept);
    if charges
        .iter()
        .all(|charge| charge.is_being_refunded_in_full())
    {
        return by_rows.into();
    }
    let elsewhere = total::paid_elsewhere(purchase, entries);
    let cover = purchase
        .total
        .as_ref()
        .and_then(|total| total::cover(total, &elsewhere, &charges));
    let (Some(total), Some(cover)) = (&purchase.total, cover) else {
        // A gift card normally pays a part of the price. An equal amount suggests that the order was paid twice.
        if by_rows == Charged::Once
            && charges
                .iter()
                .any(|charge| elsewhere.contains(&charge.kept()))
        {
            return Charged::Unclear(
                "the order's total. The same amount was also paid in another way",
            )
            .into();
        }
        return by_rows.into();
    };
    match cover {
        Cover::Within { .. } if kept.len() == 1 => by_rows.into(),
        // A served order that lacks money was paid with something that no row shows, so its total decides nothing.
        Cover::Within { is_whole: false }
            if by_rows.is_twice()
                && (purchase.order_state == OrderState::Served || !has_own_row_each(kept)) =>
        {
            REPEATS_BELOW_TOTAL.into()
        }
        Cover::Within { .. } => Charged::InParts(total.clone()).into(),
        Cover::By(_)
            if has_own_paid_operation_each(purchase, kept) && have_different_amounts(kept) =>
        {
            EXCEEDS_TOTAL.into()
        }
        Cover::By(paying) => Relation {
            paying,
            ..Charged::Twice.into()
        },
        Cover::Exceeded if by_rows.is_twice() || (kept.len() == 1 && elsewhere.is_empty()) => {
            Relation {
                misses_total: true,
                ..by_rows.into()
            }
        }
        Cover::Exceeded => EXCEEDS_TOTAL.into(),
    }
}

fn has_own_row_each(kept: &[&Entry]) -> bool {
    let rows: BTreeSet<usize> = kept.iter().filter_map(|entry| entry.row).collect();
    rows.len() == kept.len()
}

/// Whether a charge that no row stores may have come here through a payment id that another customer has too.
fn may_include_another_s_charge(purchase: &Purchase, kept: &[&Entry]) -> bool {
    purchase.rows.iter().any(|row| row.books.is_id_shared)
        && kept.iter().any(|entry| !entry.is_stored())
}

/// Relates the kept charges of one group. The first is the one to keep.
fn relate_charges(purchase: &Purchase, kept: &[&Entry]) -> Charged {
    let [first, _, ..] = kept else {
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
        let falls_short = |entry: &&Entry| {
            let amount = entry.charge.captured();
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
        .map(|entry| operation_of(purchase, entry))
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
fn has_own_paid_operation_each(purchase: &Purchase, kept: &[&Entry]) -> bool {
    let operation = |entry: &&Entry| {
        let row = purchase.rows.get(entry.booked_by?)?;
        let is_paid = row.state == PaymentRowState::Paid
            && row
                .money
                .as_ref()
                .map(|price| entry.charge.due_for_price(price))
                == entry.charge.requested();
        if is_paid {
            row.operation.as_ref()
        } else {
            None
        }
    };
    let operations: Option<BTreeSet<&RecordId>> = kept.iter().map(operation).collect();
    operations.is_some_and(|all| all.len() == kept.len())
}

fn have_different_amounts(kept: &[&Entry]) -> bool {
    let amount = |entry: &&Entry| {
        let money = entry.charge.requested()?;
        Some((money.minor, money.currency))
    };
    let amounts: Option<BTreeSet<_>> = kept.iter().map(amount).collect();
    amounts.is_some_and(|all| all.len() == kept.len())
}

fn time_span(kept: &[&Entry]) -> Seconds {
    let times = || kept.iter().filter_map(|entry| entry.charge.made_at());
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
fn fits_into(kept: &[&Entry], price: &Money) -> bool {
    let nothing = Money::new(0, price.currency.code());
    let sum = kept.iter().try_fold(nothing, |sum, entry| {
        let part = entry.charge.kept().filter(|part| part.minor > 0)?;
        sum.checked_add(&part).ok()
    });
    sum.is_some_and(|sum| sum.minor <= price.minor)
}
