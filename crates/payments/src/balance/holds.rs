//! Judges authorisation holds. Shops that capture when they ship have many. The hold of a placed order is healthy
//! until its last day, and leaves the order without money once it lapses.

use super::limits::HOLD_EXPIRY_WARNING;
use super::{Discrepancy, Entry, FindingKind, Ledger, PaymentRowState, Row, UncapturedOrderState};
use crate::evidence::ChargeStatusClass;
use crate::time::format_timestamp;

impl Ledger<'_> {
    pub(super) fn hold_discrepancies(&self) -> Vec<Discrepancy> {
        let is_paid = self.has_paying_charge()
            || (self.purchase.rows.iter()).any(|row| row.state == PaymentRowState::Paid);
        let has_paid_row = self.has_paid_row();
        let rows = &self.purchase.rows;
        let have_all_failed =
            !rows.is_empty() && rows.iter().all(|row| row.state == PaymentRowState::Failed);
        let judge = |one @ (_, entry): (usize, &Entry)| {
            let (charge, row) = (&entry.charge, self.row(entry.row));
            let name = row.map_or_else(|| "the order".to_owned(), Row::name);
            let (kind, detail) = if self.has_lapsed_hold(entry) {
                let detail = format!(
                    "{name} is authorised in our database, but the provider holds no money for \
                     it any more ({})",
                    charge.raw
                );
                (FindingKind::HoldLapsed, detail)
            } else if charge.status() != ChargeStatusClass::Authorised {
                return None;
            } else if is_hold_of_placed_order(entry, row, has_paid_row) {
                let is_near = |at: &_| self.now >= Some(HOLD_EXPIRY_WARNING.before(*at));
                let expiry = format_timestamp(charge.details.hold_expires_at.filter(is_near)?);
                let detail = format!("the hold of {name} is not captured, and expires at {expiry}");
                (FindingKind::HoldExpiring, detail)
            } else if row.is_some_and(|row| row.state == PaymentRowState::Failed) {
                let detail = format!("{name} has failed, but its hold still reserves the money");
                (FindingKind::HoldLeftBehind, detail)
            } else if is_paid && !row.is_some_and(Row::is_open) {
                let detail = "the order is paid, but this hold still reserves money".to_owned();
                (FindingKind::HoldLeftBehind, detail)
            } else if row.is_none() && have_all_failed {
                let detail =
                    "every payment of the order has failed, but this hold still reserves money";
                (FindingKind::HoldLeftBehind, detail.to_owned())
            } else {
                return None;
            };
            Some(Discrepancy::about(
                one,
                kind,
                charge.captured_or_requested(),
                detail,
            ))
        };
        self.counted().filter_map(judge).collect()
    }

    /// Whether the order was placed on this charge's hold, which has ended, and nothing else may pay it.
    pub(super) fn has_lapsed_hold(&self, entry: &Entry) -> bool {
        let may_pay = |(_, other): (usize, &Entry)| {
            other.charge.holds_money() || other.charge.may_still_take_money()
        };
        let has_ended = matches!(
            entry.charge.status(),
            ChargeStatusClass::Failed | ChargeStatusClass::Reversed
        );
        let is_its_hold = |row: &Row| {
            row.placement == UncapturedOrderState::HoldRecorded
                && (entry.is_stored() || row.provider_ref.is_none())
        };
        has_ended
            && self.row(entry.row).is_some_and(is_its_hold)
            && !self.counted().any(may_pay)
            && !self.has_paid_row()
    }
}

/// Whether a placed order relies on this hold.
pub(super) fn is_hold_of_placed_order(
    entry: &Entry,
    row: Option<&Row>,
    has_paid_row: bool,
) -> bool {
    row.is_some_and(|row| {
        if row.was_paid() {
            entry.booked_by.is_some() || row.provider_ref.is_none()
        } else {
            row.placement != UncapturedOrderState::None && !has_paid_row
        }
    })
}
