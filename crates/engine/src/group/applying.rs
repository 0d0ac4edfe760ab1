//! Carries out a confirmed plan: a canary for each kind of step, and the others in batches.
//!
//! Each payment is read, looked up at the provider, planned again, changed under its own lock and
//! read back. A payment that has changed is skipped. A result that contradicts the plan ends the run
//! after its batch. The audit log says what an earlier run has done, so nothing is done twice, and
//! a contradiction is not forgotten.

use std::collections::BTreeSet;
use std::time::Duration;

use guard::log::Outcome;
use guard::plan::{Armed, promised_command};
use guard::plan_line::PlanLine;
use guard::record_facts::RecordFacts;
use guard::saved_plan::{
    Completion, Confirmed, Next, SavedStep, Start, Status, StepReport, StepResult,
};
use monitor::store_error::StoreError;
use payments::ids::{LogId, PlanHash, RecordId};
use store::contradictions::Contradiction;

use super::canary::{RuleCheck, SatisfiedRules, earlier_objection};
use super::watcher::Watcher;
use super::{BATCH, fresh_basis};
use crate::ask_provider::Basis;
use crate::clock;
use crate::executor::{EvidenceStorage, FinalCheck};
use crate::session::{Session, Stopped, is_unanswered};

/// The size of the batch that contains the canary.
const FIRST_BATCH: usize = 10;

/// The size of a batch that only requests approval. It changes no payment, so it needs no canary.
const APPROVAL_REQUEST_BATCH: usize = 500;

/// In a plan of up to this many payments, every change gets a separate final check.
pub const SMALL_PLAN: usize = 10;

/// The seconds for which a step waits after its command, which may only have asked for a webhook.
pub const WAIT_AFTER_COMMAND: usize = 10;

const STOPPED: &str = "An earlier step did not end as planned, so the run stopped.";
const INTERRUPTED: &str = "The run was interrupted.";
const PROVIDER_IS_DOWN: &str =
    "The provider did not answer about any payment of a batch, so the run stopped.";

pub struct Applying<'a> {
    session: &'a Session,
    plan: &'a Confirmed,
    /// The steps that have no result yet.
    rest: &'a [SavedStep],
    /// The steps that earlier runs carried out.
    applied: BTreeSet<PlanHash>,
    /// The kinds of step, such as `adopt`, whose canary was verified. Each kind writes other rows.
    verified: BTreeSet<&'a str>,
    /// The reason why the run has stopped.
    halted: Option<&'static str>,
    /// The contradictions that earlier runs have logged.
    earlier: Vec<Contradiction>,
    /// The reason why those keep this plan from making any change.
    objection: Option<String>,
    watcher: Watcher<'a>,
}

/// A step of the current batch, and its result once it has one.
struct Slot<'a> {
    step: &'a SavedStep,
    result: Option<StepResult>,
}

impl<'a> Applying<'a> {
    pub async fn start(session: &'a Session, plan: &'a Confirmed) -> Result<Self, StoreError> {
        let applied = session.store.applied(plan.steps()).await?;
        let earlier = session.store.contradictions().await?;
        let objection = Box::pin(earlier_objection(session, plan.steps(), &earlier)).await;
        Ok(Self {
            earlier,
            objection,
            session,
            plan,
            rest: plan.steps(),
            applied,
            verified: BTreeSet::new(),
            halted: None,
            watcher: Watcher::default(),
        })
    }

    /// Reports the progress within each batch, at the price of more round trips.
    #[must_use]
    pub fn watched_by(self, report: impl Fn(usize) + Send + Sync + 'a) -> Self {
        let watcher = Watcher::new(report);
        Self { watcher, ..self }
    }

    /// Ends the run. The next batch reports all remaining steps as not attempted.
    pub fn halt(&mut self, why: &'static str) {
        self.halted.get_or_insert(why);
    }

    /// Returns why running this plan again cannot make progress, and what will.
    pub fn objection(&self) -> Option<&str> {
        self.objection.as_deref()
    }

