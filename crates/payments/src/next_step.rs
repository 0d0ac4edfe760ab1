//! The one next step of a payment, which the report, the lists, the checklist, tickets and plans all read.
//!
//! [`NextStep::choose`] takes a resume only from the recovery table. The balance says what is left to do where the table
//! has no step.

mod in_plan;
mod names;
mod of_purchase;

use serde::{Deserialize, Serialize};

use crate::balance::{Balance, State};
use crate::record::{Record, RecordDetail, RecordStatus};
use crate::recovery::{Decision, RecoveryStep, TableRow};
use crate::refusal::StepRefusal;
use crate::resume::{Correction, ResumeKind, UnchargedStep};
use crate::terms::{PaymentRowInsertTiming, UnattendedSteps};

pub use in_plan::StepInPlan;

/// What to do next about a payment. An incident is worked through in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NextStep {
    Resume(ResumeKind),
    /// Refund the extra charges that the balance names.
    Refund,
    Correct(Correction),
    /// A person has to find the payment at the provider, and state its charge or that there is none.
    State,
    /// A person has to decide, or to act in the application.
    Escalate,
    LookUp,
    /// The provider, a worker or the service has the next move.
    Wait,
    Nothing,
}

/// A next step with its reason. Screens and commands only choose the words for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Advice {
    pub step: NextStep,
    pub reason: Reason,
}

#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(
    clippy::large_enum_variant,
    reason = "it is made for one payment at a time"
)]
pub enum Reason {
    /// The recovery table's result for this payment.
    Table(RecoveryStep),
    /// A decision or a retry request is open, so the service has the next move.
    OpenRequest,
    /// A lookup in the background has shown the step. The text says why no stored lookup can be used.
    EarlierLookup(String),
    /// The customer may have bought the same again, as the text says.
    RepeatedPurchase(String),
    /// The verdict on the whole purchase.
    Purchase,
}

/// What an operator has already begun for a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Underway {
    Nothing,
    /// A decision or a retry waits for the service, and no plan can be made beside it.
    Request,
    /// The service is retrying, or an operator holds the record. Only a further retry has to wait for that.
    RetryOrHold,
}

impl Underway {
    /// Whether the step has to wait until what was begun has ended. A refusal does not, because the evidence then speaks
    /// against the request, which somebody may have to withdraw. A refusal for a lease says nothing about the evidence.
    pub fn holds_up(self, decision: &Decision) -> bool {
        let is_refused =
            matches!(decision.step, RecoveryStep::Refuse(_)) && decision.row != TableRow::Leased;
        match self {
            Self::Nothing => false,
            Self::Request => !is_refused && decision.step != RecoveryStep::NothingToDo,
            Self::RetryOrHold => decision.step == RecoveryStep::LetRetry,
        }
    }
}

impl NextStep {
    /// Derives the next step from the recovery table's decision, and from the balance if there is one.
    pub fn choose(
        detail: &RecordDetail,
        decision: &Decision,
        underway: Underway,
        balance: Option<&Balance>,
    ) -> Self {
        if underway.holds_up(decision) {
            return Self::Wait;
        }
        if check_resumable(detail, &decision.step).is_err() {
            return Self::Escalate;
        }
        let step = match decision.step {
            RecoveryStep::Adopt { .. } => Self::Resume(ResumeKind::Adopt),
            RecoveryStep::FinishAsFailed { .. } => Self::Resume(ResumeKind::Fail),
            RecoveryStep::FinishAsReversed { .. } => Self::Resume(ResumeKind::Reverse),
            RecoveryStep::FinishAsNotCharged => Self::Resume(ResumeKind::NotCharged),
            RecoveryStep::LetRetry => Self::Resume(ResumeKind::LetRetry),
            RecoveryStep::Correct { correction, .. } => Self::Correct(correction),
            RecoveryStep::Wait { .. } => Self::Wait,
            RecoveryStep::LookUpFirst { .. } => Self::LookUp,
            RecoveryStep::Refuse(ref refusal) if refusal.asks_for_statement => Self::State,
            RecoveryStep::Refuse(_) => Self::after_refusal(&detail.record, decision, balance),
            RecoveryStep::NothingToDo => balance.map_or(Self::Nothing, |balance| {
                Self::beside_finished_payment(balance.state)
            }),
        };
        // A resume goes first, because it puts the rows right. Anything else can wait until the customer has
        // their money back.
        let owes_refund = balance.is_some_and(|balance| !balance.refunds_owed().is_empty());
        if owes_refund && !step.is_resume() {
            return Self::Refund;
        }
        step
    }

