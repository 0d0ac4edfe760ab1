//! The guard for every change. A [`Plan`] says what will happen, and [`Plan::authorise`] checks it again
//! on freshly read facts.
//!
//! That is the only way to get an [`Armed`], which the store takes by value. An unguarded change is
//! therefore a type error, and a plan can be used only once.

use std::fmt::Display;

use super::action::{ConfirmationLevel, GuardedChange, RequestedAction};
use super::approval::request::{ApprovalRequest, ApprovalRequirement, ApprovalState, StoredPlan};
use super::record_history::RecordWithHistory;
use payments::evidence::Evidence;
use payments::fingerprint;
use payments::ids::{Attempt, PlanHash, RecordId};
use payments::policy::{OperatorContext, Policy};
use payments::record::Record;
use payments::resume::NamedStep;
use payments::time::Instant;

mod arm;
mod assumptions;
mod binding;
mod command;
mod draw;
pub mod expect;
mod finishing;
mod hash;
mod hold;
mod last_look;
mod pending_command;
mod phrase;
mod resume;
mod writes;

pub(super) use assumptions::describe_guarantees;
pub(super) use binding::{
    check_mapping_and_order_unchanged, plan_hash_inputs_for_mapping_and_order,
};
pub use command::GuardedCallArguments;
pub(super) use draw::plan_action;
pub use draw::plan_requested_action;
pub use expect::{ExpectedPaymentValues, PlanAssumptions, RetriedPurchase};
pub(super) use finishing::{Finishing, expected_order_version};
pub(super) use hash::order_id_hash_input;
pub use payments::refusal::StepRefusal;
pub use pending_command::planned_resend;
pub(super) use pending_command::{
    COMMAND_HASH_PREFIX, named_step, plan_hash_part_for_external_command, redelivers,
};
pub use pending_command::{PendingExternalCommand, planned_external_command};
pub use phrase::ConfirmationPhrase;
pub(super) use resume::plan_resume;
pub(super) use writes::planned_writes;
pub use writes::{PlannedWrite, WrittenRow};

/// The message with which an expired plan is refused.
pub const PLAN_EXPIRED_MESSAGE: &str = "The plan has expired.";

/// A plan for one change to one idempotency record at one version. It is not `Clone`, because authorising the plan
/// consumes it.
#[derive(Debug)]
pub struct Plan {
    request: RequestedAction,
    /// The step that the operator has asked for by name.
    named: Option<NamedStep>,
    change: GuardedChange,
    record: Record,
    attempt: Option<Attempt>,
    promises: Vec<super::plan_line::PlanLine>,
    wording: PlanAssumptions,
    hash: PlanHash,
    hashed: Vec<String>,
    /// The hash of the installed database functions that the plan was made for.
    mapping: Option<String>,
    rests_on: Option<Box<Evidence>>,
    need: ApprovalRequirement,
    made_at: Instant,
    expires_at: Instant,
    phrase: ConfirmationPhrase,
}

/// The values that the operator types to confirm a plan, such as the reason, the ticket and the confirmation phrase.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OperatorInput {
    pub reason: String,
    pub ticket: String,
    pub phrase: String,
    /// The person to whom the payment record is escalated. If this is empty, anyone can claim the record.
    pub owner: String,
    /// The incident that justifies continuing without approval (break-glass), which is possible only for `adopt`. It is
    /// empty in all other cases.
    pub incident: String,
}

impl OperatorInput {
    pub fn check_reason(&self, policy: &Policy) -> Result<(), StepRefusal> {
        let letters = count_alphanumerics(&self.reason);
        if letters < policy.reason_min {
            return Err(StepRefusal::new(
                format!(
                    "The reason has {letters} letters, and at least {} are needed.",
                    policy.reason_min
                ),
                "Describe what you observed, not the action.",
            ));
        }
        Ok(())
    }

    pub fn check_reason_and_ticket(&self, policy: &Policy) -> Result<(), StepRefusal> {
        self.check_reason(policy)?;
        if !policy.ticket_pattern.accepts(self.ticket.trim()) {
            return Err(StepRefusal::new(
                "The ticket is not a valid incident or ticket id.",
                "Enter an id such as INC-2291.",
            ));
        }
        Ok(())
    }

    /// Checks the incident that justifies break-glass.
    pub fn check_incident(&self, policy: &Policy) -> Result<(), StepRefusal> {
        if !policy.ticket_pattern.accepts(self.incident.trim()) {
            return Err(StepRefusal::new(
                "That is not a valid incident or ticket id.",
                "Type an id such as INC-2291.",
            ));
        }
        Ok(())
    }

