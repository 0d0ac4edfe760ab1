//! Carries out a confirmed plan: a canary for each kind of step, and the others in batches.
//!
//! Each payment is read, looked up at the provider, planned again, changed under its own lock and
//! read back. A payment that has changed is skipped. A result that contradicts the plan ends the run
//! after its batch. The audit log says what an earlier run has done, so nothing is done twice,
//! and a contradiction is not forgotten.

mod resending;
mod retrying;
mod trial;
mod verifying;
mod writing;

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join4;
use guard::plan::{planned_external_command, planned_resend};
use guard::record_history::RecordWithHistory;
use guard::saved_plan::{
    ConfirmedPlan, FirstOrContinuedRun, PlanStepNextAction, PlanStepReport, PlanStepResult,
    PlanStepStatus, SavedPlanStep,
};
use monitor::store_error::StoreError;
use payments::ids::{PlanHash, RecordId};
use payments::next_step::NextStep;
use payments::record::Record;
use payments::time::Instant;
use store::audit::contradictions::ContradictedChange;
use store::{MAX_SHARED_RESUMES, RecordUse, in_one_message};

use super::canary::blocking_reason_from_earlier_runs;
use super::{BATCH_SIZE, purpose_of_steps};
use crate::act::executor::LookupStorage;
use crate::act::session::{
    OperatorSession, RecordLookupResult, RecordProcessingError, Reread, is_provider_unreachable,
};
use crate::clock;
use crate::lookup::LookupPurpose;
use crate::lookup::other_purchases;
use resending::RESEND_BATCH_SIZE;
use trial::Trial;
use verifying::verified_step_result;

pub use resending::WAIT_FOR_HANDLER;
pub use retrying::WAIT_FOR_QUEUE;
pub use trial::MAX_WITHOUT_EFFECT;

/// A plan of up to this many payments is one batch. In a larger one, the canary is a batch of its own, which spares the others
/// a second reading.
const SMALL_PLAN: usize = 10;

/// The batch size for plan steps that only request approval. Such a batch changes no payment, so no single payment has
/// to be tried first as a test.
const APPROVAL_REQUEST_BATCH_SIZE: usize = 500;

/// The time to wait for the service to record the payment after the configured resume command has run. The
/// command may only have asked the provider to send a webhook.
pub const WAIT_AFTER_COMMAND: Duration = Duration::from_secs(10);

const SHORTEST_READ_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_READ_PAUSE: Duration = Duration::from_secs(1);

const UNEXPECTED_RESULT_STOP_MESSAGE: &str =
    "An earlier step did not end as planned, so the run stopped.";
const INTERRUPTED_MESSAGE: &str = "The run was interrupted.";
const PROVIDER_DOWN_MESSAGE: &str =
    "The provider did not answer about any payment of a batch, so the run stopped.";

pub struct ApplyPlanJob<'a> {
    session: &'a OperatorSession,
    plan: &'a ConfirmedPlan,
    /// The resume steps that have no result yet.
    rest: &'a [SavedPlanStep],
    /// The resume steps that earlier runs of the plan carried out.
    applied: BTreeSet<PlanHash>,
    /// The kinds of resume step, such as `adopt`, whose first change in this run (the canary) has been verified. Each
    /// kind is tracked separately, because it writes different rows.
    verified: BTreeSet<NextStep>,
    /// The reason why this run of the resume plan has stopped.
    halted: Option<&'static str>,
    /// The changes of earlier runs whose result contradicted their resume plan, as recorded in the audit log.
    earlier: Vec<ContradictedChange>,
    /// The reason why this resume plan may change nothing, if an earlier run had a result that contradicted its plan.
    objection: Option<String>,
    /// It is told how many payments of the current batch have been sent.
    on_sent: Box<dyn Fn(usize) + Send + Sync + 'a>,
    trial: Trial,
    wait_for_handler: Duration,
    /// Whether the rest of the batch has to be looked up again, because a slow handler or a retry has let its lookups grow old.
    is_postponed: bool,
    /// The rows of the first steps, which were read with the audit log. Only the first batch uses them.
    first_rows: Rows,
}

type Rows = Vec<Result<RecordWithHistory, RecordProcessingError>>;

/// A resume step of the current batch, and its result once it has one.
struct PlanStepWithResult<'a> {
    step: &'a SavedPlanStep,
    /// The record as it was when the step was armed.
    before: Option<Box<Record>>,
    /// The record as it was read last, and the time of that reading.
    latest: Option<(Box<Record>, Instant)>,
    result: Option<PlanStepResult>,
}

