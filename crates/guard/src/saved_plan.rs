//! A plan that outlives the process that made it: `unstuck resume` saves it, and `--apply` carries it out.
//!
//! A saved plan authorises nothing. It holds the hash of each step's [`Plan`](crate::plan::Plan), and a step runs
//! only if a plan drawn from a new lookup has the same hash.

mod bulk;
mod completion;
mod confirmed;
mod draft;
mod file;
mod progress;
mod proposal;
mod rest;
mod result;
mod retried;
mod review;
mod summary;
mod webhooks;

use std::fmt;
use std::str::FromStr;

use payments::next_step::NextStep;
use payments::resume::ResumeKind;
use serde::{Deserialize, Serialize};

use crate::approval::{ApprovalRequest, ApprovalState};
use crate::plan::StepRefusal;
use crate::plan_line::{PlanLine, planned_correction, planned_statement};
use crate::record_history::RecordWithHistory;
use payments::evidence::{Evidence, Statement};
use payments::ids::{Operator, OrderId, PaymentId, PlanHash, RecordId, Version};
use payments::policy::OperatorContext;
use payments::time::{Instant, Now, age, format_time_of_day};

pub use bulk::{BulkSelection, exclude_unbatchable_steps, select_bulk_steps};
pub use completion::VerifiedPlanStepOutcome;
pub use confirmed::{ConfirmedPlan, FirstOrContinuedRun, PlanStepNextAction};
pub use draft::{ApprovalStanding, DraftPlan};
pub use file::PlanFileError;
pub use progress::BulkTaskProgress;
pub use proposal::ProposedRecoveryStep;
pub use rest::{ChargedLeftOut, LeftOut, LeftOutReason, PurchasesInState};
pub use result::{PlanStepReport, PlanStepResult, PlanStepStatus};
pub use retried::RetryEffect;
pub use review::{ApprovalReview, ApprovalReviewDecision, ApprovalVerdict};
pub use summary::{PlanEffects, PlanSummary, Subtotal};
pub use webhooks::{UnwantedRetry, WebhookNotes};

/// The maximum number of steps in one plan.
pub const MAX_PLAN_STEPS: usize = 10_000;

/// The number of hexadecimal digits in a plan's id.
const PLAN_ID_HEX_DIGITS: usize = 16;

/// The id of a saved plan, which is the first digits of the SHA-256 hash of its file. The operator types this id in
/// place of the confirmation phrase.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlanId(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a plan id must be {PLAN_ID_HEX_DIGITS} hexadecimal digits, as printed by unstuck resume")]
pub struct BadPlanId;

impl FromStr for PlanId {
    type Err = BadPlanId;

    fn from_str(text: &str) -> Result<Self, BadPlanId> {
        if text.len() == PLAN_ID_HEX_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            Ok(Self(text.to_ascii_lowercase()))
        } else {
            Err(BadPlanId)
        }
    }
}

impl fmt::Display for PlanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl PlanId {
    /// Appends the plan id to the reason text of an approval request, so that an approver finds the request in the
    /// database.
    pub fn append_to_approval_reason(&self, reason: &str) -> String {
        format!("{} [plan {self}]", reason.trim())
    }

    /// Returns the plan id in an approval request's reason text, if [`PlanId::append_to_approval_reason`] appended one.
    pub fn parse_from_reason(reason: &str) -> Option<Self> {
        let (_, id) = reason.strip_suffix(']')?.rsplit_once(" [plan ")?;
        id.parse().ok()
    }

    /// Returns a reason without the plan id that [`PlanId::append_to_approval_reason`] appended.
    pub fn strip_from_reason<'r>(&self, reason: &'r str) -> &'r str {
        reason
            .strip_suffix(&self.append_to_approval_reason(""))
            .unwrap_or(reason)
    }

    /// Whether `reason` was made by [`PlanId::append_to_approval_reason`] with this id.
    pub fn is_suffix_of_audit_reason(&self, reason: &str) -> bool {
        reason.ends_with(&self.append_to_approval_reason(""))
    }
}

/// The database, environment and operator of a plan. It can be applied only there, and only by that
/// operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanOrigin {
    database: String,
    environment: String,
    operator: Operator,
    login: String,
}

impl PlanOrigin {
    pub fn new(database: &str, context: &OperatorContext) -> Self {
        Self {
            database: database.to_owned(),
            environment: context.environment.name.clone(),
            operator: context.operator.clone(),
            login: context.role.clone(),
        }
    }
}

impl fmt::Display for PlanOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} (database user {}) in database {} of environment {}",
            self.operator, self.login, self.database, self.environment
        )
    }
}

/// One step of a saved plan, which makes one change to one idempotency record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedPlanStep {
    pub id: RecordId,
    pub step: ResumeKind,
    pub version: Version,
    /// The id of the payment's order, as it was known when this step was planned.
    pub order: Option<OrderId>,
    /// The payment's order id, if the operator supplied it by hand.
    pub named_order: Option<OrderId>,
    /// The payment that only its charge ties to this record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tied_payment: Option<PaymentId>,
    /// The hash of this step's plan. It covers the row versions, the table mapping, the change and what the provider
    /// reported.
    pub hash: PlanHash,
    pub promises: Vec<PlanLine>,
    /// The time at which the step was planned, by the database's clock. An identical step that was carried out before
    /// this time belongs to another plan.
    #[serde(default)]
    pub planned_at: Instant,
    /// The hash of the guarded database functions that were installed when this step was planned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mapping: Option<String>,
    /// The lookup with which a step of a large plan asks for approval. Asking writes no payment, so it needs no other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lookup: Option<Box<Evidence>>,
}

