//! Compares the provider's refunds with those that the shop has booked.
//!
//! An ordinary refund is no discrepancy. It becomes one where the shop could have booked it and did not, or booked
//! it and never sent it.

use std::collections::BTreeMap;

use super::count::Count;
use super::{Discrepancy, Entry, Ledger, REFUND_SENDING_GRACE, Role, Row};
use crate::evidence::{ChargeStatusClass, ObservedCharge};
use crate::finding::FindingKind;
use crate::money::Money;
use crate::record::{OrderState, PaymentRowState, RefundBooking};
use crate::time::Instant;

impl Row {
    /// Returns the refunds that our database shows for the row, in minor units. Some applications use one status for
    /// whole and partial refunds, and record the amount beside it.
    pub(super) fn booked_refunds(&self, whole: i64) -> i64 {
        match self.books.refunded {
            0 if self.state == PaymentRowState::Refunded => whole,
            booked => booked.min(whole),
        }
    }

    pub(super) fn amount_after_refunds(&self) -> Option<Money> {
        let money = self.money.as_ref()?;
        let rest = money.minor.saturating_sub(self.booked_refunds(money.minor));
        Some(Money::new(rest, money.currency.code()))
    }

    /// Whether the shop's tables can show what became of this charge of the row.
    pub(super) fn can_book_refund_of(&self, charge: &ObservedCharge) -> bool {
        match self.books.refund_booking {
            RefundBooking::Any => true,
            RefundBooking::Whole => !charge.holds_money(),
            RefundBooking::None => false,
        }
    }
}

/// A refund that the shop has booked, and that the provider lacks.
pub(super) struct UnsentRefund<'a> {
    entry: &'a Entry,
    row: &'a Row,
    missing: Money,
    /// The end of the time that the application has to send it, if that is still ahead.
    pub due_at: Option<Instant>,
}

impl<'a> Ledger<'a> {
    pub(super) fn refund_discrepancies(&self, count: &Count) -> Vec<Discrepancy> {
        let mut all = Vec::new();
        for refund in self.unsent_refunds() {
            if refund.due_at.is_none() {
                all.push(refund.discrepancy());
            }
        }
        for entry in self.whole_payments(count) {
            all.extend(self.unbooked_refund(entry, count));
        }
        all.extend(self.refunded_open_rows());
        all
    }

    pub(super) fn has_unsent_refund(&self) -> bool {
        // No id may tie an unpaid row to the charge whose refund was booked under it.
        let unpaid = self.purchase.rows.iter().filter(|row| !row.was_paid());
        let booked = unpaid
            .map(|row| row.books.refunded)
            .fold(0, i64::saturating_add);
        let sent = sent_refunds(self.counted());
        booked > sent || self.unsent_refunds().next().is_some()
    }

