//! Finds what may still change in a purchase without anybody's help.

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
        let purchase = PurchaseProgress {
            has_paid_row: self.has_paid_row(),
            has_open_row: self
                .purchase
                .rows
                .iter()
                .any(|row| row.is_open() && !is_over(row)),
            has_ended: self.has_ended(),
        };
        let of_charges = self
            .counted()
            .filter_map(|entry| self.open_end_of_charge(entry, purchase));
        let unsent = self.unsent_refunds().filter_map(|refund| refund.due_at);
        let order = self
            .paid_without_order()
            .and_then(|paid| paid.update_due_at);
        of_charges
            .chain(unsent.map(OpenEnd::BookedRefund))
            .chain(order.map(OpenEnd::OrderUpdate))
            .chain(self.open_ends_of_rows())
            .collect()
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
            ChargeStatusClass::Open if !self.is_abandoned(entry) => {
                (!purchase.has_ended).then_some(OpenEnd::Checkout(index))
            }
            ChargeStatusClass::Open => {
                (!purchase.has_ended).then_some(OpenEnd::AbandonedCheckout(index))
            }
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
        let began = (entry.charge.created_at).or_else(|| self.row(entry.row)?.changed_at);
        let times = began.zip(self.now);
        let is_idle = times.is_some_and(|(at, now)| CHECKOUT_ABANDONED_AFTER.after(at) < now);
        // An old bundle does not tell a checkout from a charge that is being processed.
        self.purchase.coverage.basis != Some(Basis::Bundle)
            && (is_idle || entry.charge.is_declined())
    }

    /// Whether the purchase is over without money, although the provider would still accept a payment for it: its
    /// attempt is over, its debit has bounced, or it was paid in another way and refunded.
    fn has_ended(&self) -> bool {
        let rows = || self.purchase.rows.iter();
        let has_bounced = |entry: &Entry| {
            let row = self.row(entry.row);
            entry.charge.is_declined() && row.is_some_and(|row| row.state == PaymentRowState::Paid)
        };
        let has_end = rows().any(|row| is_over(row) || row.state == PaymentRowState::Refunded)
            || self.counted().any(has_bounced);
        let may_go_on = |row: &Row| {
            row.attempt == Some(UnpaidAttemptState::Payable)
                || (!is_over(row) && (row.is_open() || row.record != RecordState::Closed))
        };
        self.purchase.coverage.basis != Some(Basis::Bundle)
            && has_end
            && !self.has_paying_charge()
            && !rows().any(may_go_on)
    }

    /// Whether the customer has left an open row long ago, and a proof shows that the order has no charge but those seen.
    fn was_left(&self, row: &Row) -> bool {
        let coverage = &self.purchase.coverage;
        let times = row.changed_at.zip(self.now);
        times.is_some_and(|(at, now)| CHECKOUT_ABANDONED_AFTER.after(at) < now)
            && row.state == PaymentRowState::Unfinished
            && row.reading == RowReading::Read
            && row.record == RecordState::Closed
            && matches!(coverage.basis, Some(Basis::Proof(_)))
            && coverage.doubts.is_empty()
            && self.has_paying_charge()
    }

    fn open_ends_of_rows(&self) -> Vec<OpenEnd> {
        let rows = &self.purchase.rows;
        let mut has_outcome: Vec<bool> = rows.iter().map(|row| row.attempt.is_some()).collect();
        let mut has_money = vec![false; rows.len()];
        for entry in self.counted() {
            let status = entry.charge.status();
            let has_ended = status.has_ever_moved_money()
                || matches!(
                    status,
                    ChargeStatusClass::Failed | ChargeStatusClass::Settled
                )
                || (status == ChargeStatusClass::Open && self.is_abandoned(entry));
            if let Some(known) = entry.row.and_then(|index| has_outcome.get_mut(index)) {
                *known |= has_ended;
            }
            if let Some(known) = entry.row.and_then(|index| has_money.get_mut(index)) {
                *known |= entry.charge.holds_money();
            }
        }
        let mut ends = Vec::new();
        let facts = has_outcome.into_iter().zip(has_money);
        for (index, (row, (has_outcome, has_money))) in rows.iter().zip(facts).enumerate() {
            // An awaited bank transfer is no attempt that could still turn into a charge.
            let is_offline =
                row.reading == RowReading::Elsewhere && row.record == RecordState::Closed;
            if is_over(row) || is_offline {
                continue;
            }
            if row.record == RecordState::Leased {
                ends.push(OpenEnd::Worker(index));
            }
            if row.is_open() && !has_outcome && !self.was_left(row) {
                ends.push(OpenEnd::Attempt(index));
            } else if !has_money && (row.is_open() || row.record != RecordState::Closed) {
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
