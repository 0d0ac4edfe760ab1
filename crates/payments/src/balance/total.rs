//! Compares what was paid for an order, by any method, with the order's total.

use super::{Balance, Entry, Purchase, RowReading};
use crate::evidence::ObservedCharge;
use crate::money::Money;
use crate::record::PaymentRowState;

/// What the total says about the kept charges of an order.
pub(super) enum Cover {
    /// Together with the other payments, they do not exceed the total.
    Within { is_whole: bool },
    /// The charges at these positions pay the order without the others.
    By(Vec<usize>),
    /// They exceed the total, and no refund of whole charges would leave exactly the total.
    Exceeded,
}

/// What an order would have received if one more payment were marked as paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TotalFit {
    NotKnown,
    Exact,
    Differs { paid: Money, total: Money },
}

/// Returns the amounts of the paid rows whose money is at no provider that was asked, such as a gift card's.
pub(super) fn paid_elsewhere(purchase: &Purchase, entries: &[Entry]) -> Vec<Option<Money>> {
    let mut amounts = Vec::new();
    for (index, row) in purchase.rows.iter().enumerate() {
        if row.state != PaymentRowState::Paid || row.reading != RowReading::Elsewhere {
            continue;
        }
        let amount = row.amount_after_refunds();
        let has_charge = entries.iter().any(|entry| entry.booked_by == Some(index));
        if !has_charge && amount.as_ref().is_none_or(|money| money.minor > 0) {
            amounts.push(amount);
        }
    }
    amounts
}

/// Adds amounts in the currency of `like`. Returns `None` if one is not known or in another currency.
pub(super) fn sum(like: &Money, amounts: impl IntoIterator<Item = Option<Money>>) -> Option<Money> {
    let mut sum = Money::new(0, like.currency.code());
    for amount in amounts {
        sum = sum.checked_add(&amount?).ok()?;
    }
    Some(sum)
}

/// Compares kept charges, the preferred one first, with the total. Returns `None` if the amounts cannot be compared.
pub(super) fn cover(total: &Money, elsewhere: &[Option<Money>], kept: &[&Entry]) -> Option<Cover> {
    let charges = kept.iter().map(|entry| &entry.charge);
    let total = kept.first()?.charge.due_for_price(total);
    let paid_elsewhere = sum(&total, elsewhere.iter().cloned())?;
    let mut rest = total.minor.checked_sub(paid_elsewhere.minor)?;
    if sum(&total, charges.clone().map(held))?.minor <= rest {
        let captured = sum(&total, charges.map(ObservedCharge::captured))?;
        return Some(Cover::Within {
            is_whole: captured.minor >= rest,
        });
    }
    let mut paying = Vec::new();
    for (position, charge) in charges.enumerate() {
        let amount = charge.captured()?.minor;
        if amount <= rest {
            rest = rest.saturating_sub(amount);
            paying.push(position);
        }
    }
    // The first charge is the one to keep, so it has to be among those that pay.
    if rest == 0 && paying.first() == Some(&0) {
        return Some(Cover::By(paying));
    }
    Some(Cover::Exceeded)
}

/// A refund that is on its way can still fail, so its charge counts until then.
fn held(charge: &ObservedCharge) -> Option<Money> {
    if charge.is_being_refunded_in_full() {
        return charge.captured();
    }
    charge.kept()
}

impl Balance {
    /// Returns what has gone back of the paid rows after the first, by our books or by the provider.
    fn refunds_of_other_parts(&self) -> i64 {
        let mut sum = 0_i64;
        for (index, row) in self.rows.iter().enumerate().skip(1) {
            if row.state != PaymentRowState::Paid {
                continue;
            }
            let entry = self.counted().find(|entry| entry.booked_by == Some(index));
            let sent = entry.map_or(0, |entry| entry.charge.refunded_or_refunding_minor());
            sum = sum.saturating_add(sent.max(row.books.refunded));
        }
        sum
    }

    /// Says whether the order's total is reached once the first row is paid with `charge`.
    pub fn fit_with(&self, charge: &ObservedCharge) -> TotalFit {
        // The row has the price, to which the provider may have added tax.
        self.fit_with_price(self.own_price().unwrap_or_else(|| charge.money()))
    }

    /// Says whether the order's total is reached once a retry has charged the amount of the first row.
    pub fn fit_after_retry(&self) -> TotalFit {
        self.own_price()
            .map_or(TotalFit::NotKnown, |price| self.fit_with_price(price))
    }

    fn own_price(&self) -> Option<Money> {
        self.rows.first()?.money.clone()
    }

    fn fit_with_price(&self, price: Money) -> TotalFit {
        let Some(total) = &self.total else {
            return TotalFit::NotKnown;
        };
        let others = self.rows.iter().skip(1);
        let paid_rows = others.filter(|row| row.state == PaymentRowState::Paid);
        let amounts = paid_rows.map(|row| row.money.clone()).chain([Some(price)]);
        let Some(mut paid) = sum(total, amounts) else {
            return TotalFit::NotKnown;
        };
        // The rows may add up although money of another part has gone back.
        if paid == *total {
            paid.minor = paid.minor.saturating_sub(self.refunds_of_other_parts());
        }
        if paid == *total {
            return TotalFit::Exact;
        }
        TotalFit::Differs {
            paid,
            total: total.clone(),
        }
    }
}
