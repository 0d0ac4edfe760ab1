//! Says which records without a charge a plan can end, before anybody has waited for their proof.

use crate::advice::DecisionRequest;
use crate::plan::StepRefusal;
use crate::record_history::RecordWithHistory;
use payments::command_line::CommandLine;
use payments::evidence::ObservedCharge;
use payments::next_step::{NextStep, Underway, check_resumable};
use payments::policy::OperatorContext;
use payments::record::{OtherPurchases, RecordStatus};
use payments::recovery::{Decision, RecoveryStep};
use payments::resume::{NamedStep, ResumeKind, UnchargedStep};
use payments::terms::ResumeExecutor;
use payments::time::{self, Instant, Seconds};

/// The database counts the gap of a proof from the time when its first lookup was stored, which may be this much later.
const STORING_TIME: Seconds = Seconds(30);

/// Whether the operator has named the record, or has asked for all that allow a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Chosen {
    ByName,
    InGroup,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProofWait {
    /// The time between two lookups.
    Gap(Seconds),
    /// The last possible attempt is so recent that even a lookup after one gap would not count.
    Settling(Seconds),
}

/// Why a record will not get the requested step, and what it needs instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    pub next: NextStep,
    pub why: String,
    /// Whether it waits for nothing but a plan of another step.
    pub has_other_step: bool,
}

impl Obstacle {
    fn new(next: NextStep, why: String) -> Self {
        Self {
            next,
            why,
            has_other_step: false,
        }
    }
}

impl From<StepRefusal> for Obstacle {
    fn from(refusal: StepRefusal) -> Self {
        Self::new(NextStep::Escalate, refusal.to_string())
    }
}

impl RecordWithHistory {
    /// Returns the step by which a group can end this record without help from the team's service. The one that cannot
    /// charge comes first.
    pub fn step_in_group(&self, context: &OperatorContext, at: Instant) -> Option<UnchargedStep> {
        let terms = &self.detail.mapping;
        if self.detail.record.provider_ref.is_some() || self.checked_statement().is_some() {
            return None;
        }
        if terms.fail != ResumeExecutor::Service
            && self.allows_in_group(UnchargedStep::NotCharged, context, at)
        {
            return Some(UnchargedStep::NotCharged);
        }
        if terms.uncharged.retry_command.is_some()
            && self.allows_in_group(UnchargedStep::LetRetry, context, at)
        {
            return Some(UnchargedStep::LetRetry);
        }
        None
    }

    /// Whether a statement is the way to end this record today. `next` is its step, and no group can end it.
    pub fn is_left_to_statement(
        &self,
        next: NextStep,
        context: &OperatorContext,
        at: Instant,
    ) -> bool {
        let is_blocked = matches!(next, NextStep::Wait | NextStep::Escalate)
            || next == NextStep::Resume(ResumeKind::LetRetry);
        if !is_blocked || self.checked_statement().is_some() || self.open_resume_request().is_some()
        {
            return false;
        }
        let unattended = &self.detail.mapping.unattended;
        let can_be_retried = unattended.setup_for(ResumeKind::LetRetry).is_none()
            && (self.check_uncharged_step(UnchargedStep::LetRetry, Chosen::ByName, context, at))
                .is_ok();
        !can_be_retried && (self.case(&DecisionRequest::new(context, at), &[])).allows_statement()
    }

    fn allows_in_group(&self, step: UnchargedStep, context: &OperatorContext, at: Instant) -> bool {
        self.check_uncharged_step(step, Chosen::InGroup, context, at)
            .is_ok()
    }

