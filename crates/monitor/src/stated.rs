//! Words the payments that were finished on a person's statement, for `check` and the incident report.

use payments::evidence::AppliedStatement;
use reconcile::{LiveReconciliationStatus, ReconciliationBlindSpot};

use crate::remark::Remark;
use crate::snapshot::Snapshot;

const NOT_CONFIRMED: &str = "stated, not confirmed";

impl Snapshot {
    /// Whether only a person's word says that a payment has no charge. Where the provider's charges are listed, that
    /// ends once the comparison has passed the time of the last possible charge.
    fn leaves_unconfirmed(&self, stated: &AppliedStatement) -> bool {
        let listing = self.live.iter().find(|summary| {
            stated.provider.as_ref() == Some(&summary.provider)
                && summary.status == LiveReconciliationStatus::Compared
                && !summary
                    .not_covered
                    .contains(&ReconciliationBlindSpot::NoList)
        });
        stated.is_unconfirmed(listing.and_then(|summary| Some(summary.compared?.to)))
    }

    /// Counts the payments that are marked as not charged on a person's word alone.
    pub fn remark_on_statements(&self, statements: &[AppliedStatement]) -> Option<Remark> {
        let unconfirmed = statements
            .iter()
            .filter(|stated| self.leaves_unconfirmed(stated));
        let subject = match unconfirmed.count() {
            0 => return None,
            1 => "1 payment is".to_owned(),
            count => format!("{count} payments are"),
        };
        Some(Remark::Other(format!(
            "{subject} marked as not charged on a person's word ({NOT_CONFIRMED}). That ends when the provider's list or \
             a report loaded with unstuck reconcile covers the time, and no checkout can be paid"
        )))
    }

    /// Returns a report's line about a statement.
    pub fn describe_statement(&self, stated: &AppliedStatement) -> String {
        let (id, sentence) = (&stated.id, stated.sentence());
        if self.leaves_unconfirmed(stated) {
            return format!("{id} ({NOT_CONFIRMED}): {sentence}");
        }
        format!("{id}: {sentence}")
    }
}
