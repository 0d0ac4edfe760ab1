//! Approves, refuses or withdraws the requests of a plan. Each approval rests on the approver's own look-up.

use guard::approval::{ApprovalRequest, ApprovalState};
use guard::plan_line::{PlanLine, ReadBack};
use guard::record_facts::RecordFacts;
use guard::saved_plan::{Ruling, Status, StepReport, StepResult, Verdict};
use payments::ids::RecordId;

use super::watcher::Watcher;
use super::{BATCH, fresh_basis};
use crate::executor::EvidenceStorage;
use crate::session::{Session, Stopped};

pub struct Approving<'a> {
    session: &'a Session,
    ruling: &'a Ruling,
    rest: &'a [ApprovalRequest],
    watcher: Watcher<'a>,
}

/// A request of the current batch and its result so far.
type Slot<'a> = (&'a ApprovalRequest, StepResult);

impl<'a> Approving<'a> {
    pub fn new(session: &'a Session, ruling: &'a Ruling) -> Self {
        Self {
            session,
            ruling,
            rest: ruling.requests(),
            watcher: Watcher::default(),
        }
    }

    /// Reports the progress within each batch, at the price of more round trips.
    #[must_use]
    pub fn watched_by(self, report: impl Fn(usize) + Send + Sync + 'a) -> Self {
        let watcher = Watcher::new(report);
        Self { watcher, ..self }
    }

    /// Returns the result of a request as it stands, without any new decision.
    pub fn standing(request: &ApprovalRequest) -> StepResult {
        let text = request.outcome_text();
        let result = match request.state {
            ApprovalState::Waiting => StepResult::new(Status::AwaitingApproval, text),
            ApprovalState::Approved | ApprovalState::Used => {
                StepResult::new(Status::Approved, text).repeated()
            }
            ApprovalState::Refused
            | ApprovalState::Withdrawn
            | ApprovalState::Expired
            | ApprovalState::Lapsed => StepResult::new(Status::Skipped, text),
        };
        result.of_request(request.number)
    }

    /// Decides the next requests and returns their results, or `None` if none were left.
    pub async fn next_batch(&mut self) -> Option<Vec<StepReport>> {
        let requests = self.rest.chunks(BATCH).next()?;
        self.rest = self.rest.get(requests.len()..)?;
        let mut slots: Vec<Slot<'a>> = requests
            .iter()
            .map(|one| (one, Self::standing(one)))
            .collect();
        let mut waiting = Vec::new();
        for slot in &mut slots {
            match self.ruling.may_decide(slot.0, &self.session.context) {
                _ if slot.0.state != ApprovalState::Waiting => {}
                Ok(()) => waiting.push(slot),
                Err(refused) => slot.1 = Stopped::from(refused).into(),
            }
        }
        Box::pin(self.decide(waiting)).await;
        let report = |(request, result): Slot<'_>| StepReport {
            id: request.id.clone(),
            step: request.action.clone(),
            result: result.of_request(request.number),
        };
        Some(slots.into_iter().map(report).collect())
    }

    async fn decide(&self, slots: Vec<&mut Slot<'a>>) {
        let session = self.session;
        for (request, _) in slots.iter().map(|slot| &**slot) {
            // The requester may have named the order. It is shown with the request, so the approval covers it too.
            if let Some(order) = &request.order {
                session.store.name_order(&request.id, order.clone());
            }
        }
        let read = self.read(&slots).await;
        let (mut slots, mut records) = passed(slots, read);
        if self.ruling.verdict() == Verdict::Approve {
            let basis = fresh_basis(self.ruling.requests().len());
            let answers = session
                .look_up_many(records, EvidenceStorage::Database, basis)
                .await;
            let answers = answers
                .into_iter()
                .map(|answer| answer.map(|(facts, _)| facts));
            (slots, records) = passed(slots, answers.collect());
        }
        let mut actions = Vec::new();
        for (slot, facts) in slots.iter().zip(&records) {
            actions.push(
                self.ruling
                    .action(slot.0, facts, &session.context)
                    .map_err(Stopped::from),
            );
        }
        let (slots, actions) = passed(slots, actions);
        let outcomes = self.watcher.consent(session, actions).await;
        let outcomes = outcomes
            .into_iter()
            .map(|outcome| StepResult::unless_done(outcome).map_or(Ok(()), Err));
        let (slots, _) = passed(slots, outcomes.collect());
        let read = self.read(&slots).await;
        let (slots, records) = passed(slots, read);
        let (state, status) = match self.ruling.verdict() {
            Verdict::Approve => (ApprovalState::Approved, Status::Approved),
            Verdict::Refuse => (ApprovalState::Refused, Status::Refused),
            Verdict::Withdraw => (ApprovalState::Withdrawn, Status::Withdrawn),
        };
        for ((request, result), after) in slots.into_iter().zip(records) {
            let answered = PlanLine::Answered {
                request: request.number,
                state,
            };
            *result = match answered.read_back(&after) {
                ReadBack::Yes(detail) => StepResult::new(status, detail),
                ReadBack::No(detail) => StepResult::new(Status::Contradicted, detail),
                ReadBack::NotKnown(detail) => StepResult::new(Status::NotKnown, detail),
            };
        }
    }

    async fn read(&self, slots: &[&mut Slot<'a>]) -> Vec<Result<RecordFacts, Stopped>> {
        let ids: Vec<RecordId> = slots.iter().map(|slot| slot.0.id.clone()).collect();
        self.session.read_many(&ids).await
    }
}

/// Gives each request that failed its result, and returns the others with their values.
fn passed<'s, 'a, T, E: Into<StepResult>>(
    slots: Vec<&'s mut Slot<'a>>,
    results: Vec<Result<T, E>>,
) -> (Vec<&'s mut Slot<'a>>, Vec<T>) {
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
