//! Decides whether several charges that hold money are one payment in parts, separate purchases or a double charge.
//!
//! Equal amounts prove nothing: renewals, a deposit and its balance, and a bill split over two cards look the same.

use std::collections::BTreeSet;

use super::limits::{MAX_GAP_BETWEEN_ATTEMPTS, MIN_SUBSCRIPTION_PERIOD};
use super::total::{self, Cover};
use super::{Charged, Entry, PaymentsPerOrder, Purchase};
use crate::ids::RecordId;
use crate::money::Money;
use crate::record::{OrderState, PaymentRowState};
use crate::time::{Seconds, age};

pub(super) const WHAT_EACH_WAS_FOR: &str = "what each charge was for. This order id stands for several payments, and our \
     database does not have all the charges";

const EXCEEDS_TOTAL: Charged =
    Charged::Unclear("which payment is too much. Together they exceed the order's total");

const REPEATS_BELOW_TOTAL: Charged = Charged::Unclear(
    "how the rest of the order was paid. The charges repeat, but do not reach its total",
);

/// How the kept charges of one group relate.
pub(super) struct Relation {
    pub charged: Charged,
    /// The positions of the charges to keep, if the others are too much.
    pub paying: Vec<usize>,
    pub misses_total: bool,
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
pub(super) fn relate_to_order(purchase: &Purchase, entries: &[Entry], kept: &[&Entry]) -> Relation {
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

pub(super) fn has_own_row_each(kept: &[&Entry]) -> bool {
    let rows: BTreeSet<usize> = kept.iter().filter_map(|entry| entry.row).collect();
    rows.len() == kept.len()
}

/// Relates the kept charges of one group. The first is the one to keep.
pub(super) fn relate_charges(purchase: &Purchase, kept: &[&Entry]) -> Charged {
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

pub(super) fn have_different_amounts(kept: &[&Entry]) -> bool {
    let amount = |entry: &&Entry| {
        let money = entry.charge.requested()?;
        Some((money.minor, money.currency))
    };
    let amounts: Option<BTreeSet<_>> = kept.iter().map(amount).collect();
    amounts.is_some_and(|all| all.len() == kept.len())
}

pub(super) fn time_span(kept: &[&Entry]) -> Seconds {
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
