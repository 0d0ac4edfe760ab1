//! The effects of a plan, line by line, and their verification after the change.
//!
//! The plan and the result page show the same list, so every planned effect is verified and nothing
//! else is claimed.

use serde::{Deserialize, Serialize};

use super::approval::request::ApprovalState;
use payments::application::CommandLine;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Holder, Operator, OrderId, PlanHash, ProviderRef, ResumeId,
    Version,
};
use payments::payment::PaymentStatus;
use payments::terms::{DirectWriteSupport, ResumeEffectOnOrder};
use payments::time::{self, Instant, Seconds};

mod order;
mod read_back;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PlanLine {
    /// The provider is asked with GET, nothing else.
    AskProvider {
        /// The provider's name, as shown.
        provider: String,
    },
    /// A new look-up is stored.
    EvidenceKept { newest: Option<EvidenceId> },
    /// The lease is taken: the fencing token grows by one.
    LeaseTaken { from: Attempt },
    /// No charge is made, and the existing one is used.
    NoCharge {
        provider_ref: ProviderRef,
        /// The provider's report about it, with its time.
        #[serde(rename = "said")]
        reported: String,
    },
    /// The payment ends in this state.
    PaymentEnds {
        status: PaymentStatus,
        provider_ref: ProviderRef,
    },
    /// The service writes its payment row last, so the row is inserted in this state.
    PaymentInserted {
        status: PaymentStatus,
        provider_ref: ProviderRef,
        order: Option<OrderId>,
    },
    /// The payment is already in this final state, and is not written.
    PaymentStays { status: PaymentStatus },
    /// The effect on the operation's order.
    Order {
        order: OrderId,
        effect: ResumeEffectOnOrder,
    },
    /// A decision is stored; the service's own code ends the payment in this state.
    Decided {
        status: PaymentStatus,
        /// The operation's newest decision before this one.
        #[serde(default)]
        newest: Option<ResumeId>,
    },
    /// The application's own step follows the decision. It is free to refund the charge.
    ApplicationMayRefund,
    /// The team's command is run once, after the decision is stored.
    RunCommand {
        command: CommandLine,
        /// The operation's newest decision before this one.
        newest: Option<ResumeId>,
    },
    /// The record is done and replays this code.
    RecordDone {
        /// The code clients get from now on, where the mapping sets one.
        code: Option<i32>,
    },
    /// A person holds the lease.
    HeldBy { holder: Holder, length: Seconds },
    /// A person's hold is logged. The service's workers do not see it.
    AdvisoryHold {
        holder: Holder,
        length: Seconds,
        /// Whether `[finish.hold]` could make the hold binding.
        #[serde(default)]
        direct_writes: DirectWriteSupport,
    },
    /// Nobody holds the lease.
    LeaseFree,
    /// An advisory hold ends. The service's lease is not touched.
    AdvisoryHoldEnds,
    /// Text is appended to the audit log.
    Written {
        what: String,
        /// The action's word in the log.
        action: String,
        /// The database time at which the record was read for the plan. Older entries are not this
        /// text.
        after: Instant,
    },
    /// The payment ends as FAILED, with no charge.
    EndsUncharged,
    /// The service's recoverer may retry.
    #[serde(rename = "HandedBack")]
    RetryRequested {
        /// The newest retry request or decision before this one.
        newest: Option<ResumeId>,
    },
    /// No recoverer can claim the retry request any more.
    Withdrawn { resume: ResumeId },
    /// A decision that ends the operation is no longer offered to the service.
    DecisionWithdrawn { resume: ResumeId },
    /// A plan is stored for approval.
    Asked {
        plan: PlanHash,
        /// The newest request before.
        newest: Option<ApprovalId>,
    },
    /// Record and payment stay as they are.
    Untouched { version: Version },
    /// An approval request is answered or withdrawn.
    Answered {
        request: ApprovalId,
        state: ApprovalState,
    },
    /// The person who asked may carry the plan out.
    MayAct {
        request: ApprovalId,
        asker: Operator,
    },
}

/// The result of verifying one effect after the change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EffectCheckResult {
    Yes(String),
    No(String),
    /// The record does not show whether it happened.
    NotKnown(String),
}

impl PlanLine {
    /// Returns the text of the line, for the plan and for the result page.
    pub fn description(&self) -> String {
        match self {
            Self::AskProvider { provider } => {
                format!("ask {provider} what happened: read only, no charge, no state change")
            }
            Self::EvidenceKept { .. } => "store the response as evidence".to_owned(),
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
                    .map(|order| format!(" of order {order}"))
                    .unwrap_or_default();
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
            Self::RunCommand { command, .. } => format!(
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
                    DirectWriteSupport::Possible { .. } => " (the mapping has no [finish.hold])",
                    DirectWriteSupport::Impossible => "",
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
                format!("withdraw decision {resume}: your service can no longer claim it")
            }
            Self::Written { what, .. } => format!("append the {what} to the audit log"),
            Self::EndsUncharged => "payment becomes FAILED: nothing was charged".to_owned(),
            Self::RetryRequested { .. } => {
                "the service's recoverer looks up again and may CHARGE with the SAME provider key"
                    .to_owned()
            }
            Self::Withdrawn { resume } => {
                format!("withdraw {resume}: no recoverer can claim it, so it causes no charge")
            }
            Self::Asked { plan, .. } => {
                format!(
                    "submit the complete plan {} for approval",
                    plan.short_plan_hash()
                )
            }
            Self::Untouched { version } => format!(
                "the record and payment are unchanged (version {})",
                version.short_version_hash()
            ),
            Self::Answered {
                request,
                state: ApprovalState::Withdrawn,
            } => {
                format!("withdraw {request}: it can no longer be approved")
            }
            Self::Answered { request, state } => format!("{request} is {}", state.as_str()),
            Self::MayAct { asker, .. } => {
                format!("{asker} may carry out the plan for a short time")
            }
        }
    }
}
