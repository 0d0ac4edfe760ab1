//! Counts how often a purchase was charged, and gives each charge that holds money its role.
//!
//! The charges are put into groups that may each be paid only once. Only a charge of the same group can be too much.

use std::collections::{BTreeMap, BTreeSet};

use super::keep::preference_to_keep;
use super::limits::{MAX_GAP_BETWEEN_ATTEMPTS, is_card_verification};
use super::relation::{
    Relation, WHAT_EACH_WAS_FOR, has_own_row_each, have_different_amounts, relate_charges,
    relate_to_order, time_span,
};
use super::repeat::may_be_renewal;
use super::{Entry, PaymentsPerOrder, Purchase, Role, Row, RowReading};
use crate::ids::RecordId;
use crate::money::Money;
use crate::record::PaymentRowState;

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

#[derive(Default)]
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
    let mut count = Count::default();
    let groups = group_kept_charges(purchase, entries);
    for (group, members) in &groups {
        let mut kept = count.without_verifications(members);
        // The best charge to keep comes first. `Relation::paying` holds positions in this order, not entry indexes.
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
    // A row of order B may store the charge of the same customer's order A. That charge counts for A, but the customer
    // did pay, so B is not reported as never charged.
    if purchase.has_row_with_shared_charge() {
        count.raise_to(Charged::Once);
    }
    count
}

/// Whether money that no row records may be a second payment, because the charge of a paid row was not read. A row with
/// a `buyer` does not count. It has one only where the order id is not proven to name a single order.
fn may_be_paid_by_unread_row(purchase: &Purchase, entries: &[Entry]) -> bool {
    if purchase.terms.payments_per_order != PaymentsPerOrder::Once {
        return false;
    }
    if !kept_charges(entries).any(|entry| entry.booked_by.is_none()) {
        return false;
    }
    purchase.rows.iter().enumerate().any(|(index, row)| {
        row.state == PaymentRowState::Paid
            && row.reading == RowReading::Unread
            && row.books.buyer.is_none()
            && row.amount_after_refunds().is_none_or(|rest| rest.minor > 0)
            && entries.iter().all(|entry| entry.row != Some(index))
    })
}

fn kept_charges(entries: &[Entry]) -> impl Iterator<Item = &Entry> {
    entries
        .iter()
        .filter(|entry| entry.is_counted() && entry.charge.holds_money())
}

fn group_kept_charges<'a>(
    purchase: &'a Purchase,
    entries: &'a [Entry],
) -> BTreeMap<Group<'a>, Vec<&'a Entry>> {
    let rows = &purchase.rows;
    let buyers: BTreeSet<u32> = rows.iter().filter_map(|row| row.books.buyer).collect();
    let mut groups: BTreeMap<Group<'_>, Vec<&Entry>> = BTreeMap::new();
    for entry in kept_charges(entries) {
        let group = group_of(purchase, entry, buyers.len());
        groups.entry(group).or_default().push(entry);
    }
    groups
}

fn group_of<'a>(purchase: &'a Purchase, entry: &Entry, buyers: usize) -> Group<'a> {
    let is_paid_several_times = purchase.terms.payments_per_order == PaymentsPerOrder::Several;
    if !is_paid_several_times && buyers < 2 {
        return Group::Order;
    }
    let (Some(index), Some(row)) = (entry.row, purchase.row(entry.row)) else {
        return Group::Unknown;
    };
    // Each operation of such an order is a purchase of its own.
    if is_paid_several_times {
        return row
            .operation
            .as_ref()
            .map_or(Group::Row(index), Group::Operation);
    }
    // Different customers who use one order id have made separate purchases.
    Group::Buyer(row.books.buyer)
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
        .filter_map(|members| members.first().copied())
        .collect();
    firsts.sort_by_key(|entry| (entry.charge.money.amount, entry.charge.made_at()));
    for pair in firsts.windows(2) {
        if !have_different_amounts(pair) && time_span(pair) < MAX_GAP_BETWEEN_ATTEMPTS {
            return Charged::Unclear(
                "whether one person made both. They share an order id, an amount and a day, but our \
                 database has them under different customers",
            );
        }
    }
    Charged::Separately("Different customers have an order with this id")
}

impl Count {
    fn raise_to(&mut self, charged: Charged) {
        if charged.urgency() > self.charged.urgency() {
            self.charged = charged;
        }
    }

    /// Sets aside the charges that only tested the card, which would otherwise look like a double charge.
    fn without_verifications<'a>(&mut self, members: &[&'a Entry]) -> Vec<&'a Entry> {
        let amounts = members.iter().filter_map(|entry| entry.charge.captured());
        let largest = amounts.max_by_key(|money| money.minor);
        let mut kept = Vec::new();
        for &entry in members {
            if let Some(price) = &largest
                && let Some(amount) = entry.charge.captured()
                && is_card_verification(&amount, price)
            {
                self.roles.insert(entry.index, Role::Verification);
            } else {
                kept.push(entry);
            }
        }
        kept
    }

    fn add_group(&mut self, purchase: &Purchase, kept: &[&Entry], mut relation: Relation) {
        // A double charge leads to a refund, so it is not claimed while a charge may be somebody else's.
        if relation.charged.is_twice() && may_include_foreign_charge(purchase, kept) {
            relation.charged = Charged::Unclear(
                "whose each charge is. Several payments in our database have the same id",
            );
        }
        if relation.charged.is_twice()
            && purchase.terms.payments_per_order == PaymentsPerOrder::Several
            && kept
                .iter()
                .any(|entry| names_other_operation(purchase, entry))
        {
            relation.charged = Charged::Unclear(
                "whose each charge is. One payment stores a charge that was made for another",
            );
        }
        if relation.charged.is_twice() && purchase.is_unknown_to_database() {
            relation.charged = Charged::Unclear(
                "whose each charge is. Our database does not have the order that they name",
            );
        }
        if relation.charged.is_twice()
            && let [first, others @ ..] = kept
            && others
                .iter()
                .all(|other| may_be_renewal(purchase, [first, other]))
        {
            relation.charged = Charged::Unclear(
                "their invoices. If they are renewals, set order_paid = \"several\" in the mapping",
            );
        }
        let indexes = kept.iter().map(|entry| entry.index);
        for (position, index) in indexes.clone().enumerate() {
            let is_extra = relation.charged.is_twice() && !relation.paying.contains(&position);
            let role = if is_extra { Role::Extra } else { Role::Pays };
            self.roles.insert(index, role);
        }
        match relation.charged {
            // Parts of the order's total that have a row each are compared with those rows one by one. Without a total,
            // the price is that of one row, so the parts are compared as a sum.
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

/// Whether a charge that no row stores may have come here through a payment id that another customer has too.
fn may_include_foreign_charge(purchase: &Purchase, kept: &[&Entry]) -> bool {
    purchase.rows.iter().any(|row| row.books.is_id_shared)
        && kept.iter().any(|entry| !entry.is_stored())
}

/// Whether a charge carries the id or key of another operation than that of the row which stores it.
fn names_other_operation(purchase: &Purchase, entry: &Entry) -> bool {
    let (Some(own), charge) = (purchase.row(entry.row), &entry.charge) else {
        return false;
    };
    let is_named = |row: &&Row| {
        (row.payment.is_some() && row.payment == charge.reference)
            || (row.provider_key.is_some() && row.provider_key == charge.provider_key)
    };
    let mut named = purchase.rows.iter().filter(is_named);
    named.any(|row| row.operation != own.operation)
}
