//! Follows a plan's requests for approval, and decides when its run starts.

use std::collections::BTreeSet;

use guard::approval::{ApprovalRequest, ApprovalState};
use guard::plan::OperatorInput;
use guard::saved_plan::{PlanId, Review};
use payments::ids::{ApprovalId, LogId};
use payments::time::{Instant, Seconds, age};

/// If the approver has left some requests undecided, the others start after this time.
const APPROVER_HAS_STOPPED: Seconds = Seconds(60);

/// A plan that its operator has confirmed.
#[derive(Debug)]
pub(super) struct Awaiting {
    /// The plan that the requests name.
    pub id: PlanId,
    /// The confirmation, which also covers the run after the approval.
    pub input: OperatorInput,
    pub review: Option<Review>,
    /// The newest entry of the audit log when the requests were last read.
    pub read_at: Option<LogId>,
    /// The approvals for which a run was started. One that was skipped does not start another.
    started: BTreeSet<ApprovalId>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Turn {
    Wait,
    Run,
    /// No request can still be approved, for this reason.
    End(String),
}

impl Awaiting {
    pub fn new(id: PlanId, input: OperatorInput) -> Self {
        Self {
            id,
            input,
            review: None,
            read_at: None,
            started: BTreeSet::new(),
        }
    }

    pub fn requests(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.review.iter().flat_map(|review| &review.requests)
    }

    /// Returns the approvals that no run has tried to use.
    pub fn approved(&self) -> impl Iterator<Item = &ApprovalRequest> {
        self.requests().filter(|one| {
            one.state == ApprovalState::Approved && !self.started.contains(&one.number)
        })
    }

    pub fn turn(&self, now: Instant) -> Turn {
        let is_open =
            |one: &ApprovalRequest| one.state == ApprovalState::Waiting && now <= one.expires_at;
        let is_waiting = self.requests().any(is_open);
        match self.approved().filter_map(|one| one.decided_at).max() {
            Some(last) if !is_waiting || age(last, now) >= APPROVER_HAS_STOPPED => Turn::Run,
            None if !is_waiting => self.end(),
            Some(_) | None => Turn::Wait,
        }
    }

    fn end(&self) -> Turn {
        let unused = self
            .requests()
            .filter(|one| one.state != ApprovalState::Used);
        match unused.last().or(self.requests().last()) {
            None => Turn::Wait,
            Some(last) if last.state == ApprovalState::Waiting => {
                Turn::End("Nobody answered the request in time.".to_owned())
            }
            Some(last) => Turn::End(format!("The request was {}.", last.outcome_text())),
        }
    }

    pub fn has_started(&self) -> bool {
        !self.started.is_empty()
    }

    pub fn note_start(&mut self) {
        let approved: Vec<ApprovalId> = self.approved().map(|one| one.number).collect();
        self.started.extend(approved);
        (self.review, self.read_at) = (None, None);
    }
}
