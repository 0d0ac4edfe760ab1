//! Follows a plan's requests for approval, and decides when its run starts.

use std::collections::BTreeSet;

use crate::effect::ReviewSubject;
use guard::approval::{ApprovalRequest, ApprovalState};
use guard::plan::OperatorInput;
use guard::saved_plan::ApprovalReview;
use payments::ids::{ApprovalId, LogId};
use payments::time::{Instant, Seconds, age};

/// If the approver has left some of a plan's approval requests undecided, the approved payments are resumed this long
/// after the last approval.
const APPROVER_IDLE_TIMEOUT: Seconds = Seconds(60);

/// Tracks the approval requests of a plan that its operator has confirmed.
#[derive(Debug)]
pub(super) struct ApprovalTracker {
    pub subject: ReviewSubject,
    /// The input with which the operator confirmed the plan. It is also used to run the plan once that is approved,
    /// without a second confirmation.
    pub input: OperatorInput,
    pub review: Option<ApprovalReview>,
    /// The newest audit log entry, and the time of the newest decision in the poll, when the requests were last read.
    pub read_at: Option<(Option<LogId>, Option<Instant>)>,
    /// The ids of the granted approvals for which a run of the plan has already been started. Such an approval never
    /// starts another run, even if its payment was skipped.
    started: BTreeSet<ApprovalId>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum ApprovalWaitAction {
    Wait,
    Run,
    /// No approval request can still be approved. The string gives the reason.
    End(String),
}

impl ApprovalTracker {
    pub fn new(subject: ReviewSubject, input: OperatorInput) -> Self {
        Self {
            subject,
            input,
            review: None,
            read_at: None,
            started: BTreeSet::new(),
        }
    }

    pub fn approval_requests(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.review.iter().flat_map(|review| &review.requests)
    }

    /// Returns the granted approvals that no run of the plan has tried to use.
    pub fn unused_granted_approvals(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.approval_requests().filter(|one| {
            one.state == ApprovalState::Approved && !self.started.contains(&one.number)
        })
    }

    pub fn next_action(&self, now: Instant) -> ApprovalWaitAction {
        let is_open =
            |one: &ApprovalRequest| one.state == ApprovalState::Waiting && now <= one.expires_at;
        let is_waiting = self.approval_requests().any(is_open);
        match self
            .unused_granted_approvals()
            .filter_map(|one| one.decided_at)
            .max()
        {
            Some(last) if !is_waiting || age(last, now) >= APPROVER_IDLE_TIMEOUT => {
                ApprovalWaitAction::Run
            }
            None if !is_waiting => self.next_action_if_none_pending(),
            Some(_) | None => ApprovalWaitAction::Wait,
        }
    }

    fn next_action_if_none_pending(&self) -> ApprovalWaitAction {
        let unused = self
            .approval_requests()
            .filter(|one| one.state != ApprovalState::Used);
        match unused.last().or(self.approval_requests().last()) {
            None => ApprovalWaitAction::Wait,
            Some(last) if last.state == ApprovalState::Waiting => {
                ApprovalWaitAction::End("Nobody answered the request in time.".to_owned())
            }
            Some(last) => {
                ApprovalWaitAction::End(format!("The request was {}.", last.outcome_text()))
            }
        }
    }

    pub fn mark_approvals_as_started(&mut self) {
        let approved: Vec<ApprovalId> = self
            .unused_granted_approvals()
            .map(|one| one.number)
            .collect();
        self.started.extend(approved);
        (self.review, self.read_at) = (None, None);
    }
}
