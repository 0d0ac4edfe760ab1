//! Reads a payment back after its change, and compares the rows with what its plan promised.

use std::time::Duration;

use guard::approval::{ApprovalAction, ApprovalRequest};
use guard::log::Outcome;
use guard::plan::Armed;
use guard::plan_line::PlanLine;
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{PlanStepResult, PlanStepStatus, SavedPlanStep, VerifiedPlanStepOutcome};
use payments::ids::{LogId, RecordId};
use store::RecordUse;

use super::{ApplyPlanJob, LONGEST_READ_PAUSE, PlanStepWithResult, SHORTEST_READ_PAUSE};
use crate::act::executor::FinalProviderCheck;
use crate::act::session::RecordProcessingError;
use crate::clock;

const ROW_IS_GONE: &str = "the payment's row is gone, so the decision has ended. No paid row stores its charge, which \
    your application may have refunded. Look the order up with unstuck triage";

impl<'a> ApplyPlanJob<'a> {
    /// Returns the result of a resume step that an earlier run carried out.
    pub(super) fn result_of_already_applied_step(
        &self,
        step: &SavedPlanStep,
        now: Result<RecordWithHistory, RecordProcessingError>,
    ) -> PlanStepResult {
        let logged = self
            .earlier
            .iter()
            .find(|change| change.plan_hash == step.hash);
        let result = match (logged, verify_effects_of_resume_step(step, now)) {
            (Some(logged), _) => PlanStepResult::new(PlanStepStatus::Contradicted, &logged.detail),
            (None, VerifiedPlanStepOutcome::Contradicted(rows)) => PlanStepResult::new(
                PlanStepStatus::Skipped,
                format!("The rows have changed since then: {rows}."),
            ),
            (None, completion) => completion.into(),
        };
        result.mark_as_done_by_earlier_run()
    }

    /// Writes a result that contradicts its planned resume step to the audit log, so that later runs know of it.
    pub(super) async fn log_unexpected_step_result(
        &self,
        step: &SavedPlanStep,
        result: &mut PlanStepResult,
        rule: Option<&str>,
    ) {
        if result.status == PlanStepStatus::Contradicted
            && let Err(why) = self
                .session
                .store
                .log_contradicted_change(step, &result.detail, rule)
                .await
        {
            result.detail = format!(
                "{} This could not be written to the audit log ({why}), so do not run the plan again.",
                result.detail
            );
        }
    }

    /// Reads the payments that wait for the service again, until at most `tolerated` still do or the time is over.
    pub(super) async fn wait_for_service(
        &self,
        slots: &mut [&mut PlanStepWithResult<'a>],
        limit: Duration,
        tolerated: usize,
    ) {
        let elapsed = clock::stopwatch();
        while elapsed() < limit && !self.session.is_interrupted() {
            let waiting: Vec<_> = slots
                .iter_mut()
                .filter(|slot| slot.status() == Some(PlanStepStatus::WaitingForService))
                .collect();
            if waiting.len() <= tolerated {
                return;
            }
            clock::sleep_for((elapsed() / 2).clamp(SHORTEST_READ_PAUSE, LONGEST_READ_PAUSE)).await;
            let ids: Vec<RecordId> = waiting.iter().map(|slot| slot.step.id.clone()).collect();
            for (slot, after) in waiting
                .into_iter()
                .zip(self.session.read_back(&ids, RecordUse::OwnRows).await)
            {
                let result = slot.result.insert(verified_step_result(slot.step, after));
                self.log_unexpected_step_result(slot.step, result, None)
                    .await;
            }
        }
    }

    /// Changes the payments, and reads them back to verify the results.
    pub(super) async fn execute_and_verify(
        &self,
        slots: Vec<&mut PlanStepWithResult<'a>>,
        changes: Vec<Armed>,
        check: FinalProviderCheck,
    ) {
        let results = self.session.execute_validated_changes(changes, check).await;
        let outcomes = results.into_iter().map(|result| result.outcome).collect();
        let done = Box::pin(self.keep_done(slots, outcomes)).await;
        let ids: Vec<RecordId> = done.iter().map(|slot| slot.step.id.clone()).collect();
        let read = Box::pin(self.session.read_back(&ids, RecordUse::OwnRows)).await;
        for (slot, after) in done.into_iter().zip(read) {
            if let Ok(after) = &after {
                slot.note_reading(after);
            }
            let result = slot.result.insert(verified_step_result(slot.step, after));
            self.log_unexpected_step_result(slot.step, result, None)
                .await;
        }
    }

    /// Stores requests for approval, and reads them back.
    pub(super) async fn send_requests(
        &self,
        slots: Vec<&mut PlanStepWithResult<'a>>,
        requests: Vec<ApprovalAction>,
    ) {
        let store = &self.session.store;
        let outcomes = store.submit_approval_actions(requests).await;
        let done = Box::pin(self.keep_done(slots, outcomes)).await;
        let ids: Vec<RecordId> = done.iter().map(|slot| slot.step.id.clone()).collect();
        let read = store.approvals_of_records(&ids).await;
        for (nth, slot) in done.into_iter().enumerate() {
            slot.result = Some(match &read {
                Ok(all) => approval_request_result(slot.step, all.get(nth).into_iter().flatten()),
                Err(why) => RecordProcessingError::from(why.clone()).into(),
            });
        }
    }

    /// Returns the steps whose call the database reported as done. The others get their result.
    async fn keep_done<'s>(
        &self,
        slots: Vec<&'s mut PlanStepWithResult<'a>>,
        outcomes: Vec<Outcome>,
    ) -> Vec<&'s mut PlanStepWithResult<'a>> {
        let mut done = Vec::new();
        let mut is_reachable = true;
        for (slot, mut outcome) in slots.into_iter().zip(outcomes) {
            if is_reachable {
                outcome = self.resolve_lost_response(outcome).await;
                is_reachable = !matches!(outcome, Outcome::Unknown { .. });
            }
            slot.result = PlanStepResult::from_refused_or_unknown_outcome(outcome);
            if slot.result.is_none() {
                done.push(slot);
            }
        }
        done
    }

