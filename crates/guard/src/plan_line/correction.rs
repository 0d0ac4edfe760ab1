//! The line of a plan that says that it is a correction, and what its approver has to know.

use serde::{Deserialize, Serialize};

use super::PlanEffectVerification;
use crate::approval::ApprovalState;
use crate::record_history::RecordWithHistory;
use payments::record::RecordDetail;
use payments::resume::Correction;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectionNotice {
    pub correction: Correction,
    /// The codes of the reason with which the payment had failed, if one is stored. A plan is kept for good, so it
    /// never has the text.
    pub failure_reason: Option<String>,
    /// The rows that a reversal inserts, and that the service may react to.
    pub events: Vec<String>,
}

impl CorrectionNotice {
    pub fn new(correction: Correction, detail: &RecordDetail) -> Self {
        let final_payment = detail.rows.final_payment.as_ref();
        let reason = final_payment.and_then(|payment| payment.failure_reason.as_ref());
        let reversal = detail
            .mapping
            .corrections
            .terms()
            .filter(|_| !correction.marks_paid());
        Self {
            correction,
            failure_reason: reason.map(|reason| match reason.codes() {
                Some(codes) => codes.to_string(),
                None => "no known code".to_owned(),
            }),
            events: reversal.map_or_else(Vec::new, |terms| terms.failure_events.clone()),
        }
    }

    /// Returns what is corrected, and what was not checked.
    pub fn description(&self) -> String {
        let failure = match (self.correction, &self.failure_reason) {
            (Correction::FailedRow, Some(codes)) => format!(". It failed with an error ({codes}). Read its text with unstuck show"),
            (Correction::FailedRow, None) => ". No failure reason is mapped or stored, so fraud and decisions of staff were not checked".to_owned(),
            _ => String::new(),
        };
        let caution = if self.correction.marks_paid() {
            ". Stock and other means of payment were NOT checked".to_owned()
        } else if self.events.is_empty() {
            String::new()
        } else {
            let events = self.events.join(" and ");
            format!(". It inserts a row into {events}, which may start dunning")
        };
        format!("{}{failure}{caution}", self.correction.title())
    }

    /// Verifies that an approval of this correction was used.
    pub(super) fn verify(&self, after: &RecordWithHistory) -> PlanEffectVerification {
        let used = after.approvals.iter().find(|request| {
            let plan = request.plan.as_ref();
            request.state == ApprovalState::Used
                && plan.is_some_and(|plan| plan.change.correction() == Some(self.correction))
        });
        match used.and_then(|request| request.decided_by.as_ref()) {
            Some(approver) => PlanEffectVerification::Yes(format!("approved by {approver}")),
            None => PlanEffectVerification::NotKnown(
                "its approval is no longer listed; see the audit log".to_owned(),
            ),
        }
    }
}