    /// Checks that the step lacks nothing but its proof.
    pub fn check_uncharged_step(
        &self,
        step: UnchargedStep,
        chosen: Chosen,
        context: &OperatorContext,
        at: Instant,
    ) -> Result<(), Obstacle> {
        let detail = &self.detail;
        if let Some(request) = self.open_resume_request() {
            let why = format!(
                "Decision {} is {}, and has no result yet.",
                request.number.0,
                request.state.as_str()
            );
            return Err(Obstacle::new(NextStep::Wait, why));
        }
        let decision = self.decide_once_proven(step, context, at);
        check_resumable(detail, &decision.step)?;
        let next = NextStep::choose(detail, &decision, Underway::Nothing, None);
        if next.uncharged() == Some(step) {
            if chosen == Chosen::InGroup {
                self.check_in_group(step, context, at)?;
            }
            return Ok(());
        }
        let why = match decision.step {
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
                    has_other_step: true,
                    ..Obstacle::new(NextStep::Wait, why)
                });
            }
        };
        Err(Obstacle::new(next, why))
    }

    fn decide_once_proven(
        &self,
        step: UnchargedStep,
        context: &OperatorContext,
        at: Instant,
    ) -> Decision {
        let request = DecisionRequest::new(context, at).naming(Some(NamedStep::Uncharged(step)));
        self.case(&request, &[]).decide_once_proven()
    }

    fn check_in_group(
        &self,
        step: UnchargedStep,
        context: &OperatorContext,
        at: Instant,
    ) -> Result<(), StepRefusal> {
        let terms = &self.detail.mapping;
        if step == UnchargedStep::NotCharged {
            // Where [finish] records the successes, a missing statement for failures would leave the decision lying.
            let is_unattended = |kind| terms.unattended.0.contains(&kind);
            let lacks_write =
                terms.fail == ResumeExecutor::Service && terms.adopt.row_writes().is_some();
            if lacks_write
                || (is_unattended(ResumeKind::NotCharged) && !is_unattended(ResumeKind::Adopt))
            {
                return Err(StepRefusal::new(
                    "[finish.fail] is missing, so nothing says how a failed payment is written.",
                    "Add it, and run unstuck install --apply.",
                ));
            }
            return Ok(());
        }
        let alone = CommandLine::resume(&self.detail.record.id)
            .option("--step", "hand_back")
            .flag("--act");
        if terms.uncharged.retry_command.is_none() {
            return Err(StepRefusal::new(
                "[finish] has no retry_command, with which your service would go on with a key.",
                format!("Set it. If you run a recoverer instead, plan it alone with {alone}"),
            ));
        }
        // A retry would charge a customer who may have bought the same again.
        if let Some(why) = self.explain_other_purchase(context, at) {
            let advice = format!("If both purchases are wanted, plan it alone with {alone}");
            return Err(StepRefusal::new(why, advice));
        }
        match &self.detail.rows.other_purchases {
            OtherPurchases::SearchFailed(why) => Err(refuse_without_search(why)),
            OtherPurchases::PayerNotKnown => Err(StepRefusal::new(
                "No row names the payer, so it is NOT KNOWN whether the customer has bought the same again.",
                format!(
                    "Map customer_id or email of the payments, records or orders, or plan it alone with {alone}"
                ),
            )),
            // A search that has not been made yet is no obstacle here. A plan cannot be drawn without it.
            OtherPurchases::NotSearched | OtherPurchases::None | OtherPurchases::Found(_) => Ok(()),
        }
    }

    /// Names the purchase that keeps this record out of a group, and says when it can be marked as not charged instead.
    pub fn explain_other_purchase(&self, context: &OperatorContext, at: Instant) -> Option<String> {
        let other = self.describe_other_purchase()?;
        let step = self
            .decide_once_proven(UnchargedStep::NotCharged, context, at)
            .step;
        let when = if let RecoveryStep::Wait { look_again, .. } = step {
            let time = time::format_hh_mm_dated_unless_today(look_again, at);
            format!("after {time}")
        } else if step == RecoveryStep::FinishAsNotCharged {
            "now".to_owned()
        } else {
            "once the provider has forgotten its key".to_owned()
        };
        Some(format!(
            "{other} This record can be marked as not charged {when}."
        ))
    }

    /// Whether `retry_command` could charge this record, so that its payer's other purchases matter.
    pub fn may_be_retried(&self) -> bool {
        let (record, terms) = (&self.detail.record, &self.detail.mapping);
        terms.uncharged.retry_command.is_some()
            && record.status == RecordStatus::Processing
            && record.provider_ref.is_none()
            && self
                .newest_provider_look_up()
                .is_some_and(|lookup| !lookup.charges().iter().any(ObservedCharge::holds_money))
    }

    pub fn awaits_search_for_other_purchases(&self) -> bool {
        self.may_be_retried() && self.detail.rows.other_purchases == OtherPurchases::NotSearched
    }

    /// Returns a sentence about the purchase that a retry might repeat, if one was found.
    pub(crate) fn describe_other_purchase(&self) -> Option<String> {
        let OtherPurchases::Found(name) = &self.detail.rows.other_purchases else {
            return None;
        };
        Some(format!(
            "The customer may have bought the same again with {name}."
        ))
    }

    /// Returns the wait after which another lookup advances the proof. It is `None` if no wait would help: the proof is
    /// complete, the step is refused, or no lookup has been made.
    pub fn wait_for_proof(
        &self,
        step: UnchargedStep,
        context: &OperatorContext,
    ) -> Option<ProofWait> {
        let request =
            DecisionRequest::new(context, self.at).naming(Some(NamedStep::Uncharged(step)));
        let RecoveryStep::Wait { look_again, .. } = self.decide(&request).step else {
            return None;
        };
        let facts = self.detail.rows.plan_facts.as_ref();
        let database_gap = facts.and_then(|facts| facts.absence_gap);
        let own_gap = context.policy.not_found_gap;
        let gap = own_gap.max(database_gap.unwrap_or_default());
        let now = self.at.max(self.newest_provider_look_up()?.started_at);
        let own_wait = time::time_until(look_again, now);
        if look_again > gap.after(now) {
            // A lookup counts only if it starts after `look_again`, and `own_wait` is rounded down to whole seconds.
            return Some(ProofWait::Settling(Seconds(own_wait.0 + 1)));
        }
        // The table's wait shows how long ago the first lookup was. With gaps of 120 s here and 300 s in the database,
        // a wait of 20 s means 100 s ago. The database counts at least 70 s of those, so 230 s are left.
        let passed = own_gap.0.saturating_sub(own_wait.0);
        let counted = passed.saturating_sub(STORING_TIME.0);
        Some(ProofWait::Gap(Seconds(gap.0 - counted)))
    }
}

pub(crate) fn refuse_without_search(why: &str) -> StepRefusal {
    StepRefusal::new(
        format!("It is NOT KNOWN whether the customer has bought the same again, because {why}."),
        "Plan again.",
    )
}