impl SavedPlanStep {
    /// Returns the next step that this step carries out. Steps of one kind write the same rows.
    pub fn kind(&self) -> NextStep {
        match planned_correction(&self.promises) {
            Some(notice) => NextStep::Correct(notice.correction),
            None => NextStep::Resume(self.step),
        }
    }

    /// Checks whether this step, whose request `waits`, may be carried out without approval (break-glass) at `at`, by
    /// the database's clock.
    pub fn check_break_glass(
        &self,
        waits: &ApprovalRequest,
        at: Instant,
    ) -> Result<(), StepRefusal> {
        let why = match (self.kind(), waits.break_glass_from) {
            _ if self.statement().is_some() => "A statement cannot skip approval.",
            (NextStep::Resume(ResumeKind::Adopt), Some(from)) if at >= from => return Ok(()),
            (NextStep::Resume(ResumeKind::Adopt), Some(from)) => {
                return Err(StepRefusal::new(
                    format!("An approver may still respond to {} in time.", waits.number),
                    format!(
                        "From {} you can continue without approval by giving an incident id.",
                        format_time_of_day(from)
                    ),
                ));
            }
            (NextStep::Resume(ResumeKind::Adopt), None) => "This request cannot skip approval.",
            (NextStep::Correct(_), _) => "A correction cannot skip approval.",
            _ => {
                "This step cannot skip approval. Break-glass can only mark a payment as paid with an existing charge."
            }
        };
        Err(StepRefusal::new(
            why,
            "Wait for the approver, or escalate the record.",
        ))
    }

    /// Returns the plan's lookup if this step can only ask for approval, and that lookup is still the record's newest.
    /// It must stay recent enough while its batch is sent.
    pub fn lookup_for_request(
        &self,
        record: &RecordWithHistory,
        context: &OperatorContext,
    ) -> Option<&Evidence> {
        let lookup = self.lookup.as_deref()?;
        let mut requests = record.approvals.iter();
        let longest = context.policy.evidence_freshness.0 * 4 / 5;
        let is_usable = lookup.is_from_saved_evidence()
            && requests.all(|request| request.state != ApprovalState::Approved)
            && age(lookup.started_at, record.at).0 < longest
            && (record.evidence.iter()).all(|other| other.started_at <= lookup.started_at);
        is_usable.then_some(lookup)
    }

    pub fn statement(&self) -> Option<&Statement> {
        planned_statement(&self.promises)
    }

    /// Whether the step rests on a stated `none`.
    pub fn denies_charge(&self) -> bool {
        self.statement().is_some_and(Statement::denies_charge)
    }

    pub fn retries_by_command(&self) -> bool {
        crate::plan_line::retries_by_command(&self.promises)
    }

    pub fn resends_webhook(&self) -> bool {
        crate::plan::planned_resend(&self.promises).is_some()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedPlan {
    origin: PlanOrigin,
    made_at: Instant,
    expires_at: Instant,
    steps: Vec<SavedPlanStep>,
    summary: PlanSummary,
    /// The id of the file that the plan was read from. Only [`SavedPlan::decode`] sets it.
    #[serde(skip)]
    file_id: Option<PlanId>,
}

impl SavedPlan {
    /// Makes a plan from the proposed recovery steps that can be carried out. The other proposals are listed as the
    /// plan's exceptions.
    pub fn new(
        origin: PlanOrigin,
        proposals: &[ProposedRecoveryStep],
        context: &OperatorContext,
        now: Now,
    ) -> Self {
        let steps: Vec<SavedPlanStep> = proposals
            .iter()
            .filter_map(|one| one.planned.clone())
            .collect();
        Self {
            summary: PlanSummary::from_proposals(proposals),
            file_id: None,
            origin,
            made_at: now.0,
            expires_at: context.policy.plan_life.after(now.0),
            steps,
        }
    }

    #[must_use]
    pub fn leaving_out(mut self, left_out: LeftOut) -> Self {
        self.summary.left_out = left_out;
        self
    }

    pub fn steps(&self) -> &[SavedPlanStep] {
        &self.steps
    }

    /// Returns the plan's step, if it has exactly one.
    pub fn only_step(&self) -> Option<&SavedPlanStep> {
        self.steps.first().filter(|_| self.steps.len() == 1)
    }

    pub fn summary(&self) -> &PlanSummary {
        &self.summary
    }

    pub fn expires_at(&self) -> Instant {
        self.expires_at
    }

    /// Returns true if the plan has expired, so that no run of it may start. A clock that was set back also expires the
    /// plan.
    pub fn is_expired(&self, now: Now) -> bool {
        !(self.made_at..=self.expires_at).contains(&now.0)
    }

    /// Refuses a plan that was made somewhere else or by somebody else.
    pub(crate) fn check_same_operator_and_database(
        &self,
        here: &PlanOrigin,
    ) -> Result<(), StepRefusal> {
        if self.origin == *here {
            return Ok(());
        }
        Err(StepRefusal::unapplied(
            format!("The plan was made by {}, but you are {here}.", self.origin),
            "Make your own plan in this environment.",
        ))
    }
}

/// A plan's id is a hash of its file, so a new count must be absent from the files of earlier releases.
fn is_zero<T: Default + PartialEq>(count: &T) -> bool {
    *count == T::default()
}
