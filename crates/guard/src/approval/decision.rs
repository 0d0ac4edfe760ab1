//! Decisions that end an operation and are left to the team's service: adopt, fail, reverse and not charged.
//!
//! Unlike a retry, none of them can cause a charge. The service only records what the provider has
//! already reported.

use super::request::ResumeRequest;
use super::retry_result::EffectVerification;
use crate::plan_line::PlanEffectVerification;
use crate::record_history::RecordWithHistory;
use payments::ids::ResumeId;
use payments::payment::PaymentStatus;
use payments::record::RecordStatus;
use payments::resume::ResumeKind;

/// The label, on every screen and in every command, of a resume decision that the payment service has yet to carry out.
pub const WAITING_FOR_SERVICE: &str = "waiting for your service";

/// The maximum number of resume decisions and retry requests that one poll reads, open ones first.
pub const MAX_DECISIONS_PER_POLL: usize = 1_000;

/// The name under which `unstuck.do_command` takes a decision.
const COMMAND_WORKER: &str = "your command";

impl ResumeRequest {
    /// Whether `[finish] retry_command` was started for this request.
    pub fn is_retry_by_command(&self) -> bool {
        self.is_retry() && self.worker.as_deref() == Some(COMMAND_WORKER)
    }

    /// Whether this request lets the service call the provider again, which may charge.
    pub fn is_retry(&self) -> bool {
        self.action == ResumeKind::LetRetry
    }

    /// Returns true if this is a resume decision that ends the payment operation, and the payment service has yet to
    /// carry it out.
    pub fn waits_for_service(&self) -> bool {
        !self.is_retry() && self.state.is_open()
    }

    /// Describes the service's task, such as `record ch_15 as paid`.
    pub fn service_task_text(&self) -> String {
        let charge = self
            .provider_ref
            .as_ref()
            .map_or("the charge", |charge| charge.as_str());
        match self.action {
            ResumeKind::Adopt => format!("record {charge} as paid"),
            ResumeKind::Fail => format!("record {charge} as failed"),
            ResumeKind::Reverse => format!("record {charge} as failed and refunded"),
            ResumeKind::NotCharged => "record the payment as not charged".to_owned(),
            ResumeKind::LetRetry => "retry the payment".to_owned(),
        }
    }
}

impl RecordWithHistory {
    pub fn resume_request_awaiting_service(&self) -> Option<&ResumeRequest> {
        self.open_resume_request()
            .filter(|open| open.waits_for_service())
    }

    /// Returns the first resume decision or retry request that was stored after the one with this number.
    pub(crate) fn next_resume_request_after(
        &self,
        number: Option<ResumeId>,
    ) -> Option<&ResumeRequest> {
        self.resumes
            .iter()
            .filter(|decision| Some(decision.number) > number)
            .min_by_key(|decision| decision.number)
    }

    pub(crate) fn newest_resume_request_id(&self) -> Option<ResumeId> {
        self.resumes.iter().map(|decision| decision.number).max()
    }
}

/// Compares a resume decision with the database rows as they were read after the service's worker carried it out.
pub fn verify_resume_decision_applied(
    decision: &ResumeRequest,
    after: &RecordWithHistory,
) -> Vec<EffectVerification> {
    let record = &after.detail.record;
    let wanted = if decision.action == ResumeKind::Adopt {
        PaymentStatus::Succeeded
    } else {
        PaymentStatus::Failed
    };
    let charges = record
        .provider_ref
        .as_ref()
        .zip(decision.provider_ref.as_ref());
    let payment = match (&record.payment_status, charges) {
        (Some(status), _) if *status != wanted => {
            PlanEffectVerification::No(format!("payment is {status}"))
        }
        (_, Some((stored, decided))) if stored != decided => {
            PlanEffectVerification::No(format!("stored charge is {stored}"))
        }
        (Some(status), _) => PlanEffectVerification::Yes(format!("payment is {status}")),
        (None, _) => {
            PlanEffectVerification::NotKnown("no payment row is linked to this record".to_owned())
        }
    };
    let finished = if record.status == RecordStatus::Done {
        PlanEffectVerification::Yes("done".to_owned())
    } else {
        PlanEffectVerification::No(format!("record is {}", record.status))
    };
    vec![
        EffectVerification {
            asked: decision.service_task_text(),
            reported: payment,
        },
        EffectVerification {
            asked: "finish the record".to_owned(),
            reported: finished,
        },
    ]
}
