//! Says which records without a charge a plan can end, before anybody has waited for their proof.

use std::borrow::Cow;

use crate::plan::{StepRefusal, current_recovery_decision};
use crate::record_history::RecordWithHistory;
use payments::application::Redelivery;
use payments::next_step::{NamedStep, NextStep, UnchargedStep, Underway, check_resumable};
use payments::policy::OperatorContext;
use payments::recovery::{RecoveryStep, step_once_proven};
use payments::terms::ResumeExecutor;
use payments::time::{Instant, Seconds};

/// Whether the operator has named the record, or has asked for all that allow a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Chosen {
    ByName,
    InGroup,
}

/// Why a record will not get the requested step, and what it needs instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    pub next: NextStep,
    pub why: String,
}

impl From<StepRefusal> for Obstacle {
    fn from(refusal: StepRefusal) -> Self {
        Self {
            next: NextStep::Escalate,
            why: refusal.to_string(),
        }
    }
}

impl RecordWithHistory {
    /// Returns the record as the recovery table sees it when this step is asked for by name.
    pub fn asking_for(&self, step: Option<NamedStep>) -> Cow<'_, Self> {
        let mut record = Cow::Borrowed(self);
        match step {
            Some(NamedStep::Uncharged(step)) => {
                record.to_mut().detail.terms.uncharged.requested = Some(step);
            }
            Some(NamedStep::Resend) => {
                record.to_mut().detail.terms.redelivery = Redelivery::Requested;
            }
            None => {}
        }
        record
    }

    /// Returns the step by which a group can end this record without a recoverer. The one that cannot charge comes first.
    pub fn step_in_group(&self, context: &OperatorContext, at: Instant) -> Option<UnchargedStep> {
        let terms = &self.detail.terms;
        if self.detail.record.provider_ref.is_some() {
            return None;
        }
        [UnchargedStep::NotCharged, UnchargedStep::LetRetry]
            .into_iter()
            .filter(|step| match step {
                UnchargedStep::NotCharged => terms.fail != ResumeExecutor::Service,
                UnchargedStep::LetRetry => terms.uncharged.retry_command.is_some(),
            })
            .find(|step| {
                self.check_uncharged_step(*step, Chosen::InGroup, context, at)
                    .is_ok()
            })
    }

    /// Checks that the step lacks nothing but its proof.
    pub fn check_uncharged_step(
        &self,
        step: UnchargedStep,
        chosen: Chosen,
        context: &OperatorContext,
        at: Instant,
    ) -> Result<(), Obstacle> {
        let detail = &self.asking_for(Some(NamedStep::Uncharged(step))).detail;
        if let Some(request) = self.open_resume_request() {
            let why = format!(
                "{} is {}, and has no result yet.",
                request.number,
                request.state.as_str()
            );
            return Err(Obstacle {
                next: NextStep::Wait,
                why,
            });
        }
        let decision = step_once_proven(
            detail,
            &self.evidence,
            &context.operator_as_lease_holder(),
            &context.policy,
            &context.provider_guarantees_for_record(&detail.record),
            at,
        );
        check_resumable(detail, &decision.step)?;
        let next = NextStep::choose(detail, &decision, Underway::Nothing, None);
        let why = match decision.step {
            _ if next.uncharged() == Some(step) && chosen == Chosen::ByName => return Ok(()),
            _ if next.uncharged() == Some(step) => return Ok(self.check_in_group(step)?),
            RecoveryStep::Refuse(refusal) => refusal.to_string(),
            RecoveryStep::Wait { why, .. } | RecoveryStep::LookUpFirst { why } => why,
            RecoveryStep::NothingToDo => "The record is done.".to_owned(),
            RecoveryStep::Adopt { .. }
            | RecoveryStep::FinishAsFailed { .. }
            | RecoveryStep::FinishAsReversed { .. }
            | RecoveryStep::FinishAsNotCharged
            | RecoveryStep::LetRetry
            | RecoveryStep::Correct { .. } => {
                let why = format!("Its step is to {}, in another plan.", next.label());
                return Err(Obstacle {
                    next: NextStep::Wait,
                    why,
                });
            }
        };
        Err(Obstacle { next, why })
    }

    fn check_in_group(&self, step: UnchargedStep) -> Result<(), StepRefusal> {
        let (terms, id) = (&self.detail.terms, &self.detail.record.id);
        let alone = format!(
            "plan it alone with unstuck resume {} {} --step {} --act",
            id.scope,
            id.key,
            step.kind().as_str()
        );
        match step {
            UnchargedStep::NotCharged
                if terms.fail == ResumeExecutor::Service
                    && terms.adopt != ResumeExecutor::Service =>
            {
                Err(StepRefusal::new(
                    "[finish.fail] is missing, so nothing says how a failed payment is written.",
                    "Add it, and run unstuck install --apply.",
                ))
            }
            UnchargedStep::LetRetry if terms.uncharged.retry_command.is_none() => {
                Err(StepRefusal::new(
                    "[finish] has no retry_command, with which your service would go on with a key.",
                    format!("Set it. If you run a recoverer instead, {alone}"),
                ))
            }
            UnchargedStep::LetRetry if let Some(payment) = self.repeated_by() => {
                Err(StepRefusal::new(
                    format!(
                        "The customer began payment {payment} of the same amount afterwards, and may have bought the same again."
                    ),
                    format!("If not, {alone}"),
                ))
            }
            UnchargedStep::NotCharged | UnchargedStep::LetRetry => Ok(()),
        }
    }

    /// Returns the pause after which another lookup advances the proof. Returns `None` if the proof is complete, or if the
    /// last possible attempt is so recent that one pause is not enough.
    pub fn pause_for_proof(&self, context: &OperatorContext) -> Option<Seconds> {
        let RecoveryStep::Wait { look_again, .. } = current_recovery_decision(self, context).step
        else {
            return None;
        };
        let demanded = self
            .detail
            .terms
            .plan_facts
            .as_ref()
            .and_then(|facts| facts.absence_gap);
        let pause = context
            .policy
            .not_found_gap
            .max(demanded.unwrap_or_default());
        let now = self.at.max(self.newest_provider_look_up()?.started_at);
        (look_again <= pause.after(now)).then_some(pause)
    }
}