    /// Finds out from the audit log what became of a database call whose response was lost. The call is never repeated.
    async fn resolve_lost_response(&self, outcome: Outcome) -> Outcome {
        if let Outcome::Unknown {
            intent: Some(intent),
            ..
        } = outcome
            && let Some(logged) = self.outcome_from_audit_log(intent).await
        {
            return logged;
        }
        outcome
    }

    async fn outcome_from_audit_log(&self, intent: LogId) -> Option<Outcome> {
        let entry = self
            .session
            .store
            .resolve_unknown_outcome(intent)
            .await
            .ok()??;
        Some(if entry.result.as_deref() == Some("done") {
            Outcome::Done {
                log: Some(entry.id),
                detail: entry.detail,
            }
        } else {
            let why = format!(
                "The connection was lost, and audit log entry {} shows that nothing was changed.",
                entry.id
            );
            Outcome::Refused { why }
        })
    }
}

pub(super) fn verified_step_result(
    step: &SavedPlanStep,
    after: Result<RecordWithHistory, RecordProcessingError>,
) -> PlanStepResult {
    verify_effects_of_resume_step(step, after).into()
}

fn verify_effects_of_resume_step(
    step: &SavedPlanStep,
    after: Result<RecordWithHistory, RecordProcessingError>,
) -> VerifiedPlanStepOutcome {
    let may_be_refunded = step.promises.contains(&PlanLine::ApplicationMayRefund);
    match after {
        Ok(after) if after.detail.record.id != step.id => {
            VerifiedPlanStepOutcome::of_relinked_payment(&after)
        }
        Ok(after) => VerifiedPlanStepOutcome::from_planned_effects(&step.promises, &after),
        Err(RecordProcessingError::NoRecord(_)) if may_be_refunded => {
            VerifiedPlanStepOutcome::Contradicted(ROW_IS_GONE.to_owned())
        }
        Err(why) => VerifiedPlanStepOutcome::NotKnown(why.to_string()),
    }
}

fn approval_request_result<'r>(
    step: &SavedPlanStep,
    requests: impl Iterator<Item = &'r ApprovalRequest>,
) -> PlanStepResult {
    let own = requests.filter(|request| request.plan_hash == step.hash);
    match own.max_by_key(|request| request.number) {
        Some(request) => PlanStepResult::for_pending_approval(request),
        None => PlanStepResult::new(
            PlanStepStatus::NotKnown,
            "The approval request was sent, but could not be found in the database afterwards.",
        ),
    }
}