    /// Carries out the next steps and returns their results, or `None` if none were left.
    pub async fn next_batch(&mut self) -> Option<Vec<StepReport>> {
        let first = self.rest.first()?;
        if self.session.is_interrupted() {
            self.halt(INTERRUPTED);
        }
        let size = match self.halted {
            Some(_) => self.rest.len(),
            // A command can take long, and the look-ups of a batch would grow old meanwhile.
            None if promised_command(&first.promises).is_some() => 1,
            None if self.will_request_approval(first).await => APPROVAL_REQUEST_BATCH,
            None if self.rest.len() == self.plan.steps().len() => FIRST_BATCH,
            None => BATCH,
        };
        let (steps, rest) = self.rest.split_at(size.min(self.rest.len()));
        self.rest = rest;
        let mut slots: Vec<Slot<'a>> = steps
            .iter()
            .map(|step| Slot { step, result: None })
            .collect();
        if self.halted.is_none() {
            Box::pin(self.run(&mut slots)).await;
        }
        // What became of an earlier run's step does not stop this one, which has a canary of its own.
        let new = slots
            .iter()
            .filter(|slot| !self.applied.contains(&slot.step.hash));
        if new
            .flat_map(|slot| &slot.result)
            .any(|result| result.status.stops_the_run())
        {
            self.halt(STOPPED);
        }
        let why = self.objection.as_deref().or(self.halted).unwrap_or(STOPPED);
        let report = |Slot { step, result }: Slot<'_>| StepReport {
            id: step.id.clone(),
            step: step.step.clone(),
            result: result.unwrap_or_else(|| StepResult::new(Status::NotAttempted, why)),
        };
        Some(slots.into_iter().map(report).collect())
    }

    /// Reads the records of steps again, such as those that waited for the service.
    pub async fn read_back(&self, steps: &[&SavedStep]) -> Vec<StepReport> {
        let ids: Vec<RecordId> = steps.iter().map(|step| step.id.clone()).collect();
        let read = self.session.read_many(&ids).await;
        let report = |(step, after): (&&SavedStep, _)| StepReport {
            id: step.id.clone(),
            step: step.step.clone(),
            result: completion(step, after),
        };
        steps.iter().zip(read).map(report).collect()
    }

    /// Whether the steps from this one on are expected to request approval and change nothing.
    async fn will_request_approval(&self, next: &SavedStep) -> bool {
        if self.rest.len() <= BATCH || !self.plan.only_requests_approval(&[]) {
            return false;
        }
        let read = self.session.read(&next.id).await;
        read.is_ok_and(|facts| self.plan.only_requests_approval(&[facts]))
    }

    fn basis(&self) -> Basis {
        fresh_basis(self.plan.steps().len())
    }

    fn start_kind(&self) -> Start {
        if self.applied.is_empty() {
            Start::First
        } else {
            Start::Continued
        }
    }

    async fn run(&mut self, slots: &mut [Slot<'a>]) {
        let (due, records) = self.precheck(slots).await;
        let basis = match self.basis() {
            Basis::FreshInBulk if self.plan.only_requests_approval(&records) => Basis::Saved,
            basis @ (Basis::Saved | Basis::Fresh | Basis::FreshInBulk) => basis,
        };
        let answers = self
            .session
            .look_up_many(records, EvidenceStorage::Database, basis)
            .await;
        if answers.len() >= FIRST_BATCH && answers.iter().all(is_unanswered) {
            self.halt(PROVIDER_IS_DOWN);
        }
        let mut changes = Vec::new();
        let mut asking = Vec::new();
        let mut requests = Vec::new();
        for (slot, answer) in due.into_iter().zip(answers) {
            let next = answer.and_then(|(facts, _)| {
                Ok(self.plan.next(
                    slot.step,
                    &facts,
                    self.start_kind(),
                    &self.session.context,
                    clock::now(),
                )?)
            });
            match next {
                Ok(Next::Act(armed)) => changes.push((slot, *armed)),
                Ok(Next::RequestApproval(request)) => {
                    asking.push(slot);
                    requests.push(*request);
                }
                Ok(Next::AwaitApproval(request)) => {
                    slot.result = Some(StepResult::awaiting(&request));
                }
                Err(why) => slot.result = Some(why.into()),
            }
        }
        let outcomes = self.watcher.consent(self.session, requests).await;
        self.verify(asking, outcomes, stored_request).await;
        self.change(changes).await;
    }

    /// Reads the records, and gives a result to the steps that need no look-up. Returns the others.
    async fn precheck<'s>(
        &self,
        slots: &'s mut [Slot<'a>],
    ) -> (Vec<&'s mut Slot<'a>>, Vec<RecordFacts>) {
        let mut ids = Vec::new();
        for Slot { step, .. } in &*slots {
            if let Some(order) = &step.named_order {
                self.session.store.name_order(&step.id, order.clone());
            }
            ids.push(step.id.clone());
        }
        let mut due = Vec::new();
        let mut records = Vec::new();
        for (slot, read) in slots.iter_mut().zip(self.session.read_many(&ids).await) {
            if self.applied.contains(&slot.step.hash) {
                slot.result = Some(self.earlier_result(slot.step, read));
                continue;
            }
            if self.objection.is_some() {
                continue;
            }
            let checked = read.and_then(|facts| {
                let waiting = self.plan.precheck(
                    slot.step,
                    &facts,
                    self.start_kind(),
                    &self.session.context,
                )?;
                Ok((waiting.map(StepResult::awaiting), facts))
            });
            match checked {
                Ok((None, facts)) => {
                    due.push(slot);
                    records.push(facts);
                }
                Ok((awaiting, _)) => slot.result = awaiting,
                Err(why) => slot.result = Some(why.into()),
            }
        }
        (due, records)
    }

    /// Returns the result of a step that an earlier run carried out.
    fn earlier_result(&self, step: &SavedStep, now: Result<RecordFacts, Stopped>) -> StepResult {
        let logged = self.earlier.iter().find(|one| one.plan_hash == step.hash);
        let result = match (logged, completion_of(step, now)) {
            (Some(logged), _) => StepResult::new(Status::Contradicted, &logged.detail),
            (None, Completion::Contradicted(rows)) => StepResult::new(
                Status::Skipped,
                format!("The rows have changed since then: {rows}."),
            ),
            (None, completion) => completion.into(),
        };
        result.repeated()
    }

    /// Logs a result that contradicts its step, so that later runs know of it.
    async fn remember(&self, step: &SavedStep, result: &mut StepResult, rule: Option<&str>) {
        if result.status == Status::Contradicted
            && let Err(why) = self
                .session
                .store
                .log_contradiction(step, &result.detail, rule)
                .await
        {
            result.detail = format!(
                "{} This could not be written to the audit log ({why}), so do not run the plan again.",
                result.detail
            );
        }
    }

    async fn change(&mut self, changes: Vec<(&mut Slot<'a>, Armed)>) {
        let mut slots = Vec::new();
        let mut together = Vec::new();
        for (slot, armed) in changes {
            let is_plain = promised_command(&slot.step.promises).is_none();
            match self.halted {
                Some(_) => break,
                None if is_plain && self.verified.contains(slot.step.step.as_str()) => {
                    slots.push(slot);
                    together.push(armed);
                }
                None => Box::pin(self.change_canary(slot, armed)).await,
            }
        }
        if self.halted.is_some() {
            return;
        }
        let check = if self.plan.steps().len() <= SMALL_PLAN {
            FinalCheck::Separate(Basis::Fresh)
        } else {
            FinalCheck::StoredLookUp
        };
        let mut changed = 0;
        while !slots.is_empty() {
            let count = self.watcher.next_count(slots.len());
            let some = slots.drain(..count).collect();
            self.execute(some, together.drain(..count).collect(), check)
                .await;
            changed += count;
            self.watcher.report(changed);
        }
    }

    /// Makes one change alone, and checks that it violates no rule that the record satisfied before.
    async fn change_canary(&mut self, slot: &mut Slot<'a>, armed: Armed) {
        let step = slot.step;
        let has_command = promised_command(&step.promises).is_some();
        // The team's command may write its rows in several steps, so the rules cannot judge it at once.
        let satisfied = if has_command || self.plan.steps().len() == 1 {
            None
        } else {
            Some(SatisfiedRules::read(self.session, &step.id).await)
        };
        let check = FinalCheck::Separate(self.basis());
        self.execute(vec![&mut *slot], vec![armed], check).await;
        let Some(result) = &mut slot.result else {
            return;
        };
        if has_command {
            self.wait_for_service(step, result).await;
        }
        if let Some(satisfied) = satisfied.filter(|_| result.status == Status::Done) {
            match satisfied.check_again(self.session, &step.id).await {
                RuleCheck::Passed => {}
                RuleCheck::Violated { rule, why } => {
                    *result = StepResult::new(Status::Contradicted, why);
                    self.remember(step, result, Some(&rule)).await;
                }
                // The next payment of this kind becomes the canary.
                RuleCheck::Interrupted => return,
            }
        }
        if result.status.stops_the_run() {
            self.halt(STOPPED);
        } else if result.status != Status::Skipped {
            self.verified.insert(&step.step);
        }
    }

    /// Gives the service a few seconds to finish a payment after its command has run.
    async fn wait_for_service(&self, step: &SavedStep, result: &mut StepResult) {
        for _ in 0..WAIT_AFTER_COMMAND {
            if result.status != Status::WaitingForService || self.session.is_interrupted() {
                break;
            }
            clock::pause(Duration::from_secs(1)).await;
            *result = completion(step, self.session.read(&step.id).await);
            self.remember(step, result, None).await;
        }
    }

    /// Makes changes, and reads them back.
    async fn execute(&self, slots: Vec<&mut Slot<'a>>, changes: Vec<Armed>, check: FinalCheck) {
        let results = self.session.execute(changes, check).await;
        let outcomes = results.into_iter().map(|(outcome, _)| outcome).collect();
        Box::pin(self.verify(slots, outcomes, completion)).await;
    }

    /// Reads back the records of the calls that the database reported as done.
    async fn verify(
        &self,
        slots: Vec<&mut Slot<'a>>,
        outcomes: Vec<Outcome>,
        judge: fn(&SavedStep, Result<RecordFacts, Stopped>) -> StepResult,
    ) {
        let mut done = Vec::new();
        let mut is_reachable = true;
        for (slot, mut outcome) in slots.into_iter().zip(outcomes) {
            if is_reachable {
                outcome = self.settled(outcome).await;
                is_reachable = !matches!(outcome, Outcome::Unknown { .. });
            }
            slot.result = StepResult::unless_done(outcome);
            if slot.result.is_none() {
                done.push(slot);
            }
        }
        let ids: Vec<RecordId> = done.iter().map(|slot| slot.step.id.clone()).collect();
        for (slot, after) in done.into_iter().zip(self.session.read_many(&ids).await) {
            let result = slot.result.insert(judge(slot.step, after));
            self.remember(slot.step, result, None).await;
        }
    }

    /// Finds out what became of a call whose response was lost. The call is never repeated.
    async fn settled(&self, outcome: Outcome) -> Outcome {
        if let Outcome::Unknown {
            intent: Some(intent),
            ..
        } = outcome
            && let Some(logged) = self.outcome_in_log(intent).await
        {
            return logged;
        }
        outcome
    }

    async fn outcome_in_log(&self, intent: LogId) -> Option<Outcome> {
        let entry = self.session.store.read_back(intent).await.ok()??;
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

fn completion(step: &SavedStep, after: Result<RecordFacts, Stopped>) -> StepResult {
    completion_of(step, after).into()
}

fn completion_of(step: &SavedStep, after: Result<RecordFacts, Stopped>) -> Completion {
    match after {
        Ok(after) => Completion::of(&step.promises, &after),
        Err(Stopped::NoRecord(_)) if step.promises.contains(&PlanLine::ApplicationMayRefund) => Completion::Contradicted(
            "the payment's row is gone, so the decision has ended. Your application has either recorded \
             the charge in a new row or refunded it. Look the order up with unstuck triage"
                .to_owned(),
        ),
        Err(why) => Completion::NotKnown(why.to_string()),
    }
}

fn stored_request(step: &SavedStep, after: Result<RecordFacts, Stopped>) -> StepResult {
    let after = match after {
        Ok(after) => after,
        Err(why) => return why.into(),
    };
    let own = after
        .approvals
        .iter()
        .filter(|request| request.plan_hash == step.hash);
    match own.max_by_key(|request| request.number) {
        Some(request) => StepResult::awaiting(request),
        None => StepResult::new(
            Status::NotKnown,
            "The approval request was sent, but could not be found in the database afterwards.",
        ),
    }
}
