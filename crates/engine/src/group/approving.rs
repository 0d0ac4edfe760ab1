//! Approves, refuses or withdraws the requests of a plan. Each approval rests on the approver's own lookup.

use futures_util::future::join;
use guard::approval::{ApprovalRequest, ApprovalState};
use guard::plan_line::{PlanEffectVerification, PlanLine, planned_correction};
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{
    ApprovalReviewDecision, ApprovalVerdict, PlanStepReport, PlanStepResult, PlanStepStatus,
};
use payments::ids::RecordId;
use payments::resume::ResumeKind;

use super::lookups::LOOK_UP_BATCH_SIZE;
use super::{LookupJob, purpose_of_steps};
use crate::act::executor::LookupStorage;
use crate::act::session::{OperatorSession, RecordLookupResult, RecordProcessingError, Reread};

pub struct BulkApprovalJob<'a> {
    session: &'a OperatorSession,
    ruling: &'a ApprovalReviewDecision,
    rest: &'a [ApprovalRequest],
    lookups: LookupJob<'a>,
    /// The lookups of the next batch, which were made while the last one was written.
    ahead: Option<Vec<RecordLookupResult>>,
}

/// An approval request of the current batch and its result so far.
type ApprovalRequestWithResult<'a> = (&'a ApprovalRequest, PlanStepResult);

impl<'a> BulkApprovalJob<'a> {
    pub fn new(session: &'a OperatorSession, ruling: &'a ApprovalReviewDecision) -> Self {
        let requests = ruling.requests();
        let steps = requests
            .iter()
            .map(|request| request.action.parse().unwrap_or_default());
        let purpose = purpose_of_steps(steps);
        let mut ids = Vec::new();
        for request in requests
            .iter()
            .filter(|request| is_due(session, ruling, request))
        {
            // The requester may have named the order. It is shown with the request, so the approval covers it too.
            if let Some(order) = &request.order {
                session.store.remember_order_id(&request.id, order.clone());
            }
            if let Some(statement) = request.statement() {
                session.set_statement(&request.id, statement);
            }
            ids.push(request.id.clone());
        }
        // The lookups are stored with the decisions, so that the next batch can be looked up meanwhile.
        let mut lookups = LookupJob::new(session, LookupStorage::Memory, purpose);
        lookups.queue(ids);
        Self {
            session,
            ruling,
            rest: requests,
            lookups,
            ahead: None,
        }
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
        let requests = self.rest.chunks(LOOK_UP_BATCH_SIZE).next()?;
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
        let (session, ruling) = (self.session, self.ruling);
        if ruling.verdict() == ApprovalVerdict::Approve {
            let answers = match self.ahead.take() {
                Some(answers) => answers,
                None => Box::pin(self.look_up(requests)).await,
            };
            let reread = if requests.iter().all(only_marks_as_paid) {
                Reread::WithNewIds
            } else {
                Reread::All
            };
            let approving = async {
                let mut answers = answers;
                session.store_lookups_in_batches(&mut answers, reread).await;
                let records = answers.into_iter().map(|answer| Ok(answer?.0));
                decide_requests(session, ruling, waiting, records.collect()).await;
            };
            let next = self
                .rest
                .chunks(LOOK_UP_BATCH_SIZE)
                .next()
                .unwrap_or_default();
            let (ahead, ()) = join(Box::pin(self.look_up(next)), Box::pin(approving)).await;
            self.ahead = Some(ahead);
        } else {
            let ids: Vec<RecordId> = waiting.iter().map(|slot| slot.0.id.clone()).collect();
            let records = session.read_records(&ids).await;
            Box::pin(decide_requests(session, ruling, waiting, records)).await;
        }
        let report = |(request, result): ApprovalRequestWithResult<'_>| PlanStepReport {
            id: request.id.clone(),
            step: request.action.clone(),
            result: result.with_request_id(request.number),
        };
        Some(slots.into_iter().map(report).collect())
    }

    /// Looks up those of the next requests that are due for a decision.
    async fn look_up(&mut self, next: &[ApprovalRequest]) -> Vec<RecordLookupResult> {
        let due = next
            .iter()
            .filter(|request| is_due(self.session, self.ruling, request));
        self.lookups.at_once = due.count();
        if self.lookups.at_once == 0 {
            return Vec::new();
        }
        let batch = self.lookups.next_batch().await.unwrap_or_default();
        batch
            .into_iter()
            .map(|(_, looked_up)| looked_up?.1)
            .collect()
    }
}

fn is_due(
    session: &OperatorSession,
    ruling: &ApprovalReviewDecision,
    request: &ApprovalRequest,
) -> bool {
    request.state == ApprovalState::Waiting
        && ruling
            .precheck_approval_request(request, &session.context)
            .is_ok()
}

fn only_marks_as_paid(request: &ApprovalRequest) -> bool {
    let plan = request.plan.as_ref();
    request.action == ResumeKind::Adopt.as_str()
        && plan.is_some_and(|plan| planned_correction(&plan.promises).is_none())
}

/// Sends the decisions, and reads the requests back. For an approval, each record holds the approver's stored lookup.
async fn decide_requests(
    session: &OperatorSession,
    ruling: &ApprovalReviewDecision,
    slots: Vec<&mut ApprovalRequestWithResult<'_>>,
    records: Vec<Result<RecordWithHistory, RecordProcessingError>>,
) {
    let (slots, records) = record_errors_and_keep_successes(slots, records);
    let planned = slots.iter().zip(records).map(|(slot, record)| {
        let action = ruling.action_for_request(slot.0, &record, &session.context)?;
        Ok::<_, RecordProcessingError>((action, record))
    });
    let planned = planned.collect();
    let (slots, planned) = record_errors_and_keep_successes(slots, planned);
    let (actions, records): (Vec<_>, Vec<_>) = planned.into_iter().unzip();
    let outcomes = session.store.submit_approval_actions(actions).await;
    let sent = outcomes.into_iter().zip(records).map(|(outcome, record)| {
        PlanStepResult::from_refused_or_unknown_outcome(outcome).map_or(Ok(record), Err)
    });
    let (slots, mut records) = record_errors_and_keep_successes(slots, sent.collect());
    let ids: Vec<RecordId> = slots.iter().map(|slot| slot.0.id.clone()).collect();
    match session.store.approvals_of_records(&ids).await {
        Ok(all) => {
            for (record, approvals) in records.iter_mut().zip(all) {
                record.approvals = approvals;
            }
        }
        Err(why) => {
            for (_, result) in slots {
                *result = RecordProcessingError::from(why.clone()).into();
            }
            return;
        }
    }
    let (state, status) = match ruling.verdict() {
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
