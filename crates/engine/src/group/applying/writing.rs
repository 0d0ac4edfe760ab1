//! Sends the changes of a batch. The first of each kind goes alone, and is checked before the others follow.
//!
//! Every change directly follows a reading of the provider. So where a canary or a resend has come between the lookup of a
//! batch and its other changes, those get a final check of their own.

use guard::plan::{Armed, planned_external_command};
use guard::saved_plan::{PlanStepResult, PlanStepStatus};
use payments::next_step::NextStep;
use payments::resume::ResumeKind;
use store::MAX_SHARED_RESUMES;

use super::{ApplyPlanJob, PlanStepWithResult, UNEXPECTED_RESULT_STOP_MESSAGE, WAIT_AFTER_COMMAND};
use crate::act::executor::FinalProviderCheck;
use crate::act::session::RecordProcessingError;
use crate::group::canary::{CanaryCheck, RulesSatisfiedBeforeChange};

impl<'a> ApplyPlanJob<'a> {
    pub(super) async fn apply_changes(
        &mut self,
        changes: Vec<(&mut PlanStepWithResult<'a>, Armed)>,
    ) {
        let mut slots = Vec::new();
        let mut together = Vec::new();
        let mut check = FinalProviderCheck::StoredLookup;
        let (resends, changes): (Vec<_>, Vec<_>) = changes
            .into_iter()
            .partition(|(slot, _)| slot.step.resends_webhook());
        if !resends.is_empty() {
            Box::pin(self.resend_webhooks(resends)).await;
            check = FinalProviderCheck::Separate(self.lookup_purpose());
        }
        for (slot, armed) in changes {
            if self.halted.is_some() || self.is_postponed {
                break;
            }
            let has_command = planned_external_command(&slot.step.promises).is_some();
            if slot.step.retries_by_command() {
                Box::pin(self.retry(slot, armed)).await;
                // A batch usually has one retry. Any further one needs a new lookup and a new search for other purchases.
                self.is_postponed = true;
            } else if has_command || !self.verified.contains(&slot.step.kind()) {
                Box::pin(self.apply_canary_change(slot, armed)).await;
                check = FinalProviderCheck::Separate(self.lookup_purpose());
            } else {
                slots.push(slot);
                together.push(armed);
            }
        }
        if self.halted.is_some() || slots.is_empty() {
            return;
        }
        Box::pin(self.apply_together(slots, together, check)).await;
    }

    async fn apply_together(
        &self,
        mut slots: Vec<&mut PlanStepWithResult<'a>>,
        mut together: Vec<Armed>,
        check: FinalProviderCheck,
    ) {
        let mut changed = 0;
        while !slots.is_empty() {
            let mut count = slots.len();
            if self.session.store.scans_for_charges() {
                count = slots.len().min(MAX_SHARED_RESUMES);
            }
            let some = slots.drain(..count).collect();
            self.execute_and_verify(some, together.drain(..count).collect(), check)
                .await;
            changed += count;
            (self.on_sent)(changed);
        }
    }

    /// Changes a single payment as a trial before the batches, and checks that the change violates no consistency rule
    /// that the payment satisfied before.
    async fn apply_canary_change(&mut self, slot: &mut PlanStepWithResult<'a>, armed: Armed) {
        let step = slot.step;
        let has_command = planned_external_command(&step.promises).is_some();
        // The team's command may write its rows in several steps, so the rules cannot judge it at once.
        let satisfied = match &slot.latest {
            Some((record, at)) if !has_command && self.plan.steps().len() > 1 => Some(
                RulesSatisfiedBeforeChange::read_before_change(self.session, record, *at).await,
            ),
            Some(_) | None => None,
        };
        let check = FinalProviderCheck::Separate(self.lookup_purpose());
        self.execute_and_verify(vec![&mut *slot], vec![armed], check)
            .await;
        if has_command {
            self.wait_for_service(&mut [&mut *slot], WAIT_AFTER_COMMAND, 0)
                .await;
        }
        if has_command && step.kind() != NextStep::Resume(ResumeKind::Adopt) {
            Box::pin(self.check_no_new_charge(slot)).await;
        }
        let Some(result) = &mut slot.result else {
            return;
        };
        if result.status == PlanStepStatus::Done
            && let Some((satisfied, (record, at))) = satisfied.zip(slot.latest.as_ref())
        {
            match satisfied
                .recheck_after_change(self.session, record, *at)
                .await
            {
                CanaryCheck::Passed => {}
                CanaryCheck::Violated { rule, why } => {
                    *result = PlanStepResult::new(PlanStepStatus::Contradicted, why);
                    self.log_unexpected_step_result(step, result, Some(&rule))
                        .await;
                }
                // The next payment of this kind becomes the canary.
                CanaryCheck::Interrupted => return,
            }
        }
        if result.status.stops_plan_execution() {
            self.halt(UNEXPECTED_RESULT_STOP_MESSAGE);
        } else if result.status != PlanStepStatus::Skipped {
            self.verified.insert(step.kind());
        }
    }

    /// `fail_command` runs outside the locks, so the provider is asked once more whether the customer has paid meanwhile.
    async fn check_no_new_charge(&self, slot: &mut PlanStepWithResult<'a>) {
        if slot.status() != Some(PlanStepStatus::Done) {
            return;
        }
        let looked_up = async {
            let record = self.session.read_record(&slot.step.id).await?;
            let (_, lookup) = self.session.look_up_and_store(record.clone()).await?;
            Ok::<_, RecordProcessingError>(PlanStepResult::against_failure(&record, &lookup))
        };
        let doubt = Box::pin(looked_up)
            .await
            .unwrap_or_else(|why| Some(PlanStepResult::unchecked_failure(&why.to_string())));
        if let Some(mut result) = doubt {
            self.log_unexpected_step_result(slot.step, &mut result, None)
                .await;
            slot.result = Some(result);
        }
    }
}