    pub(super) fn unsent_refunds(&self) -> impl Iterator<Item = UnsentRefund<'a>> {
        // A shop may book the refund of an extra charge on the only row that it has.
        let unbooked = self.counted().filter(|entry| entry.booked_by.is_none());
        let refunded_elsewhere = sent_refunds(unbooked);
        self.counted()
            .filter_map(move |entry| self.unsent_refund(entry, refunded_elsewhere))
    }

    fn unsent_refund(&self, entry: &'a Entry, refunded_elsewhere: i64) -> Option<UnsentRefund<'a>> {
        let charge = &entry.charge;
        let row = self.row(entry.booked_by)?;
        if entry.role == Role::None
            || charge.status() == ChargeStatusClass::Disputed
            || charge.is_being_refunded_in_full()
        {
            return None;
        }
        let captured = charge.captured().or_else(|| row.money.clone())?;
        let whole = row.money.as_ref().unwrap_or(&captured).minor;
        let booked = row.booked_refunds(whole.min(captured.minor));
        let missing = booked
            .saturating_sub(charge.refunded_or_refunding_minor())
            .saturating_sub(refunded_elsewhere.min(row.books.refunded_with_id));
        // Some providers show no refunds, and some only whole ones.
        let would_show = row.state == PaymentRowState::Refunded
            || (charge.details.refund_visibility.is_shown()
                && (charge.money.refunded.is_some() || booked >= captured.minor));
        if missing <= 0 || !would_show {
            return None;
        }
        Some(UnsentRefund {
            entry,
            row,
            missing: Money::new(missing, captured.currency.code()),
            due_at: self.end_if_ahead(row.books.refunded_at, REFUND_SENDING_GRACE),
        })
    }

    fn unbooked_refund(&self, entry: &Entry, count: &Count) -> Option<Discrepancy> {
        let charge = &entry.charge;
        let row = self.row(entry.booked_by)?;
        let captured = charge.captured_or_requested()?;
        let refunded = charge.refunded_or_refunding_minor();
        let status = charge.status();
        if status != ChargeStatusClass::Succeeded && status != ChargeStatusClass::Reversed {
            return None;
        }
        // Some applications book a partial refund by reducing the row's amount.
        let is_booked = row.state == PaymentRowState::Refunded
            || row.books.refunded >= refunded
            || (charge.holds_money() && row.money == charge.kept());
        if is_booked || !self.is_refund_reported(entry, row, count) {
            return None;
        }
        let refunded = Money::new(refunded, captured.currency.code());
        let detail = format!("{}, but {refunded} of {captured} was refunded", row.says());
        Some(entry.report(FindingKind::Refunded, Some(refunded), detail))
    }

    /// A refund that the shop has no way to book is ordinary, unless it leaves the order without its money.
    fn is_refund_reported(&self, entry: &Entry, row: &Row, count: &Count) -> bool {
        let charge = &entry.charge;
        if row.can_book_refund_of(charge) {
            return true;
        }
        // A reversal that is not known to be a refund may be a released hold or a bounced debit.
        if !charge.holds_money()
            && (!charge.is_fully_refunded() || charge.money.captured == Some(0))
        {
            return true;
        }
        // The charge to keep was refunded too, so nothing pays the order any more.
        if self.purchase.decisions.keeps(charge)
            && !self.has_paying_charge()
            && self.purchase.order_state != OrderState::Cancelled
        {
            return true;
        }
        // The wrong charge was refunded. Whoever refunds the extra charge as well leaves the order without its money.
        if count.charged.is_twice() {
            return entry.role == Role::Pays;
        }
        !charge.holds_money() && self.paying().any(|other| other.booked_by.is_none())
    }

    /// Finds the open rows whose charges were all refunded in full or declined.
    fn refunded_open_rows(&self) -> Vec<Discrepancy> {
        // Such a charge may still pay any of the rows.
        if self
            .paying()
            .any(|entry| entry.booked_by.is_none() && entry.row.is_none())
        {
            return Vec::new();
        }
        let mut by_row: BTreeMap<Option<usize>, Vec<&Entry>> = BTreeMap::new();
        for entry in self.counted() {
            by_row.entry(entry.row).or_default().push(entry);
        }
        by_row
            .values()
            .filter_map(|charges| self.refunded_open_row(charges))
            .collect()
    }

    fn refunded_open_row(&self, charges: &[&Entry]) -> Option<Discrepancy> {
        let refunded = charges
            .iter()
            .find(|entry| entry.charge.is_fully_refunded())?;
        let row = self.row(refunded.row)?;
        let have_all_ended = charges.iter().all(|entry| {
            entry.charge.is_fully_refunded() || entry.charge.class == ChargeStatusClass::Failed
        });
        if row.state != PaymentRowState::Unfinished || !have_all_ended {
            return None;
        }
        // A lapsed hold has a more urgent finding of its own.
        if self.has_lapsed_hold(refunded) {
            return None;
        }
        let detail = format!("{}, but its charge was refunded in full", row.says());
        let money = refunded.charge.captured_or_requested();
        Some(refunded.report(FindingKind::RefundedStillOpen, money, detail))
    }
}

impl UnsentRefund<'_> {
    fn discrepancy(&self) -> Discrepancy {
        let charge = &self.entry.charge;
        let missing = &self.missing;
        let refunded = Money::new(
            charge.refunded_or_refunding_minor(),
            missing.currency.code(),
        );
        let name = self.row.name();
        let detail = match (self.row.state, charge.captured()) {
            (PaymentRowState::Refunded, Some(captured)) if refunded.minor > 0 => {
                format!("{name} is refunded, but only {refunded} of {captured} was refunded")
            }
            (PaymentRowState::Refunded, _) => {
                format!("{name} is refunded, but the provider shows no refund")
            }
            _ => format!("a refund of {missing} is booked for {name}, but the provider lacks it"),
        };
        let money = Some(missing.clone());
        self.entry.report(FindingKind::NotRefunded, money, detail)
    }
}

fn sent_refunds<'a>(entries: impl Iterator<Item = &'a Entry>) -> i64 {
    let amounts = entries.map(|entry| entry.charge.refunded_or_refunding_minor());
    amounts.fold(0, i64::saturating_add)
}
