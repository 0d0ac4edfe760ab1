//! Finds what may still change in a purchase without anybody's help.

use std::collections::HashSet;

use super::holds::is_hold_of_placed_order;
use super::{
    Basis, CHECKOUT_ABANDONED_AFTER, Entry, Ledger, RecordState, Row, RowReading,
    UnpaidAttemptState,
};
use crate::evidence::ChargeStatusClass;
use crate::record::PaymentRowState;
use crate::time::Instant;

/// Something that is not final. The number is the index of a charge or, where it says so, of a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenEnd {
    /// The provider is still processing the charge, or its status is not recognised.
    Processing(usize),
    /// A hold that may still be captured.
    Hold(usize),
    /// A hold that a placed order relies on.
    PlacedHold(usize),
    /// The customer may still be in the checkout.
    Checkout(usize),
    /// The customer has left the checkout or was declined, but the provider would still accept a payment.
    AbandonedCheckout(usize),
    /// A refund is on its way.
    Refund(usize),
    /// The application has until this time to send a refund that it has booked.
    BookedRefund(Instant),
    /// The application has until this time to update the order of a paid row.
    OrderUpdate(Instant),
    /// A worker holds the lease of this row.
    Worker(usize),
    /// This row is open, and nothing shows how its attempt ended.
    Attempt(usize),
    /// The attempt of this row has ended without money, but the row or its record is still open.
    Unclosed(usize),
}

impl Ledger<'_> {
    pub(super) fn open_ends(&self) -> Vec<OpenEnd> {
        let rows = &self.purchase.rows;
        let purchase = PurchaseProgress {
            has_paid_row: self.has_paid_row(),
            has_open_row: rows.iter().any(|row| row.is_open() && !is_over(row)),
            has_ended: self.has_ended(),
        };
        let mut ends = Vec::new();
        for entry in self.counted() {
            ends.extend(self.open_end_of_charge(entry, purchase));
        }
        for refund in self.unsent_refunds() {
            ends.extend(refund.due_at.map(OpenEnd::BookedRefund));
        }
        if let Some(paid) = self.paid_without_order() {
            ends.extend(paid.update_due_at.map(OpenEnd::OrderUpdate));
        }
        ends.extend(self.open_ends_of_rows());
        ends
    }

    fn open_end_of_charge(&self, entry: &Entry, purchase: PurchaseProgress) -> Option<OpenEnd> {
        let (index, row) = (entry.index, self.row(entry.row));
        match entry.charge.status() {
            ChargeStatusClass::Pending | ChargeStatusClass::Unrecognised => {
                Some(OpenEnd::Processing(index))
            }
            ChargeStatusClass::Authorised
                if is_hold_of_placed_order(entry, row, purchase.has_paid_row) =>
            {
                Some(OpenEnd::PlacedHold(index))
            }
            ChargeStatusClass::Authorised => purchase.has_open_row.then_some(OpenEnd::Hold(index)),
            ChargeStatusClass::Open if purchase.has_ended => None,
            ChargeStatusClass::Open if self.is_abandoned(entry) => {
                Some(OpenEnd::AbandonedCheckout(index))
            }
            ChargeStatusClass::Open => Some(OpenEnd::Checkout(index)),
            ChargeStatusClass::Refunding => Some(OpenEnd::Refund(index)),
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Failed
            | ChargeStatusClass::Reversed
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::Settled
            | ChargeStatusClass::ChargedBack => None,
        }
    }

    /// Whether the customer has left a checkout. At the provider, such a checkout stays open indefinitely.
    fn is_abandoned(&self, entry: &Entry) -> bool {
        // An old bundle does not tell a checkout from a charge that is being processed.
        if self.purchase.coverage.basis == Some(Basis::Bundle) {
            return false;
        }
        let row_changed_at = self.row(entry.row).and_then(|row| row.changed_at);
        entry.charge.is_declined() || self.is_idle_since(entry.charge.created_at.or(row_changed_at))
    }

    fn is_idle_since(&self, since: Option<Instant>) -> bool {
        let times = since.zip(self.now);
        times.is_some_and(|(since, now)| CHECKOUT_ABANDONED_AFTER.after(since) < now)
    }

    /// Whether the purchase is over without money, although the provider would still accept a payment for it: its
    /// attempt is over, its debit has bounced, or it was paid in another way and refunded.
    fn has_ended(&self) -> bool {
        let rows = &self.purchase.rows;
        if self.purchase.coverage.basis == Some(Basis::Bundle) {
            return false;
        }
        if self.has_paying_charge() || rows.iter().any(may_go_on) {
            return false;
        }
        rows.iter().any(is_over)
            || self.purchase.has_row_in(PaymentRowState::Refunded)
            || self.counted().any(|entry| self.has_bounced(entry))
    }

    fn has_bounced(&self, entry: &Entry) -> bool {
        let row = self.row(entry.row);
        entry.charge.is_declined() && row.is_some_and(|row| row.state == PaymentRowState::Paid)
    }

    /// Whether the customer has left an open row long ago, and a proof shows that the order has no charge but those seen.
    fn was_left(&self, row: &Row) -> bool {
        let coverage = &self.purchase.coverage;
        self.is_idle_since(row.changed_at)
            && row.state == PaymentRowState::Unfinished
            && row.reading == RowReading::Read
            && row.record == RecordState::Closed
            && matches!(coverage.basis, Some(Basis::Proof(_)))
            && coverage.doubts.is_empty()
            && self.has_paying_charge()
    }

    fn shows_outcome(&self, entry: &Entry) -> bool {
        let status = entry.charge.status();
        status.has_ever_moved_money()
            || status == ChargeStatusClass::Failed
            || status == ChargeStatusClass::Settled
            || (status == ChargeStatusClass::Open && self.is_abandoned(entry))
    }

    fn open_ends_of_rows(&self) -> Vec<OpenEnd> {
        let mut rows_with_outcome = HashSet::new();
        let mut rows_with_money = HashSet::new();
        for entry in self.counted() {
            if self.shows_outcome(entry) {
                rows_with_outcome.extend(entry.row);
            }
            if entry.charge.holds_money() {
                rows_with_money.extend(entry.row);
            }
        }
        let mut ends = Vec::new();
        for (index, row) in self.purchase.rows.iter().enumerate() {
            // An awaited bank transfer is no attempt that could still turn into a charge.
            let is_offline =
                row.reading == RowReading::Elsewhere && row.record == RecordState::Closed;
            if is_over(row) || is_offline {
                continue;
            }
            if row.record == RecordState::Leased {
                ends.push(OpenEnd::Worker(index));
            }
            let has_outcome = row.attempt.is_some() || rows_with_outcome.contains(&index);
            if row.is_open() && !has_outcome && !self.was_left(row) {
                ends.push(OpenEnd::Attempt(index));
            } else if !rows_with_money.contains(&index) && is_unclosed(row) {
                ends.push(OpenEnd::Unclosed(index));
            }
        }
        ends
    }
}

#[derive(Clone, Copy)]
struct PurchaseProgress {
    has_paid_row: bool,
    has_open_row: bool,
    has_ended: bool,
}

fn is_over(row: &Row) -> bool {
    row.attempt == Some(UnpaidAttemptState::Over)
}

fn is_unclosed(row: &Row) -> bool {
    row.is_open() || row.record != RecordState::Closed
}

fn may_go_on(row: &Row) -> bool {
    row.attempt == Some(UnpaidAttemptState::Payable) || (!is_over(row) && is_unclosed(row))
}
