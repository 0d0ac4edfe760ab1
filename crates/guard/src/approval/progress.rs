//! The approval status of an operator's own plan, and descriptions of a request.

use crate::approval::request::{ApprovalRequest, ApprovalRequirement, ApprovalState};
use crate::plan::Plan;
use crate::record_history::RecordWithHistory;
use crate::saved_plan::PlanId;
use payments::policy::OperatorContext;
use payments::time::{Instant, format_time_of_day};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApprovalProgress {
    NotNeeded,
    /// Approval has to be requested, because this plan has no approval request or its request ended without approval.
    ToAsk {
        why: String,
        /// This operator's newest earlier approval request for the same idempotency record, for any plan.
        last: Option<Box<ApprovalRequest>>,
    },
    Waits(Box<ApprovalRequest>),
    /// This plan is approved, and may be carried out until `act_until`.
    Approved(Box<ApprovalRequest>),
}

impl Plan {
    pub fn approval_status(
        &self,
        record: &RecordWithHistory,
        context: &OperatorContext,
    ) -> ApprovalProgress {
        let ApprovalRequirement::Yes(why) = self.approval_requirement() else {
            return ApprovalProgress::NotNeeded;
        };
        let Some(request) = self.operators_open_approval_request(record, context) else {
            let last = newest_own_approval_request(record, context);
            return ApprovalProgress::ToAsk {
                why: why.clone(),
                last: last.cloned().map(Box::new),
            };
        };
        if request.state == ApprovalState::Approved {
            return ApprovalProgress::Approved(Box::new(request.clone()));
        }
        ApprovalProgress::Waits(Box::new(request.clone()))
    }
}

/// Returns this operator's newest approval request for an idempotency record, in any state.
pub fn newest_own_approval_request<'f>(
    record: &'f RecordWithHistory,
    context: &OperatorContext,
) -> Option<&'f ApprovalRequest> {
    record
        .approvals
        .iter()
        .filter(|request| request.is_from_current_operator(context))
        .max_by_key(|request| request.number)
}

impl ApprovalRequest {
    /// Whether this operator made the request, as the same database user.
    pub fn is_from_current_operator(&self, context: &OperatorContext) -> bool {
        self.operator == context.operator && self.session_user == context.role
    }

    /// Returns the reason as the requester typed it, without the plan's id.
    pub fn own_words(&self) -> &str {
        PlanId::parse_from_reason(&self.reason)
            .map_or(&self.reason, |id| id.strip_from_reason(&self.reason))
    }

    /// Describes the state of the request: who decided, when, the deadline, and the reason given.
    pub fn outcome_text(&self) -> String {
        let who = self
            .decided_by
            .as_ref()
            .map_or_else(|| "nobody".to_owned(), ToString::to_string);
        let (at, until) = (time_of_day(self.decided_at), time_of_day(self.act_until));
        let expiry = format_time_of_day(self.expires_at);
        let words = self
            .decided_reason
            .as_ref()
            .map_or_else(String::new, |reason| format!(": {reason}"));
        match self.state {
            ApprovalState::Waiting => {
                let since = format_time_of_day(self.at);
                format!("waiting since {since}, expires at {expiry}")
            }
            ApprovalState::Approved => {
                format!("approved by {who} at {at}, valid until {until}{words}")
            }
            ApprovalState::Refused => format!("refused by {who} at {at}{words}"),
            ApprovalState::Withdrawn => format!("withdrawn by {who} at {at}{words}"),
            ApprovalState::Expired => format!("expired at {expiry} without a response"),
            ApprovalState::Lapsed => {
                format!("approved by {who} at {at}, but not carried out before {until}")
            }
            ApprovalState::Used if self.decided_by.is_some() => {
                format!("approved by {who} at {at}, and carried out")
            }
            ApprovalState::Used => "carried out without approval (break-glass)".to_owned(),
        }
    }

    pub fn advice_for_requester(&self) -> &'static str {
        match self.state {
            ApprovalState::Waiting => {
                "You can do other work. A notice appears when an approver responds."
            }
            ApprovalState::Approved => "Resume the payment to carry it out.",
            ApprovalState::Refused => {
                "Talk to the approver who refused it, or escalate the record."
            }
            ApprovalState::Withdrawn | ApprovalState::Expired | ApprovalState::Lapsed => {
                "Resume again to make a new request."
            }
            ApprovalState::Used => "There is nothing more to do.",
        }
    }
}

fn time_of_day(time: Option<Instant>) -> String {
    time.map_or_else(|| "an unknown time".to_owned(), format_time_of_day)
}
