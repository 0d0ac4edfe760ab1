//! Decisions that end an operation and are left to the team's service: adopt, fail, reverse and not charged.
//!
//! Unlike a retry, none of them can cause a charge. The service only records what the provider has
//! already reported.

use super::request::{DecisionKind, ResumeRequest};
use super::retry_result::Line;
use crate::plan_line::ReadBack;
use crate::record_facts::RecordFacts;
use payments::ids::ResumeId;
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;

/// The name of this state on every screen and in every command.
pub const WAITING_FOR_SERVICE: &str = "waiting for your service";

/// The number of decisions and retries that a poll reads, open ones first.
pub const MOST_DECISIONS: usize = 1_000;

impl ResumeRequest {
    /// Whether it lets the service call the provider again, which may charge.
    pub fn is_retry(&self) -> bool {
        self.action == DecisionKind::LetRetry
    }

    /// Whether it ends the operation and the service has yet to carry it out.
    pub fn waits_for_service(&self) -> bool {
        !self.is_retry() && self.state.is_open()
    }

    /// Describes the service's task, such as `record ch_15 as paid`.
    pub fn task(&self) -> String {
        let charge = self
            .provider_ref
            .as_ref()
            .map_or("the charge", |charge| charge.as_str());
        match self.action {
            DecisionKind::Adopt => format!("record {charge} as paid"),
            DecisionKind::Fail => format!("record {charge} as failed"),
            DecisionKind::Reverse => format!("record {charge} as failed and refunded"),
            DecisionKind::NotCharged => "record the payment as not charged".to_owned(),
            DecisionKind::LetRetry => "retry the payment".to_owned(),
        }
    }
}

impl RecordFacts {
    /// The decision about this operation that the service has yet to carry out.
    pub fn waiting_decision(&self) -> Option<&ResumeRequest> {
        self.requested_retry()
            .filter(|open| open.waits_for_service())
    }

    /// The first decision or retry that was stored after the one with this number.
    pub fn decision_after(&self, number: Option<ResumeId>) -> Option<&ResumeRequest> {
        self.resumes
            .iter()
            .filter(|decision| Some(decision.number) > number)
            .min_by_key(|decision| decision.number)
    }

    /// The number of the newest decision or retry.
    pub fn newest_decision(&self) -> Option<ResumeId> {
        self.resumes.iter().map(|decision| decision.number).max()
    }
}

/// Compares a decision with the rows as they were read after a worker finished it.
pub fn decision_result(decision: &ResumeRequest, after: &RecordFacts) -> Vec<Line> {
    let record = &after.detail.record;
    let wanted = if decision.action == DecisionKind::Adopt {
        PaymentStatus::Succeeded
    } else {
        PaymentStatus::Failed
    };
    let charges = record
        .provider_ref
        .as_ref()
        .zip(decision.provider_ref.as_ref());
    let payment = match (&record.payment_status, charges) {
        (Some(status), _) if *status != wanted => ReadBack::No(format!("payment is {status}")),
        (_, Some((stored, decided))) if stored != decided => {
            ReadBack::No(format!("stored charge is {stored}"))
        }
        (Some(status), _) => ReadBack::Yes(format!("payment is {status}")),
        (None, _) => ReadBack::NotKnown("no payment row is linked to this record".to_owned()),
    };
    let finished = if record.status == RecordStatus::Done {
        ReadBack::Yes("done".to_owned())
    } else {
        ReadBack::No(format!("record is {}", record.status))
    };
    vec![
        Line {
            asked: decision.task(),
            reported: payment,
        },
        Line {
            asked: "finish the record".to_owned(),
            reported: finished,
        },
    ]
}