    /// Whether the operator asks to go on without approval.
    pub(crate) fn breaks_glass(&self) -> bool {
        !self.incident.trim().is_empty()
    }
}

/// A change that has passed every safety check. Only [`Plan::authorise`] creates one, and executing the change consumes
/// it.
#[derive(Debug)]
pub struct Armed {
    arguments: GuardedCallArguments,
    change: GuardedChange,
    /// The provider lookup that the plan was based on.
    rests_on: Option<Box<Evidence>>,
}

impl Armed {
    /// Returns the arguments of the database function that executes this change.
    pub fn database_command(&self) -> &GuardedCallArguments {
        &self.arguments
    }

    pub fn authorised_change(&self) -> &GuardedChange {
        &self.change
    }

    pub fn record_id(&self) -> RecordId {
        self.arguments.record_id()
    }
}

impl Plan {
    pub fn request(&self) -> RequestedAction {
        self.request
    }

    pub fn planned_change(&self) -> &GuardedChange {
        &self.change
    }

    /// Returns the idempotency record as it was when the plan was made.
    pub fn record(&self) -> &Record {
        &self.record
    }

    /// Returns the plan's effects, in order.
    pub fn planned_effects(&self) -> &[super::plan_line::PlanLine] {
        &self.promises
    }

    /// Returns the plan's assumptions and guarantees.
    pub fn assumptions_and_guarantees(&self) -> &PlanAssumptions {
        &self.wording
    }

    /// Returns the hash of everything that the plan depends on.
    pub fn hash(&self) -> &PlanHash {
        &self.hash
    }

    /// Returns the hash of the installed database functions that the plan was made for.
    pub(crate) fn installed_functions_hash(&self) -> Option<&str> {
        self.mapping.as_deref()
    }

    /// Returns whether approval is needed, and why.
    pub fn approval_requirement(&self) -> &ApprovalRequirement {
        &self.need
    }

    /// Returns this operator's approval request for this plan: an approved one, or else the newest
    /// that is waiting.
    pub(crate) fn operators_open_approval_request<'f>(
        &self,
        record: &'f RecordWithHistory,
        context: &OperatorContext,
    ) -> Option<&'f ApprovalRequest> {
        let mine = |request: &&ApprovalRequest| {
            request.plan_hash == self.hash
                && request.operator == context.operator
                && request.session_user == context.role
        };
        let of = |state: ApprovalState| {
            record
                .approvals
                .iter()
                .filter(mine)
                .find(|request| request.state == state)
        };
        of(ApprovalState::Approved).or_else(|| of(ApprovalState::Waiting))
    }

    /// Returns the complete plan, as it is stored for the approver.
    pub fn to_stored_plan(&self) -> StoredPlan {
        let (expect, failure_reason) = self.expected_payment_values();
        StoredPlan {
            hash: self.hash.clone(),
            hashed: self.hashed.clone(),
            action: self.change.as_str().to_owned(),
            change: self.change.clone(),
            // The error may name the customer, and a stored plan is kept for good.
            record: Record {
                service_error: None,
                ..self.record.clone()
            },
            promises: self.promises.clone(),
            wording: self.wording.clone(),
            expect,
            failure_reason,
            need: self.need.clone(),
            made_at: self.made_at,
            mapping: self.mapping.clone(),
            group: None,
        }
    }

    /// Returns the time at which the plan expires.
    pub fn expires_at(&self) -> Instant {
        self.expires_at
    }

    pub fn confirmation_phrase(&self) -> &ConfirmationPhrase {
        &self.phrase
    }

    /// Checks the reason that the operator entered, and the ticket if the change needs one.
    pub fn check_reason_and_ticket(
        &self,
        input: &OperatorInput,
        policy: &Policy,
    ) -> Result<(), StepRefusal> {
        match self.change.required_confirmation_level() {
            ConfirmationLevel::PlanLine => Ok(()),
            ConfirmationLevel::Reason => input.check_reason(policy),
            ConfirmationLevel::Phrase => input.check_reason_and_ticket(policy),
        }
    }
}

pub fn hash_plan_parts(parts: &[impl Display]) -> PlanHash {
    PlanHash::new(fingerprint::sha256(parts))
}

/// Counts the letters and digits in the reason that an operator gives. The policy setting `reason_min` is measured in
/// the same way.
pub fn count_alphanumerics(reason: &str) -> usize {
    reason
        .chars()
        .filter(|letter| letter.is_alphanumeric())
        .count()
}
