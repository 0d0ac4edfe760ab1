//! Runs `[finish] retry_command` for one record at a time, between a lookup before it and one after it.

use std::time::Duration;

use guard::approval::ResumeRequestState;
use guard::plan::Armed;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{PlanStepResult, PlanStepStatus, RetryEffect};
use payments::record::RecordStatus;
use store::RecordUse;

use super::trial::MAX_WITHOUT_EFFECT;
use super::{
    ApplyPlanJob, LONGEST_READ_PAUSE, PlanStepWithResult, SHORTEST_READ_PAUSE,
    UNEXPECTED_RESULT_STOP_MESSAGE, WAIT_AFTER_COMMAND, verified_step_result,
};
use crate::act::executor::FinalProviderCheck;
use crate::act::session::RecordProcessingError;
use crate::clock;

/// The time that a service gets to take a record up, after a command that may only have queued the retry.
pub const WAIT_FOR_QUEUE: Duration = Duration::from_mins(1);

const SEVERAL_WITHOUT_EFFECT: &str = "Several retries in a row did not reach the provider, so the run stopped. \
    Check retry_command and your service's log.";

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
        self.wait_for_retry(slot).await;
        let record = self.session.read_record(&slot.step.id).await;
        if let Some(refusal) = record.as_ref().ok().and_then(refusal_to_start) {
            slot.result = Some(PlanStepResult::new(
                PlanStepStatus::Skipped,
                format!("Nothing was sent, because {refusal}."),
            ));
            return;
        }
        match self.count_charges(slot, record).await {
            RetryEffect::Seen => self.trial.note_effect(),
            RetryEffect::Inconclusive => {}
            // One record can fail for a reason of its own, and some providers list no declines.
            RetryEffect::Missing => {
                if self.trial.count_miss() >= MAX_WITHOUT_EFFECT {
                    self.halt(SEVERAL_WITHOUT_EFFECT);
                }
            }
        }
    }

    /// Waits until the service has taken the record up, and then until it has finished or let go of it.
    async fn wait_for_retry(&self, slot: &mut PlanStepWithResult<'a>) {
        let step = slot.step;
        let elapsed = clock::stopwatch();
        let mut limit = self.wait_for_handler.max(WAIT_FOR_QUEUE);
        while slot.status() == Some(PlanStepStatus::WaitingForService)
            && elapsed() < limit
            && !self.session.is_interrupted()
        {
            clock::sleep_for((elapsed() / 2).clamp(SHORTEST_READ_PAUSE, LONGEST_READ_PAUSE)).await;
            let ids = std::slice::from_ref(&step.id);
            let Some(Ok(after)) = self.session.read_back(ids, RecordUse::OwnRows).await.pop()
            else {
                return;
            };
            if after.detail.record.version != step.version {
                limit = limit.min(elapsed() + WAIT_AFTER_COMMAND);
                if is_left_open(&after) {
                    return;
                }
            }
            slot.result = Some(verified_step_result(step, Ok(after)));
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
            Ok(record) => self.session.look_up_and_store(record).await,
            Err(why) => Err(why),
        };
        let mut effect = RetryEffect::Missing;
        slot.result = Some(match looked_up {
            Ok((after, lookup)) => {
                let mut result = verified_step_result(slot.step, Ok(after.clone()));
                effect = result.count_charges(&after, &lookup);
                if let (RetryEffect::Missing, Some(before)) = (effect, &slot.before) {
                    effect = result.explain_missing_charge(before, &after);
                }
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

/// Whether the record is still open, and its lease shows that no worker is on it.
fn is_left_open(after: &RecordWithHistory) -> bool {
    let record = &after.detail.record;
    record.status != RecordStatus::Done && record.lease.until.is_some_and(|until| until <= after.at)
}

/// Returns why the database did not let the command of the newest decision start.
fn refusal_to_start(record: &RecordWithHistory) -> Option<&str> {
    let decision = record.resumes.first()?;
    if decision.state != ResumeRequestState::Refused || decision.worker.is_some() {
        return None;
    }
    decision.detail.as_deref()
}