impl<'a> PlanStepWithResult<'a> {
    fn new(step: &'a SavedPlanStep) -> Self {
        Self {
            step,
            before: None,
            latest: None,
            result: None,
        }
    }

    fn note_reading(&mut self, read: &RecordWithHistory) {
        self.latest = Some((Box::new(read.detail.record.clone()), read.at));
    }

    fn status(&self) -> Option<PlanStepStatus> {
        Some(self.result.as_ref()?.status)
    }

    fn stops_run(&self) -> bool {
        match self.status() {
            // The run's `Trial` counts such a retry.
            Some(PlanStepStatus::CommandFailed) if self.step.retries_by_command() => false,
            status => status.is_some_and(PlanStepStatus::stops_plan_execution),
        }
    }
}

impl<'a> ApplyPlanJob<'a> {
    pub async fn start(
        session: &'a OperatorSession,
        plan: &'a ConfirmedPlan,
    ) -> Result<Self, StoreError> {
        let store = &session.store;
        for step in plan.steps() {
            if let Some(statement) = step.statement() {
                session.set_statement(&step.id, statement);
            }
        }
        let first: Vec<_> = plan.steps().iter().take(SMALL_PLAN).collect();
        let (visible, applied, earlier, mut first_rows) = in_one_message(join4(
            store.ensure_all_rows_visible(),
            store.applied_plan_step_hashes(plan.steps()),
            store.recent_changes_contradicting_plan(),
            read_rows_of_steps(session, &first),
        ))
        .await;
        visible?;
        let (applied, earlier) = (applied?, earlier?);
        if !applied.is_empty() {
            // An earlier run's last change may have arrived after these rows were read.
            first_rows.clear();
        }
        let mut objection = Box::pin(blocking_reason_from_earlier_runs(
            session,
            plan.steps(),
            &earlier,
        ))
        .await;
        let resend = plan
            .steps()
            .iter()
            .filter(|step| !applied.contains(&step.hash))
            .find_map(|step| planned_resend(&step.promises));
        if let (None, Some(resend)) = (&objection, resend) {
            objection = Box::pin(session.objection_to_resend(resend)).await;
        }
        Ok(Self {
            earlier,
            objection,
            session,
            plan,
            rest: plan.steps(),
            applied,
            verified: BTreeSet::new(),
            halted: None,
            on_sent: Box::new(drop),
            trial: Trial::Untried,
            wait_for_handler: WAIT_FOR_HANDLER,
            is_postponed: false,
            first_rows,
        })
    }

    /// Sets a callback that is told the progress within a batch that is sent in parts.
    #[must_use]
    pub fn with_progress_callback(self, report: impl Fn(usize) + Send + Sync + 'a) -> Self {
        let on_sent = Box::new(report);
        Self { on_sent, ..self }
    }

    /// Gives a service that queues its work up to this long for each resent or retried payment.
    #[must_use]
    pub fn waiting_for_handler(self, limit: Duration) -> Self {
        Self {
            wait_for_handler: limit.max(WAIT_FOR_HANDLER),
            ..self
        }
    }

    /// Stops carrying out the resume plan. When the next batch is requested, all remaining steps are reported as not
    /// attempted.
    pub fn halt(&mut self, why: &'static str) {
        self.halted.get_or_insert(why);
    }

    /// Returns why running this resume plan again cannot make progress, and what to do instead.
    pub fn blocking_reason(&self) -> Option<&str> {
        self.objection.as_deref()
    }

