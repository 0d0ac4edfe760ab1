//! The effects of a plan, line by line, and their verification after the change.
//!
//! The plan and the result page show the same list, so every planned effect is verified and nothing
//! else is claimed.

use serde::{Deserialize, Serialize};

use super::approval::request::ApprovalState;
use payments::application::ResumeCommand;
use payments::evidence::Statement;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Holder, OrderId, ProviderRef, ResumeId, Version,
};
use payments::payment::PaymentStatus;
use payments::record::ResumeEffectOnOrder;
use payments::terms::ServiceRowWriteSupport;
use payments::time::{self, Instant, Seconds};

mod correction;
mod order;
mod read_back;

pub use correction::CorrectionNotice;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlanLine {
    /// The payment is looked up at the provider with GET requests, and nothing else is sent.
    AskProvider {
        /// The provider's name, as the plan displays it.
        provider: String,
    },
    /// The result of a new provider lookup is stored in the database.
    EvidenceKept { newest: Option<EvidenceId> },
    /// The plan rests on a person's statement.
    Stated(Statement),
    /// The plan is a correction.
    Correction(CorrectionNotice),
    /// The idempotency record's lease is taken over, which increments its fencing token.
    LeaseTaken { from: Attempt },
    /// The customer is not charged again, because the provider's existing charge is used.
    NoCharge {
        provider_ref: ProviderRef,
        /// What the provider reported about the charge, and when.
        #[serde(rename = "said")]
        reported: String,
    },
    /// After the change, the payment has this status and this provider charge id.
    PaymentEnds {
        status: PaymentStatus,
        provider_ref: ProviderRef,
    },
    /// The payment row is inserted with this status, because the service writes that row only when it completes a
    /// payment.
    PaymentInserted {
        status: PaymentStatus,
        provider_ref: ProviderRef,
        order: Option<OrderId>,
    },
    /// The payment is already in this final state, and is not written.
    PaymentStays { status: PaymentStatus },
    /// The effect that the resume has on the order that the payment is for.
    Order {
        order: OrderId,
        effect: ResumeEffectOnOrder,
    },
    /// A resume decision is stored, and the payment service's own code then gives the payment this final status.
    Decided {
        status: PaymentStatus,
        /// The id of the payment operation's newest resume decision before this one.
        #[serde(default)]
        newest: Option<ResumeId>,
    },
    /// After the resume decision, the team's application completes the payment with its own code, which is free to
    /// refund the charge.
    ApplicationMayRefund,
    /// The team's configured external command is run once, after the resume decision has been stored.
    RunCommand {
        command: ResumeCommand,
        /// The id of the payment operation's newest earlier resume decision, if there is one.
        newest: Option<ResumeId>,
    },
    /// The idempotency record is marked as done, and a client's retry gets the response code `code`.
    RecordDone {
        /// The HTTP status code that the idempotency record replays to clients from now on, if the table mapping sets
        /// one.
        code: Option<i32>,
    },
    /// An operator holds the idempotency record's lease for the given duration.
    HeldBy { holder: Holder, length: Seconds },
    /// The operator's hold on the payment is written to the audit log, but the payment service's workers do not see it.
    AdvisoryHold {
        holder: Holder,
        length: Seconds,
        /// Whether configuring `[finish.hold]` could make the service's workers respect the operator's hold.
        #[serde(default)]
        direct_writes: ServiceRowWriteSupport,
    },
    /// The idempotency record's lease is free: nobody holds it.
    LeaseFree,
    /// The operator's advisory hold on the payment ends. The payment service's own lease is not changed.
    AdvisoryHoldEnds,
    /// The plan appends an entry with this text to the audit log.
    Written {
        what: String,
        /// The name under which the action appears in the audit log.
        action: String,
        /// The database time at which the record was read for the plan. Audit log entries older than this cannot be the
        /// planned entry.
        after: Instant,
    },
    /// The payment is marked as FAILED, and the customer is not charged.
    EndsUncharged,
    /// A retry request is stored, which allows the service's recovery worker to retry the payment.
    #[serde(rename = "HandedBack")]
    RetryRequested {
        /// The id of the newest retry request or resume decision before this request.
        newest: Option<ResumeId>,
    },
    /// A retry request is stored for the command that follows, which charges the customer.
    RetryByCommand {
        newest: Option<ResumeId>,
        /// The version that the order and its other payments must still have.
        purchase: Option<Version>,
    },
    /// The retry request is withdrawn, so no recovery worker can claim it any more.
    Withdrawn { resume: ResumeId },
    /// A resume decision that would finish the payment is withdrawn, so the payment service can no longer claim it.
    DecisionWithdrawn { resume: ResumeId },
    /// An approval request is approved, refused or withdrawn.
    Answered {
        request: ApprovalId,
        state: ApprovalState,
    },
}

