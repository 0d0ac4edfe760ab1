//! Approves, refuses or withdraws the requests of a plan. Each approval rests on the approver's own lookup.

use guard::approval::{ApprovalRequest, ApprovalState};
use guard::plan_line::{PlanEffectVerification, PlanLine};
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{
    ApprovalReviewDecision, ApprovalVerdict, PlanStepReport, PlanStepResult, PlanStepStatus,
};
use payments::ids::RecordId;

use super::watcher::BatchProgressReporter;
use super::{BATCH_SIZE, lookup_mode_for_steps};
use crate::act::executor::LookupStorage;
use crate::act::session::{OperatorSession, RecordProcessingError};

pub struct BulkApprovalJob<'a> {
    session: &'a OperatorSession,
    ruling: &'a ApprovalReviewDecision,
    rest: &'a [ApprovalRequest],
    watcher: BatchProgressReporter<'a>,
}

/// An approval request of the current batch and its result so far.
type ApprovalRequestWithResult<'a> = (&'a ApprovalRequest, PlanStepResult);

impl<'a> BulkApprovalJob<'a> {
    pub fn new(session: &'a OperatorSession, ruling: &'a ApprovalReviewDecision) -> Self {
        Self {
            session,
            ruling,
            rest: ruling.requests(),
            watcher: BatchProgressReporter::default(),
        }
    }

    /// Reports the progress within each batch, at the price of more round trips.
    #[must_use]
    pub fn with_progress_callback(self, report: impl Fn(usize) + Send + Sync + 'a) -> Self {
        let watcher = BatchProgressReporter::new(report);
        Self { watcher, ..self }
    }

    /// Returns the result of an approval request in its current state, without deciding it.
    pub fn step_result_for_approval_state(request: &ApprovalRequest) -> PlanStepResult {
        let text = request.outcome_text();
        let result = match request.state {
            ApprovalState::Waiting => PlanStepResult::new(PlanStepStatus::AwaitingApproval, text),
            ApprovalState::Approved | ApprovalState::Used => {
                PlanStepResult::new(PlanStepStatus::Approved, text).mark_as_done_by_earlier_run()
            }
            ApprovalState::Refused
            | ApprovalState::Withdrawn
            | ApprovalState::Expired
            | ApprovalState::Lapsed => PlanStepResult::new(PlanStepStatus::Skipped, text),
        };
        result.with_request_id(request.number)
    }

    /// Approves, refuses or withdraws the next batch of approval requests and returns their results. Returns `None` if
    /// no requests were left.
    pub async fn next_batch(&mut self) -> Option<Vec<PlanStepReport>> {
        let requests = self.rest.chunks(BATCH_SIZE).next()?;
        self.rest = self.rest.get(requests.len()..)?;
        let mut slots: Vec<ApprovalRequestWithResult<'a>> = requests
            .iter()
            .map(|request| (request, Self::step_result_for_approval_state(request)))
            .collect();
        let mut waiting = Vec::new();
        for slot in &mut slots {
            match self
                .ruling
                .precheck_approval_request(slot.0, &self.session.context)
            {
                _ if slot.0.state != ApprovalState::Waiting => {}
                Ok(()) => waiting.push(slot),
                Err(refused) => slot.1 = RecordProcessingError::from(refused).into(),
            }
        }
        Box::pin(self.decide_requests(waiting)).await;
        let report = |(request, result): ApprovalRequestWithResult<'_>| PlanStepReport {
            id: request.id.clone(),
            step: request.action.clone(),
            result: result.with_request_id(request.number),
        };
        Some(slots.into_iter().map(report).collect())
    }

    async fn decide_requests(&self, slots: Vec<&mut ApprovalRequestWithResult<'a>>) {
        let session = self.session;
        for (request, _) in slots.iter().map(|slot| &**slot) {
            // The requester may have named the order. It is shown with the request, so the approval covers it too.
            if let Some(order) = &request.order {
                session.store.remember_order_id(&request.id, order.clone());
            }
            if let Some(statement) = request.statement() {
                session.set_statement(&request.id, statement);
            }
        }
        let read = self.read_records_awaiting_approval(&slots).await;
        let (mut slots, mut records) = record_errors_and_keep_successes(slots, read);
        if self.ruling.verdict() == ApprovalVerdict::Approve {
            let requests = self.ruling.requests().iter();
            let mode = lookup_mode_for_steps(
                requests.map(|request| request.action.parse().unwrap_or_default()),
            );
            let answers = session
                .look_up_at_providers(records, LookupStorage::Database, mode)
                .await;
            let answers = answers
                .into_iter()
                .map(|answer| answer.map(|(record, _)| record));
            (slots, records) = record_errors_and_keep_successes(slots, answers.collect());
        }
        let mut actions = Vec::new();
        for (slot, record) in slots.iter().zip(&records) {
            actions.push(
                self.ruling
                    .action_for_request(slot.0, record, &session.context)
                    .map_err(RecordProcessingError::from),
            );
        }
        let (slots, actions) = record_errors_and_keep_successes(slots, actions);
        let outcomes = self.watcher.send_approval_actions(session, actions).await;
        let outcomes = outcomes.into_iter().map(|outcome| {
            PlanStepResult::from_refused_or_unknown_outcome(outcome).map_or(Ok(()), Err)
        });
        let (slots, _) = record_errors_and_keep_successes(slots, outcomes.collect());
        let read = self.read_records_awaiting_approval(&slots).await;
        let (slots, records) = record_errors_and_keep_successes(slots, read);
        let (state, status) = match self.ruling.verdict() {
            ApprovalVerdict::Approve => (ApprovalState::Approved, PlanStepStatus::Approved),
            ApprovalVerdict::Refuse => (ApprovalState::Refused, PlanStepStatus::Refused),
            ApprovalVerdict::Withdraw => (ApprovalState::Withdrawn, PlanStepStatus::Withdrawn),
        };
        for ((request, result), after) in slots.into_iter().zip(records) {
            let answered = PlanLine::Answered {
                request: request.number,
                state,
            };
            *result = match answered.verify_effect(&after) {
                PlanEffectVerification::Yes(detail) => PlanStepResult::new(status, detail),
                PlanEffectVerification::No(detail) => {
                    PlanStepResult::new(PlanStepStatus::Contradicted, detail)
                }
                PlanEffectVerification::NotKnown(detail) => {
                    PlanStepResult::new(PlanStepStatus::NotKnown, detail)
                }
            };
        }
    }

    async fn read_records_awaiting_approval(
        &self,
        slots: &[&mut ApprovalRequestWithResult<'a>],
    ) -> Vec<Result<RecordWithHistory, RecordProcessingError>> {
        let ids: Vec<RecordId> = slots.iter().map(|slot| slot.0.id.clone()).collect();
        self.session.read_records(&ids).await
    }
}

/// Splits off the approval requests whose entry in `results` is an error, and stores that error as their result.
/// Returns the remaining requests and their `Ok` values.
fn record_errors_and_keep_successes<'s, 'a, T, E: Into<PlanStepResult>>(
    slots: Vec<&'s mut ApprovalRequestWithResult<'a>>,
    results: Vec<Result<T, E>>,
) -> (Vec<&'s mut ApprovalRequestWithResult<'a>>, Vec<T>) {
    let mut kept = Vec::new();
    let mut values = Vec::new();
    for (slot, result) in slots.into_iter().zip(results) {
        match result {
            Ok(value) => {
                kept.push(slot);
                values.push(value);
            }
            Err(why) => slot.1 = why.into(),
        }
    }
    (kept, values)
}