    /// Returns the step of a payment for which the table has refused a resume.
    fn after_refusal(record: &Record, decision: &Decision, balance: Option<&Balance>) -> Self {
        // A lease ends by itself. A status that the mapping does not know stays until a person looks at it.
        let has_known_status = !matches!(record.status, RecordStatus::Unrecognised(_));
        if decision.row == TableRow::Leased && has_known_status {
            return Self::Wait;
        }
        let Some(balance) = balance else {
            return Self::Escalate;
        };
        if balance.is_refunded_charge_alone() {
            return Self::Nothing;
        }
        Self::set_by_money(balance).unwrap_or(Self::Escalate)
    }

    /// Returns the step of a payment that needs nothing itself. Another payment of its purchase may have a resume,
    /// which only a lookup of that one shows.
    fn beside_finished_payment(state: State) -> Self {
        if state == State::NotFinal {
            return Self::Wait;
        }
        if state.is_over() {
            return Self::Nothing;
        }
        if matches!(
            state,
            State::NotKnown | State::NotRecorded | State::RefundedStillOpen | State::Stuck
        ) {
            return Self::LookUp;
        }
        Self::Escalate
    }

    /// Returns what a plan would do, or `None` if this step cannot be planned.
    pub fn resume_kind(self) -> Option<ResumeKind> {
        match self {
            Self::Resume(kind) => Some(kind),
            Self::Correct(correction) => Some(correction.resume_kind()),
            Self::Refund
            | Self::State
            | Self::Escalate
            | Self::LookUp
            | Self::Wait
            | Self::Nothing => None,
        }
    }

    pub fn is_resume(self) -> bool {
        self.resume_kind().is_some()
    }

    pub fn correction(self) -> Option<Correction> {
        let Self::Correct(correction) = self else {
            return None;
        };
        Some(correction)
    }

    pub fn marks_paid(self) -> bool {
        self.resume_kind() == Some(ResumeKind::Adopt)
    }

    pub fn uncharged(self) -> Option<UnchargedStep> {
        self.resume_kind()?.uncharged()
    }

    /// Whether a plan for many payments has this step without being asked for it.
    pub fn fits_bulk_plan(self) -> bool {
        self.resume_kind().is_some_and(ResumeKind::records_a_charge)
    }

    /// Whether a correction in the same plan could hold this step up. A reversal waits for an approver anyway.
    pub fn goes_before_corrections(self) -> bool {
        matches!(self, Self::Resume(ResumeKind::Adopt | ResumeKind::Fail))
    }
}

impl UnattendedSteps {
    /// Returns what has to be set up before anybody carries this step out. A statement ends as paid or as not charged.
    pub fn setup_for_step(&self, step: NextStep) -> Option<&'static str> {
        if step == NextStep::State {
            return self
                .setup_for(ResumeKind::Adopt)
                .or(self.setup_for(ResumeKind::NotCharged));
        }
        self.setup_for(step.resume_kind()?)
    }
}

/// Refuses a resume that the evidence allows, but that nothing could carry out for this payment.
pub fn check_resumable(detail: &RecordDetail, step: &RecoveryStep) -> Result<(), StepRefusal> {
    if !step.ends_payment() && *step != RecoveryStep::LetRetry {
        return Ok(());
    }
    let ends_in_record = *step == RecoveryStep::FinishAsNotCharged
        || (matches!(step, RecoveryStep::FinishAsFailed { .. })
            && detail.mapping.fails_without_payment_row());
    let needs_payment =
        detail.mapping.payment_row == PaymentRowInsertTiming::First && !ends_in_record;
    if needs_payment && detail.record.payment.is_none() {
        return Err(StepRefusal::new(
            "The payment of this record is not known.",
            "Look it up in the provider's portal, and state its charge or none with unstuck resume --stated FILE.",
        ));
    }
    if let Some(instruction) = step.instruction(detail, None)
        && instruction.not_runnable.is_some()
    {
        return Err(StepRefusal::new(
            instruction.text_including_command(),
            "Finish the payment in your application, or correct the command.",
        ));
    }
    Ok(())
}
