//! Judges authorisation holds. Shops that capture when they ship have many. The hold of a placed order is healthy
//! until its last day, and leaves the order without money once it lapses.
//!
//! An order counts as placed if it is in the mapping's state `paid`, or if its payment has a status such as `authorized`
//! and the order is neither a cart nor cancelled.

use super::limits::HOLD_EXPIRY_WARNING;
use super::{Discrepancy, Entry, Ledger, Row};
use crate::evidence::ChargeStatusClass;
use crate::finding::FindingKind;
use crate::record::{OrderState, PaymentRowState, UncapturedOrderState};
use crate::time::format_timestamp;

#[derive(Clone, Copy)]
struct OrderOfHold {
    is_paid: bool,
    has_paid_row: bool,
    has_only_failed_rows: bool,
}

impl Ledger<'_> {
    pub(super) fn hold_discrepancies(&self) -> Vec<Discrepancy> {
        let rows = &self.purchase.rows;
        let order = OrderOfHold {
            is_paid: self.has_paying_charge() || self.purchase.has_row_in(PaymentRowState::Paid),
            has_paid_row: self.has_paid_row(),
            has_only_failed_rows: !rows.is_empty()
                && rows.iter().all(|row| row.state == PaymentRowState::Failed),
        };
        self.counted()
            .filter_map(|entry| self.judge_hold(entry, order))
            .collect()
    }

    fn judge_hold(&self, entry: &Entry, order: OrderOfHold) -> Option<Discrepancy> {
        let charge = &entry.charge;
        let row = self.row(entry.row);
        let name = row.map_or_else(|| "the order".to_owned(), Row::name);
        let money = charge.captured_or_requested();
        if self.has_lapsed_hold(entry) {
            let detail = format!(
                "{name} is authorised in our database, but the provider holds no money for it any more ({})",
                charge.raw
            );
            return Some(entry.report(FindingKind::HoldLapsed, money, detail));
        }
        if charge.status() != ChargeStatusClass::Authorised {
            return None;
        }
        if is_hold_of_placed_order(entry, row, order.has_paid_row) {
            let expires_at = charge.details.hold_expires_at?;
            if self.now? < HOLD_EXPIRY_WARNING.before(expires_at) {
                return None;
            }
            let expiry = format_timestamp(expires_at);
            let detail = format!("the hold of {name} is not captured, and expires at {expiry}");
            return Some(entry.report(FindingKind::HoldExpiring, money, detail));
        }
        let detail = if row.is_some_and(|row| row.state == PaymentRowState::Failed) {
            format!("{name} has failed, but its hold still reserves the money")
        } else if order.is_paid && !row.is_some_and(Row::is_open) {
            "the order is paid, but this hold still reserves money".to_owned()
        } else if row.is_none() && order.has_only_failed_rows {
            "every payment of the order has failed, but this hold still reserves money".to_owned()
        } else if row.is_some_and(Row::is_only_a_charge)
            && self.purchase.order_state == OrderState::Waiting
        {
            "money is held for an unpaid order that has no payment row".to_owned()
        } else {
            return None;
        };
        Some(entry.report(FindingKind::HoldLeftBehind, money, detail))
    }

    /// Whether the order was placed on this charge's hold, which has ended, and nothing else may pay it.
    pub(super) fn has_lapsed_hold(&self, entry: &Entry) -> bool {
        let Some(row) = self.row(entry.row) else {
            return false;
        };
        let status = entry.charge.status();
        if status != ChargeStatusClass::Failed && status != ChargeStatusClass::Reversed {
            return false;
        }
        // A row that stores another charge was not placed on this one.
        let is_its_hold = entry.is_stored() || row.provider_ref.is_none();
        if row.placement != UncapturedOrderState::HoldRecorded || !is_its_hold {
            return false;
        }
        let mut charges = self.counted().map(|other| &other.charge);
        !charges.any(|charge| charge.holds_money() || charge.may_still_take_money())
            && !self.has_paid_row()
    }
}

/// Whether a placed order relies on this hold.
pub(super) fn is_hold_of_placed_order(
    entry: &Entry,
    row: Option<&Row>,
    has_paid_row: bool,
) -> bool {
    let Some(row) = row else { return false };
    if row.was_paid() {
        return entry.booked_by.is_some() || row.provider_ref.is_none();
    }
    row.placement != UncapturedOrderState::None && !has_paid_row
}
