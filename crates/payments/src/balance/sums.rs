//! Adds up what is due, what our rows have booked, and what the provider has kept.

use std::collections::HashSet;

use super::{Ledger, Row};
use crate::money::{Money, Totals};
use crate::record::{OrderState, PaymentRowState};

impl Ledger<'_> {
    pub(super) fn kept(&self) -> Totals {
        let holding = self.counted().filter(|entry| entry.charge.holds_money());
        holding.filter_map(|entry| entry.charge.kept()).collect()
    }

    pub(super) fn due(&self) -> Totals {
        if self.purchase.order_state == OrderState::Cancelled {
            return Totals::default();
        }
        let due_rows = self.due_rows();
        let rows = self.purchase.rows.iter().zip(self.net_amounts());
        let rows = rows
            .enumerate()
            .filter(|(index, _)| due_rows.contains(index));
        let Some(mut due) = self.purchase.total.clone() else {
            return rows.filter_map(|(_, (_, net))| net).collect();
        };
        for (_, (row, net)) in rows {
            if let Some(gross) = &row.money
                && let Some(net) = net
                && gross.currency == due.currency
            {
                let refunded = gross.minor.saturating_sub(net.minor);
                due.minor = due.minor.saturating_sub(refunded).max(0);
            }
        }
        [due].into_iter().collect()
    }

    /// Returns the rows of the paying charges, or else the newest row, a paid one first.
    fn due_rows(&self) -> HashSet<usize> {
        let mut rows: HashSet<usize> = self.paying().filter_map(|entry| entry.row).collect();
        if rows.is_empty() {
            let all = self.purchase.rows.iter().enumerate();
            let newest = all.max_by_key(|(_, row)| (row.was_paid(), row.created_at));
            rows.extend(newest.map(|(index, _)| index));
        }
        rows
    }

    pub(super) fn booked(&self) -> Totals {
        let rows = self.purchase.rows.iter().zip(self.net_amounts());
        let paid = rows.filter(|(row, _)| row.was_paid());
        paid.filter_map(|(_, amount)| amount).collect()
    }

    /// Returns a row's amount less its booked refunds, and less those that the shop cannot book.
    fn net_amounts(&self) -> Vec<Option<Money>> {
        let rows = &self.purchase.rows;
        let mut amounts: Vec<_> = rows.iter().map(Row::amount_after_refunds).collect();
        for entry in self.counted() {
            let row = self.row(entry.booked_by);
            let is_unbookable = row.is_some_and(|row| {
                row.state == PaymentRowState::Paid
                    && !row.can_book_refund_of(&entry.charge)
                    && row.money == entry.charge.captured()
            });
            let amount = entry.booked_by.and_then(|index| amounts.get_mut(index));
            if is_unbookable && let Some(Some(amount)) = amount {
                let refunded = entry.charge.refunded_or_refunding_minor();
                amount.minor = amount.minor.saturating_sub(refunded);
            }
        }
        amounts
    }
}
