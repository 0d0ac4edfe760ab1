//! Withholds the discrepancies that rest on a part of the mapping which nobody has decided.

use super::{Discrepancy, Doubt, DoubtKind, Ledger};
use crate::finding::FindingKind;
use crate::record::{OrderState, PaymentRowState};
use crate::undecided::UndecidedPart;

impl Ledger<'_> {
    /// Turns each such discrepancy into one that is not known, and returns a doubt for each part concerned.
    pub(super) fn withhold_undecided(&self, discrepancies: &mut [Discrepancy]) -> Vec<Doubt> {
        let undecided = &self.purchase.decisions.undecided;
        let mut doubts = Vec::new();
        for found in discrepancies {
            let subject = match self.part_behind(found) {
                _ if undecided.contains(&UndecidedPart::Whole) => "the mapping".to_owned(),
                Some(part) if undecided.contains(&part) => format!("{part} in the mapping"),
                Some(_) | None => continue,
            };
            found.kind = FindingKind::Undecided;
            found.detail = format!("{}, unless {subject} is wrong", found.detail);
            let why = format!(
                "The answer depends on {subject}, which nobody has decided yet. Run unstuck init to decide it."
            );
            let doubt = Doubt::new(DoubtKind::WrongRows, why);
            if !doubts.contains(&doubt) {
                doubts.push(doubt);
            }
        }
        doubts
    }

    /// Returns the part of the mapping that would explain a discrepancy by being wrong.
    fn part_behind(&self, found: &Discrepancy) -> Option<UndecidedPart> {
        if !matches!(
            found.kind,
            FindingKind::NotRecorded | FindingKind::RefundedStillOpen
        ) {
            return UndecidedPart::behind(found.kind);
        }
        let row = match self.row(found.row) {
            Some(own) => own,
            None => self.nearest_row(self.entries.get(found.entry?)?)?,
        };
        if row.state == PaymentRowState::Unrecognised {
            return Some(UndecidedPart::Status);
        }
        // An order of ours that still waits shows that the charge is not recorded, wherever its row would be.
        let has_no_waiting_order = matches!(
            self.purchase.order_state,
            OrderState::Missing | OrderState::Served
        );
        (row.is_only_a_charge() && has_no_waiting_order).then_some(UndecidedPart::Table)
    }
}