/// The result of checking, after a change, whether one of its planned effects took place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlanEffectVerification {
    Yes(String),
    No(String),
    /// The payment record does not show whether the planned effect took place.
    NotKnown(String),
}

/// Returns the notice of a plan that is a correction.
pub fn planned_correction(lines: &[PlanLine]) -> Option<&CorrectionNotice> {
    lines.iter().find_map(|line| {
        let PlanLine::Correction(notice) = line else {
            return None;
        };
        Some(notice)
    })
}

/// Returns the statement on which a plan rests.
pub fn planned_statement(lines: &[PlanLine]) -> Option<&Statement> {
    let [PlanLine::Stated(statement), ..] = lines else {
        return None;
    };
    Some(statement)
}

/// Whether a plan runs `[finish] retry_command`.
pub fn retries_by_command(lines: &[PlanLine]) -> bool {
    matches!(lines, [PlanLine::RetryByCommand { .. }, ..])
}

impl PlanLine {
    /// Returns the text of the line, for the plan and for the result page.
    pub fn description(&self) -> String {
        match self {
            Self::AskProvider { provider } => {
                format!("ask {provider} what happened: read only, no charge, no state change")
            }
            Self::EvidenceKept { .. } => "store the response as evidence".to_owned(),
            Self::Stated(statement) => format!("STATED, not proven: {statement}"),
            Self::Correction(notice) => format!("CORRECTION: {}", notice.description()),
            Self::LeaseTaken { from } => {
                format!(
                    "take the lease (attempt {} -> {})",
                    from.0,
                    from.0.saturating_add(1)
                )
            }
            Self::NoCharge {
                provider_ref,
                reported,
            } => {
                format!("NO new charge: {reported} {provider_ref}")
            }
            Self::PaymentEnds {
                status,
                provider_ref,
            } => format!("payment becomes {status} with {provider_ref}"),
            Self::PaymentInserted {
                status,
                provider_ref,
                order,
            } => {
                let of_order = order
                    .as_ref()
                    .map_or_default(|order| format!(" of order {order}"));
                format!("insert a payment{of_order}: {status} with {provider_ref}")
            }
            Self::PaymentStays { status } => format!("payment stays {status}"),
            Self::Order { order, effect } => order::describe_order_effect(effect, order),
            Self::Decided { status, .. } => {
                format!(
                    "store the decision and change no row: your service has to record the payment as {status}"
                )
            }
            Self::ApplicationMayRefund => {
                "your application MAY REFUND the charge if it cannot complete the order".to_owned()
            }
            Self::RunCommand {
                command: command @ ResumeCommand::Resend(_),
                ..
            } => format!("resend the webhook once: {command}"),
            Self::RunCommand {
                command: ResumeCommand::Team(command),
                ..
            } => format!(
                "run your command once, for at most {}: {command}",
                time::format_duration(command.timeout)
            ),
            Self::RecordDone { code: None } => {
                "record done: client retries stop getting 409".to_owned()
            }
            Self::RecordDone { code: Some(code) } => {
                format!("record done, stored response {code}: client retries stop getting 409")
            }
            Self::HeldBy { holder, length } => {
                format!(
                    "{holder} holds the lease for {}: no worker or retry takes it",
                    time::format_duration(*length)
                )
            }
            Self::AdvisoryHold {
                holder,
                length,
                direct_writes,
            } => {
                let remedy = match direct_writes {
                    ServiceRowWriteSupport::Possible { .. } => {
                        " (the mapping has no [finish.hold])"
                    }
                    ServiceRowWriteSupport::Impossible => "",
                };
                format!(
                    "advisory hold by {holder} for {}: it keeps other operators away, but NOT your service's workers{remedy}",
                    time::format_duration(*length)
                )
            }
            Self::LeaseFree => "free the lease: your service may take it again".to_owned(),
            Self::AdvisoryHoldEnds => {
                "the advisory hold ends: other operators may act again".to_owned()
            }
            Self::DecisionWithdrawn { resume } => {
                format!(
                    "withdraw {}: your service can no longer claim it",
                    resume.in_words()
                )
            }
            Self::Written { what, .. } => format!("append the {what} to the audit log"),
            Self::EndsUncharged => "payment becomes FAILED: nothing was charged".to_owned(),
            Self::RetryRequested { .. } => {
                "the service's recoverer looks up again and may CHARGE with the SAME provider key"
                    .to_owned()
            }
            Self::RetryByCommand { .. } => {
                "the customer will be CHARGED: your service goes on with the SAME provider key"
                    .to_owned()
            }
            Self::Withdrawn { resume } => {
                format!(
                    "withdraw {}: no recoverer can claim it, so it causes no charge",
                    resume.in_words()
                )
            }
            Self::Answered {
                request,
                state: ApprovalState::Withdrawn,
            } => {
                format!("withdraw {request}: it can no longer be approved")
            }
            Self::Answered { request, state } => format!("{request} is {}", state.as_str()),
        }
    }
}
