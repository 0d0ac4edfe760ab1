//! Runs `[finish] retry_command` for one record at a time, between a lookup before it and one after it.

use guard::approval::ResumeRequestState;
use guard::plan::Armed;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{PlanStepResult, PlanStepStatus, RetryEffect};

use super::trial::{StopMessages, Trial};
use super::{
    ApplyPlanJob, PlanStepWithResult, UNEXPECTED_RESULT_STOP_MESSAGE, WAIT_AFTER_COMMAND,
    verified_step_result,
};
use crate::executor::{FinalProviderCheck, LookupStorage};
use crate::session::RecordProcessingError;

const WITHOUT_RESULT: StopMessages = StopMessages {
    after_first: "The first retry was neither paid nor declined, so the run stopped. Check retry_command and your service's log.",
    after_several: "Several retries in a row were neither paid nor declined, so the run stopped. Check your service's log.",
};

impl<'a> ApplyPlanJob<'a> {
    pub(super) async fn retry(&mut self, slot: &mut PlanStepWithResult<'a>, armed: Armed) {
        // The lookup of the batch was made just now.
        let check = FinalProviderCheck::StoredLookup;
        self.execute_and_verify(vec![&mut *slot], vec![armed], check)
            .await;
        match slot.status() {
            Some(PlanStepStatus::Skipped) | None => return,
            Some(PlanStepStatus::NotKnown) => return self.halt(UNEXPECTED_RESULT_STOP_MESSAGE),
            Some(_) => {}
        }
        self.wait_for_service(&mut [&mut *slot], WAIT_AFTER_COMMAND, 0)
            .await;
        let record = self.session.read_record(&slot.step.id).await;
        if let Some(refusal) = record.as_ref().ok().and_then(refusal_to_start) {
            slot.result = Some(PlanStepResult::new(
                PlanStepStatus::Skipped,
                format!("Nothing was sent, because {refusal}."),
            ));
            return;
        }
        let effect = self.count_charges(slot, record).await;
        if effect == RetryEffect::Seen {
            return self.trial.note_effect();
        }
        // Some providers list no declines, so only several of these show that the command never reaches the provider.
        if effect == RetryEffect::Unconfirmed && self.trial == Trial::Untried {
            self.trial.note_effect();
        }
        if let Some(why) = self.trial.note_no_effect(&WITHOUT_RESULT) {
            self.halt(why);
        }
    }

    /// Makes the lookup after a retry that an earlier run could not wait for.
    pub(super) async fn count_earlier_retry(&mut self, slot: &mut PlanStepWithResult<'a>) {
        if !slot.step.retries_by_command()
            || !self.applied.contains(&slot.step.hash)
            || slot.status() != Some(PlanStepStatus::Done)
        {
            return;
        }
        let record = self.session.read_record(&slot.step.id).await;
        let newest = record
            .as_ref()
            .ok()
            .and_then(RecordWithHistory::newest_provider_look_up);
        if newest.is_none_or(|lookup| lookup.charges().is_empty()) {
            self.count_charges(slot, record).await;
            slot.result = slot
                .result
                .take()
                .map(PlanStepResult::mark_as_done_by_earlier_run);
        }
    }

    /// Looks a retried record up, and stops the run if its charges contradict the plan or cannot be counted.
    async fn count_charges(
        &mut self,
        slot: &mut PlanStepWithResult<'a>,
        record: Result<RecordWithHistory, RecordProcessingError>,
    ) -> RetryEffect {
        let looked_up = match record {
            Ok(record) => {
                Box::pin(
                    self.session
                        .look_up_single_record(&record, LookupStorage::Database),
                )
                .await
            }
            Err(why) => Err(why),
        };
        let mut effect = RetryEffect::Missing;
        slot.result = Some(match looked_up {
            Ok((after, lookup)) => {
                let mut result = verified_step_result(slot.step, Ok(after.clone()));
                effect = result.count_charges(&after, &lookup);
                self.log_unexpected_step_result(slot.step, &mut result, None)
                    .await;
                result
            }
            Err(why) => PlanStepResult::new(
                PlanStepStatus::NotKnown,
                format!(
                    "The service may have retried, and the charges could not be counted. {why}"
                ),
            ),
        });
        if slot.stops_run() {
            self.halt(UNEXPECTED_RESULT_STOP_MESSAGE);
        }
        effect
    }
}

/// Returns why the database did not let the command of the newest decision start.
fn refusal_to_start(record: &RecordWithHistory) -> Option<&str> {
    let decision = record.resumes.first()?;
    if decision.state != ResumeRequestState::Refused || decision.worker.is_some() {
        return None;
    }
    decision.detail.as_deref()
}
