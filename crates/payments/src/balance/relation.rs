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

const ALSO_PAID_ELSEWHERE: Charged =
    Charged::Unclear("the order's total. The same amount was also paid in another way");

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
    let by_rows = relate_charges(purchase, kept);
    if kept
        .iter()
        .all(|entry| entry.charge.is_being_refunded_in_full())
    {
        return by_rows.into();
    }
    let elsewhere = total::paid_elsewhere(purchase, entries);
    if let Some(total) = &purchase.total
        && let Some(cover) = total::cover(total, &elsewhere, kept)
    {
        return match cover {
            Cover::Within { is_whole } => {
                within_total(purchase, kept, by_rows, total, is_whole).into()
            }
            Cover::By(paying) => paid_by_some(purchase, kept, paying),
            Cover::Exceeded => above_total(kept, by_rows, &elsewhere),
        };
    }
    // A gift card normally pays a part of the price. An equal amount suggests that the order was paid twice.
    if by_rows == Charged::Once
        && kept
            .iter()
            .any(|entry| elsewhere.contains(&entry.charge.kept()))
    {
        return ALSO_PAID_ELSEWHERE.into();
    }
    by_rows.into()
}

fn within_total(
    purchase: &Purchase,
    kept: &[&Entry],
    by_rows: Charged,
    total: &Money,
    is_whole: bool,
) -> Charged {
    if kept.len() == 1 {
        return by_rows;
    }
    // A served order that lacks money was paid with something that no row shows, so its total decides nothing.
    let is_served = purchase.order_state == OrderState::Served;
    if !is_whole && by_rows.is_twice() && (is_served || !has_own_row_each(kept)) {
        return REPEATS_BELOW_TOTAL;
    }
    Charged::InParts(total.clone())
}

fn paid_by_some(purchase: &Purchase, kept: &[&Entry], paying: Vec<usize>) -> Relation {
    // The shop has recorded each charge as another payment, so none of them is plainly a repeat.
    if has_own_paid_operation_each(purchase, kept) && have_different_amounts(kept) {
        return EXCEEDS_TOTAL.into();
    }
    Relation {
        paying,
        ..Charged::Twice.into()
    }
}

/// No refund of whole charges would leave the total, so neither result leads to one.
fn above_total(kept: &[&Entry], by_rows: Charged, elsewhere: &[Option<Money>]) -> Relation {
    let is_only_payment = kept.len() == 1 && elsewhere.is_empty();
    if by_rows.is_twice() || is_only_payment {
        return Relation {
            misses_total: true,
            ..by_rows.into()
        };
    }
    EXCEEDS_TOTAL.into()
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
    // A deposit and its balance look like this, and only the total would tell.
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
        // Whichever charge were kept, it would not pay the price alone.
        if kept.iter().all(|entry| falls_short(entry, &price)) {
            return Charged::Unclear(
                "the order's total. No charge covers the price, and together they exceed it",
            );
        }
    }
    let apart = time_span(kept);
    let is_days_apart = apart >= MIN_SUBSCRIPTION_PERIOD;
    let operations: BTreeSet<_> = kept
        .iter()
        .map(|entry| operation_of(purchase, entry))
        .collect();
    let lacks_operation = operations.contains(&None);
    let per_order = purchase.terms.payments_per_order;
    if per_order == PaymentsPerOrder::Once {
        return Charged::Twice;
    }
    if per_order == PaymentsPerOrder::Several {
        // One of the charges may be a renewal that got no row.
        if lacks_operation || is_days_apart {
            return Charged::Unclear(WHAT_EACH_WAS_FOR);
        }
        return Charged::Twice;
    }

    // ---- A bundle that does not say how often its order is paid ----

    if !is_each_paid {
        let repeats_operation = !lacks_operation && operations.len() < kept.len();
        if is_days_apart && !repeats_operation {
            return Charged::Unclear(
                "the order's invoices. The charges are days apart, and our database does not \
                 have both",
            );
        }
        // A charge that our database does not record as a separate payment was not intended.
        return Charged::Twice;
    }
    if per_order == PaymentsPerOrder::PerhapsInstalments {
        return Charged::Unclear(
            "the order's total. The idempotency keys suggest instalments or billing periods",
        );
    }
    if is_days_apart {
        return Charged::Separately(
            "The charges are days apart, like the periods of a subscription",
        );
    }
    if apart >= MAX_GAP_BETWEEN_ATTEMPTS {
        return Charged::Unclear("the order's invoices. The charges are more than a day apart");
    }
    Charged::ProbablyTwice
}

fn operation_of<'a>(purchase: &'a Purchase, entry: &Entry) -> Option<&'a RecordId> {
    purchase.row(entry.row)?.operation.as_ref()
}

/// Whether each charge is recorded, with its amount, by a paid row of another operation.
fn has_own_paid_operation_each(purchase: &Purchase, kept: &[&Entry]) -> bool {
    let operations: BTreeSet<&RecordId> = kept
        .iter()
        .filter_map(|entry| paid_operation_of(purchase, entry))
        .collect();
    operations.len() == kept.len()
}

fn paid_operation_of<'a>(purchase: &'a Purchase, entry: &Entry) -> Option<&'a RecordId> {
    let (row, charge) = (purchase.row(entry.booked_by)?, &entry.charge);
    let due = row.money.as_ref().map(|price| charge.due_for_price(price));
    if row.state != PaymentRowState::Paid || due != charge.requested() {
        return None;
    }
    row.operation.as_ref()
}

/// Whether all amounts are known, and no two are equal.
pub(super) fn have_different_amounts(kept: &[&Entry]) -> bool {
    let requested = kept.iter().filter_map(|entry| entry.charge.requested());
    let amounts: BTreeSet<_> = requested
        .map(|money| (money.minor, money.currency))
        .collect();
    amounts.len() == kept.len()
}

pub(super) fn time_span(kept: &[&Entry]) -> Seconds {
    let times = kept.iter().filter_map(|entry| entry.charge.made_at());
    let ends = times.clone().min().zip(times.max());
    ends.map_or(Seconds(0), |(first, last)| age(first, last))
}

/// Returns the amount of the row that a charge was made for, or else that of the newest row, a paid one first.
fn price(purchase: &Purchase, entry: &Entry) -> Option<Money> {
    let row = if let Some(own) = purchase.row(entry.row)
        && own.money.is_some()
    {
        own
    } else {
        let priced = purchase.rows.iter().filter(|row| row.money.is_some());
        priced.max_by_key(|row| (row.was_paid(), row.created_at))?
    };
    let price = row.money.as_ref().filter(|price| price.minor > 0)?;
    Some(entry.charge.due_for_price(price))
}

fn falls_short(entry: &Entry, price: &Money) -> bool {
    let captured = entry.charge.captured();
    captured.is_some_and(|part| part.currency == price.currency && part.minor < price.minor)
}

fn fits_into(kept: &[&Entry], price: &Money) -> bool {
    let parts = kept
        .iter()
        .map(|entry| entry.charge.kept().filter(|part| part.minor > 0));
    total::sum(price, parts).is_some_and(|sum| sum.minor <= price.minor)
}
