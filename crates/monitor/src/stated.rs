//! Words the payments that were finished on a person's statement, for `check` and the incident report.

use payments::evidence::AppliedStatement;
use reconcile::{LiveReconciliationStatus, ReconciliationBlindSpot};

use crate::remark::Remark;
use crate::snapshot::Snapshot;

const NOT_CONFIRMED: &str = "stated, not confirmed";

impl Snapshot {
    /// Whether nothing would show that a stated "none" is wrong. Where the provider's charges are listed, a charge that
    /// appears is a finding.
    fn leaves_unconfirmed(&self, stated: &AppliedStatement) -> bool {
        let is_listed = self.live.iter().any(|summary| {
            stated.provider.as_ref() == Some(&summary.provider)
                && summary.status == LiveReconciliationStatus::Compared
                && summary.compared.is_some()
                && !summary
                    .not_covered
                    .contains(&ReconciliationBlindSpot::NoList)
        });
        stated.is_unconfirmed() && !is_listed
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
            "{subject} marked as not charged on a person's word ({NOT_CONFIRMED}). To confirm that, load the provider's \
             settlement report with unstuck reconcile"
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