    /// Carries out the next batch of resume steps and returns their results, or `None` if none were left.
    pub async fn next_batch(&mut self) -> Option<Vec<PlanStepReport>> {
        let first = self.rest.first()?;
        if self.session.is_interrupted() {
            self.halt(INTERRUPTED_MESSAGE);
        }
        // A `none` is looked up and written only after the pairs that it may depend on.
        let alike = self.rest.iter();
        let alike = alike.take_while(|step| step.denies_charge() == first.denies_charge());
        let size = self.next_batch_size(first).await.min(alike.count());
        let (steps, rest) = self.rest.split_at(size.min(self.rest.len()));
        self.rest = rest;
        let mut slots: Vec<PlanStepWithResult<'a>> =
            steps.iter().map(PlanStepWithResult::new).collect();
        if self.halted.is_none() {
            Box::pin(self.run_batch(&mut slots)).await;
            Box::pin(self.run_postponed(&mut slots)).await;
            for slot in &mut slots {
                Box::pin(self.count_earlier_retry(slot)).await;
            }
        }
        // What became of an earlier run's step does not stop this one, which has a canary of its own.
        let mut new = slots
            .iter()
            .filter(|slot| !self.applied.contains(&slot.step.hash));
        if new.any(PlanStepWithResult::stops_run) {
            self.halt(UNEXPECTED_RESULT_STOP_MESSAGE);
        }
        let why = self
            .objection
            .as_deref()
            .or(self.halted)
            .unwrap_or(UNEXPECTED_RESULT_STOP_MESSAGE);
        let report =
            |PlanStepWithResult { step, result, .. }: PlanStepWithResult<'_>| PlanStepReport {
                id: step.id.clone(),
                step: step.step.as_str().to_owned(),
                result: result
                    .unwrap_or_else(|| PlanStepResult::new(PlanStepStatus::NotAttempted, why)),
            };
        Some(slots.into_iter().map(report).collect())
    }

    async fn next_batch_size(&self, first: &SavedPlanStep) -> usize {
        if self.halted.is_some() {
            return self.rest.len();
        }
        if self.rest.iter().any(SavedPlanStep::resends_webhook) {
            return RESEND_BATCH_SIZE;
        }
        if first.retries_by_command()
            && self.trial == Trial::Untried
            && !self.applied.contains(&first.hash)
            && self.has_no_approval(BATCH_SIZE).await
        {
            return BATCH_SIZE;
        }
        // A command can take long, and the lookups of a batch would grow old meanwhile.
        if planned_external_command(&first.promises).is_some() {
            return 1;
        }
        if self.rest.len() > SMALL_PLAN && self.verified.is_empty() && self.has_no_approval(1).await
        {
            return APPROVAL_REQUEST_BATCH_SIZE;
        }
        if self.rest.len() == self.plan.steps().len() {
            if self.session.store.scans_for_charges() {
                // Each batch and each transaction costs a scan, so the canary is followed by two full transactions.
                return 1 + 2 * MAX_SHARED_RESUMES;
            }
            if self.rest.len() > SMALL_PLAN {
                return 1;
            }
        }
        BATCH_SIZE
    }

    /// Reads the payments of these resume steps again, such as those that waited for the service, and returns their
    /// current results.
    pub async fn reread_step_results(&self, steps: &[&SavedPlanStep]) -> Vec<PlanStepReport> {
        let ids: Vec<RecordId> = steps.iter().map(|step| step.id.clone()).collect();
        let read = self.session.read_back(&ids, RecordUse::OwnRows).await;
        let report = |(step, after): (&&SavedPlanStep, _)| PlanStepReport {
            id: step.id.clone(),
            step: step.step.as_str().to_owned(),
            result: verified_step_result(step, after),
        };
        steps.iter().zip(read).map(report).collect()
    }

    /// Whether the next `count` steps can only request approval, without changing any payment.
    async fn has_no_approval(&self, count: usize) -> bool {
        if !self.plan.only_requests_approval(&[]) {
            return false;
        }
        let next: Vec<&SavedPlanStep> = self.rest.iter().take(count).collect();
        let rows = self.read_rows(&next).await;
        let read: Result<Vec<_>, _> = rows.into_iter().collect();
        read.is_ok_and(|records| self.plan.only_requests_approval(&records))
    }

    async fn read_rows(&self, steps: &[&SavedPlanStep]) -> Rows {
        match self.first_rows.get(..steps.len()) {
            Some(rows) => rows.to_vec(),
            None => read_rows_of_steps(self.session, steps).await,
        }
    }

    fn lookup_purpose(&self) -> LookupPurpose {
        purpose_of_steps(self.plan.steps().iter().map(|step| step.step))
    }

    fn first_or_continued_run(&self) -> FirstOrContinuedRun {
        if self.applied.is_empty() {
            FirstOrContinuedRun::First
        } else {
            FirstOrContinuedRun::Continued
        }
    }

    /// The rows that are read first only decide which payments are looked up. Each is read again after its lookup, and that
    /// reading decides the change.
    async fn run_batch(&mut self, slots: &mut [PlanStepWithResult<'a>]) {
        let session = self.session;
        let steps: Vec<&SavedPlanStep> = slots.iter().map(|slot| slot.step).collect();
        let rows = Box::pin(self.read_rows(&steps)).await;
        self.first_rows.clear();
        let (due, records) = Box::pin(self.precheck_steps(slots, rows)).await;
        let (due, records) = Box::pin(self.request_with_planned_lookups(due, records)).await;
        let purpose = self.lookup_purpose();
        let answers =
            Box::pin(session.look_up_at_providers(records, LookupStorage::Database, purpose)).await;
        Box::pin(self.plan_again_and_write(due, answers)).await;
    }

    /// Asks for approval of those steps whose plan has a lookup for that, and returns the others.
    async fn request_with_planned_lookups<'s>(
        &mut self,
        due: Vec<&'s mut PlanStepWithResult<'a>>,
        records: Vec<RecordWithHistory>,
    ) -> (Vec<&'s mut PlanStepWithResult<'a>>, Vec<RecordWithHistory>) {
        let session = self.session;
        let (mut asking, mut answers, mut others) = (Vec::new(), Vec::new(), Vec::new());
        for (slot, record) in due.into_iter().zip(records) {
            if let Some(lookup) = slot.step.lookup_for_request(&record, &session.context) {
                answers.push(Ok((record, lookup.clone())));
                asking.push(slot);
            } else {
                others.push((slot, record));
            }
        }
        if !asking.is_empty() {
            session
                .store_lookups_in_batches(&mut answers, Reread::WithNewIds)
                .await;
            self.plan_again_and_write(asking, answers).await;
        }
        others.into_iter().unzip()
    }

    async fn plan_again_and_write(
        &mut self,
        due: Vec<&mut PlanStepWithResult<'a>>,
        mut answers: Vec<RecordLookupResult>,
    ) {
        if due.iter().any(|slot| slot.step.retries_by_command()) {
            Box::pin(other_purchases::search_after(
                &self.session.store,
                &mut answers,
            ))
            .await;
        }
        if answers.len() >= SMALL_PLAN && answers.iter().all(is_provider_unreachable) {
            self.halt(PROVIDER_DOWN_MESSAGE);
        }
        let mut changes = Vec::new();
        let mut asking = Vec::new();
        let mut requests = Vec::new();
        for (slot, answer) in due.into_iter().zip(answers) {
            let next = answer.and_then(|(record, _)| {
                slot.before = Some(Box::new(record.detail.record.clone()));
                slot.note_reading(&record);
                Ok(self.plan.next(
                    slot.step,
                    &record,
                    self.first_or_continued_run(),
                    &self.session.context,
                    clock::now(),
                )?)
            });
            match next {
                Ok(PlanStepNextAction::Act(armed)) => changes.push((slot, *armed)),
                Ok(PlanStepNextAction::RequestApproval(request)) => {
                    asking.push(slot);
                    requests.push(*request);
                }
                Ok(PlanStepNextAction::AwaitApproval(request)) => {
                    slot.result = Some(PlanStepResult::for_pending_approval(&request));
                }
                Err(why) => slot.result = Some(why.into()),
            }
        }
        Box::pin(self.send_requests(asking, requests)).await;
        self.apply_changes(changes).await;
    }

    /// Records the result of each step that can be decided from its rows, without a provider lookup. Returns the
    /// remaining steps.
    async fn precheck_steps<'s>(
        &self,
        slots: &'s mut [PlanStepWithResult<'a>],
        rows: Rows,
    ) -> (Vec<&'s mut PlanStepWithResult<'a>>, Vec<RecordWithHistory>) {
        let mut due = Vec::new();
        let mut records = Vec::new();
        for (slot, read) in slots.iter_mut().zip(rows) {
            if self.applied.contains(&slot.step.hash) {
                let read = Box::pin(self.session.follow_new_link(read)).await;
                slot.result = Some(self.result_of_already_applied_step(slot.step, read));
                continue;
            }
            if self.objection.is_some() {
                continue;
            }
            let checked = read.and_then(|record| {
                let waiting = self.plan.precheck_step(
                    slot.step,
                    &record,
                    self.first_or_continued_run(),
                    &self.session.context,
                )?;
                Ok((waiting.map(PlanStepResult::for_pending_approval), record))
            });
            match checked {
                // No approval is pending, so this step goes on to its lookup.
                Ok((None, record)) => {
                    due.push(slot);
                    records.push(record);
                }
                Ok((awaiting, _)) => slot.result = awaiting,
                Err(why) => slot.result = Some(why.into()),
            }
        }
        (due, records)
    }
}

async fn read_rows_of_steps(session: &OperatorSession, steps: &[&SavedPlanStep]) -> Rows {
    let (store, mut ids) = (&session.store, Vec::new());
    for step in steps {
        if let Some(order) = &step.named_order {
            store.remember_order_id(&step.id, order.clone());
        }
        if let Some(payment) = &step.tied_payment {
            store.remember_payment_id(&step.id, payment.clone());
        }
        ids.push(step.id.clone());
    }
    session.read_records(&ids).await
}
