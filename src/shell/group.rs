//! Runs the console's work on a group of payments, and reports each batch to the dialog.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::mpsc;

use console::effect::{BulkPaymentTask, DialogRunNumber, ProofAttempt, ReviewSubject};
use console::msg::{BulkTaskResponse, Msg, PaymentLookUpResult, PlanDialogResponse};
use engine::act::executor::LookupStorage;
use engine::act::session::{OperatorSession, RecordLookupResult, is_provider_unreachable};
use engine::act::worker::{Worker, as_action};
use engine::clock;
use engine::group::{
    ApplyPlanJob, BacklogJob, BulkApprovalJob, BulkProposals, Comparison, Need, PlanningJob,
};
use guard::approval::ApprovalRequest;
use guard::saved_plan::{
    ApprovalReview, ApprovalReviewDecision, BulkTaskProgress, ConfirmedPlan, DraftPlan,
    ProposedRecoveryStep,
};
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::evidence::Statement;
use payments::ids::RecordId;
use payments::resume::NamedStep;

/// The run reads each charge again, so a plan may rest on saved evidence or a search.
const PLAN_STORAGE: LookupStorage = LookupStorage::Memory;

/// Lookups that are being stored end with their batch, so a stop would wait too long for a larger one.
const STORED_BATCH_SIZE: usize = 100;

/// The number of payments that are looked up at the provider between two updates of the progress bar when no resume
/// plan is made. The run stops when a whole batch gets no response.
const LOOKUP_BATCH_SIZE: usize = 50;

/// A shared flag that asks a running bulk task to stop after its current batch of payments.
#[derive(Debug, Clone, Default)]
pub struct StopSignal(Arc<AtomicBool>);

impl StopSignal {
    pub(super) fn request_stop(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_stop_requested(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// The newest task of each kind. A task replaces only one of its own kind, so nothing that reads can stop a run.
#[derive(Debug, Default)]
pub struct GroupTasks(BTreeMap<TaskKind, StartedTask>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TaskKind {
    Lookup,
    Planning,
    Run,
}

#[derive(Debug)]
struct StartedTask {
    run: DialogRunNumber,
    stop: StopSignal,
}

impl GroupTasks {
    /// Returns the signal that stops a new task.
    pub fn begin(&mut self, run: DialogRunNumber, task: &BulkPaymentTask) -> StopSignal {
        let stop = StopSignal::default();
        let kind = match task {
            BulkPaymentTask::LookUp(_) => TaskKind::Lookup,
            BulkPaymentTask::Plan(_)
            | BulkPaymentTask::PlanAll(_)
            | BulkPaymentTask::PlanUncharged(_)
            | BulkPaymentTask::PlanStated(_)
            | BulkPaymentTask::ReadTable(_)
            | BulkPaymentTask::PlanOne(_) => TaskKind::Planning,
            BulkPaymentTask::Apply(_) | BulkPaymentTask::Decide(_) => TaskKind::Run,
            BulkPaymentTask::Review(_) | BulkPaymentTask::Stop => return stop,
        };
        let started = StartedTask {
            run,
            stop: stop.clone(),
        };
        if let Some(replaced) = self.0.insert(kind, started) {
            replaced.stop.request_stop();
        }
        stop
    }

    pub fn stop(&self, run: DialogRunNumber) {
        for task in self.0.values().filter(|task| task.run == run) {
            task.stop.request_stop();
        }
    }

    pub fn stop_all(&self) {
        for task in self.0.values() {
            task.stop.request_stop();
        }
    }
}

pub struct BulkPaymentTaskRunner {
    pub run: DialogRunNumber,
    pub stop: StopSignal,
    pub storage: LookupStorage,
    pub msgs: mpsc::Sender<Msg>,
}

impl BulkPaymentTaskRunner {
    /// Runs a task and returns its last message, even if the task panics.
    pub async fn run_task_catching_panic(self, worker: Worker, task: BulkPaymentTask) -> Msg {
        let run = self.run;
        let work = tokio::spawn(as_action(async move {
            Box::pin(self.dispatch_task(&worker, task)).await
        }));
        let last = match work.await {
            Ok(Ok(last)) => last,
            Ok(Err(error)) => {
                BulkTaskResponse::Failed(format!("The database could not be read: {error}."))
            }
            Err(_) => BulkTaskResponse::Failed(super::act::TASK_CRASHED_MESSAGE.to_owned()),
        };
        Msg::Guard(run, PlanDialogResponse::Group(last))
    }

    async fn dispatch_task(
        &self,
        worker: &Worker,
        task: BulkPaymentTask,
    ) -> Result<BulkTaskResponse, StoreError> {
        let session = worker.session().await?;
        match task {
            BulkPaymentTask::LookUp(ids) => Ok(self.look_up_payments(&session, &ids).await),
            BulkPaymentTask::Plan(ids) => Ok(self.plan_chosen(&session, &ids).await),
            BulkPaymentTask::PlanAll(snapshot) => self.plan_all(&session, &snapshot).await,
            BulkPaymentTask::PlanUncharged(attempt) => self.plan_uncharged(&session, attempt).await,
            BulkPaymentTask::PlanOne(id) => Ok(self.plan_one_resume(&session, id).await),
            BulkPaymentTask::PlanStated(statements) => {
                Ok(self.plan_stated(&session, &statements).await)
            }
            BulkPaymentTask::ReadTable(ids) => self.read_table(&session, &ids).await,
            BulkPaymentTask::Review(subject) => load_approval_requests(&session, &subject).await,
            BulkPaymentTask::Apply(plan) => self.apply_plan(&session, &plan).await,
            BulkPaymentTask::Decide(ruling) => {
                Ok(self.decide_approval_requests(&session, &ruling).await)
            }
            BulkPaymentTask::Stop => Ok(BulkTaskResponse::Ended),
        }
    }

    /// Looks up the payments at the provider as planning a resume does, and reports the results instead of a plan.
    async fn look_up_payments(
        &self,
        session: &OperatorSession,
        ids: &[RecordId],
    ) -> BulkTaskResponse {
        let mut planning = PlanningJob::new(session, ids, self.storage);
        planning.set_batch_size(LOOKUP_BATCH_SIZE);
        let mut progress = BulkTaskProgress::with_total(ids.len());
        while !self.stop.is_stop_requested() {
            let elapsed = clock::stopwatch();
            let Some(batch) = Box::pin(planning.next_batch()).await else {
                break;
            };
            progress.record_completed_batch(batch.len(), elapsed());
            let is_provider_down = batch
                .iter()
                .all(|(_, answer)| is_provider_unreachable(answer));
            self.report_look_ups(progress, batch).await;
            if is_provider_down {
                let why = "The provider did not answer. Look up again when it has recovered.";
                return BulkTaskResponse::Failed(why.to_owned());
            }
        }
        BulkTaskResponse::Ended
    }

    async fn plan_chosen(&self, session: &OperatorSession, ids: &[RecordId]) -> BulkTaskResponse {
        let mut planning = PlanningJob::new(session, ids, PLAN_STORAGE);
        if self
            .look_up_all(session, &mut planning, ids.len())
            .await
            .is_break()
        {
            return BulkTaskResponse::Ended;
        }
        planned(session, planning.into_proposals().await)
    }

    async fn plan_stated(
        &self,
        session: &OperatorSession,
        statements: &BTreeMap<RecordId, Statement>,
    ) -> BulkTaskResponse {
        let mut planning = PlanningJob::stated(session, statements, PLAN_STORAGE);
        if self
            .look_up_all(session, &mut planning, statements.len())
            .await
            .is_break()
        {
            return BulkTaskResponse::Ended;
        }
        planned(session, planning.into_stated_proposals())
    }

    async fn read_table(
        &self,
        session: &OperatorSession,
        ids: &[RecordId],
    ) -> Result<BulkTaskResponse, StoreError> {
        let mut planning = PlanningJob::for_table(session, ids);
        if self
            .look_up_all(session, &mut planning, ids.len())
            .await
            .is_break()
        {
            return Ok(BulkTaskResponse::Ended);
        }
        let table = Box::pin(planning.into_table()).await?;
        Ok(BulkTaskResponse::Table(Box::new(table)))
    }

    async fn plan_all(
        &self,
        session: &OperatorSession,
        snapshot: &Snapshot,
    ) -> Result<BulkTaskResponse, StoreError> {
        let mut job = Box::pin(BacklogJob::start(session, None, PLAN_STORAGE)).await?;
        job.set_comparison(Comparison::of(snapshot));
        if self.look_up_backlog(session, &mut job).await.is_break() {
            return Ok(BulkTaskResponse::Ended);
        }
        Ok(planned(session, Box::pin(job.finish()).await.0))
    }

    async fn plan_uncharged(
        &self,
        session: &OperatorSession,
        attempt: ProofAttempt,
    ) -> Result<BulkTaskResponse, StoreError> {
        let step = Some(NamedStep::Uncharged(attempt.step));
        let mut job = Box::pin(BacklogJob::start(session, step, self.storage)).await?;
        if self.look_up_backlog(session, &mut job).await.is_break() {
            return Ok(BulkTaskResponse::Ended);
        }
        let pause = job.planning.pause_after(attempt.pauses_made);
        if let Some(pause) = pause.or_else(|| job.planning.pause_for_settling()) {
            return Ok(BulkTaskResponse::Pausing {
                records: pause.records,
                until: pause.length.after(clock::now().0),
            });
        }
        Ok(planned(session, Box::pin(job.finish()).await.0))
    }

    /// Breaks if the operator has cancelled. The job has its comparison from the start, if it needs one.
    async fn look_up_backlog(
        &self,
        session: &OperatorSession,
        job: &mut BacklogJob<'_>,
    ) -> ControlFlow<()> {
        while let Need::Lookups(count) = job.advance() {
            self.look_up_all(session, &mut job.planning, count).await?;
        }
        ControlFlow::Continue(())
    }

    async fn look_up_all(
        &self,
        session: &OperatorSession,
        planning: &mut PlanningJob<'_>,
        count: usize,
    ) -> ControlFlow<()> {
        let stops_at_once = planning.storage() == LookupStorage::Memory;
        if !stops_at_once {
            planning.set_batch_size(STORED_BATCH_SIZE);
        }
        let mut progress = BulkTaskProgress::with_total(count);
        while !self.stop.is_stop_requested() {
            self.send_to_console(BulkTaskResponse::Batch(progress, Vec::new()))
                .await;
            let elapsed = clock::stopwatch();
            let watcher = |progress| {
                if stops_at_once && self.stop.is_stop_requested() {
                    return ControlFlow::Break(());
                }
                self.send_unless_busy(BulkTaskResponse::Batch(progress, Vec::new()));
                ControlFlow::Continue(())
            };
            let Some(batch) = session
                .watch_lookups(Box::pin(planning.next_batch()), watcher)
                .await?
            else {
                return ControlFlow::Continue(());
            };
            progress.record_completed_batch(batch.len(), elapsed());
        }
        ControlFlow::Break(())
    }

    /// Plans a payment that the operator has named. Its lookup is stored, because it takes two to prove that nothing
    /// was charged.
    async fn plan_one_resume(&self, session: &OperatorSession, id: RecordId) -> BulkTaskResponse {
        let ids = [id];
        let mut planning = PlanningJob::new(session, &ids, self.storage);
        let batch = Box::pin(planning.next_batch()).await.unwrap_or_default();
        self.report_look_ups(BulkTaskProgress::with_total(1), batch)
            .await;
        let (proposal, gaps) = planning.into_proposed_step_for_one_payment().await;
        BulkTaskResponse::Planned(Box::new(draw_plan(session, proposal.as_slice(), gaps)))
    }

    async fn report_look_ups(
        &self,
        progress: BulkTaskProgress,
        batch: Vec<(RecordId, RecordLookupResult)>,
    ) {
        let reports = batch
            .into_iter()
            .map(|(id, answer)| PaymentLookUpResult {
                id,
                result: answer.map_err(|why| why.to_string()),
            })
            .collect();
        self.send_to_console(BulkTaskResponse::LookedUp(progress, reports))
            .await;
    }

    async fn apply_plan(
        &self,
        session: &OperatorSession,
        plan: &ConfirmedPlan,
    ) -> Result<BulkTaskResponse, StoreError> {
        let applying = ApplyPlanJob::start(session, plan).await?;
        let mut applying = applying
            .with_progress_callback(|count| self.send_unless_busy(BulkTaskResponse::Sent(count)));
        let mut progress = BulkTaskProgress::with_total(plan.steps().len());
        loop {
            if self.stop.is_stop_requested() {
                applying.halt("You stopped the run.");
            }
            let elapsed = clock::stopwatch();
            let Some(results) = Box::pin(applying.next_batch()).await else {
                return Ok(BulkTaskResponse::Ended);
            };
            progress.record_completed_batch(results.len(), elapsed());
            self.send_to_console(BulkTaskResponse::Batch(progress, results))
                .await;
        }
    }

    async fn decide_approval_requests(
        &self,
        session: &OperatorSession,
        ruling: &ApprovalReviewDecision,
    ) -> BulkTaskResponse {
        let mut approving = BulkApprovalJob::new(session, ruling);
        let mut progress = BulkTaskProgress::with_total(ruling.requests().len());
        while !self.stop.is_stop_requested() {
            let elapsed = clock::stopwatch();
            let Some(results) = Box::pin(approving.next_batch()).await else {
                break;
            };
            progress.record_completed_batch(results.len(), elapsed());
            self.send_to_console(BulkTaskResponse::Batch(progress, results))
                .await;
        }
        BulkTaskResponse::Ended
    }

    /// Sends the console interim progress. The batch's own message follows, so this one may be dropped if the channel is
    /// full.
    fn send_unless_busy(&self, progress: BulkTaskResponse) {
        let msg = PlanDialogResponse::Group(progress);
        drop(self.msgs.try_send(Msg::Guard(self.run, msg)));
    }

    async fn send_to_console(&self, msg: BulkTaskResponse) {
        let msg = Msg::Guard(self.run, PlanDialogResponse::Group(msg));
        if self.msgs.send(msg).await.is_err() {
            // The console has ended, so nobody could stop the run.
            self.stop.request_stop();
        }
    }
}

fn planned(session: &OperatorSession, bulk: BulkProposals) -> BulkTaskResponse {
    let mut draft = draw_plan(session, &bulk.steps, bulk.gaps);
    draft.plan = draft.plan.leaving_out(bulk.left_out);
    BulkTaskResponse::Planned(Box::new(draft))
}

fn draw_plan(
    session: &OperatorSession,
    proposals: &[ProposedRecoveryStep],
    gaps: Vec<String>,
) -> DraftPlan {
    let (origin, context) = (session.plan_origin(), &session.context);
    DraftPlan::new(origin, proposals, gaps, context, clock::now())
}

pub async fn approval_requests(
    session: &OperatorSession,
    subject: &ReviewSubject,
) -> Result<Vec<ApprovalRequest>, StoreError> {
    Ok(match subject {
        ReviewSubject::Plan(id) => session.store.approval_requests_for_plan(id).await?,
        ReviewSubject::Request(id, number) => {
            let record = session.store.load_record_with_history(id).await?;
            let requests = record.into_iter().flat_map(|record| record.approvals);
            requests.filter(|one| one.number == *number).collect()
        }
    })
}

async fn load_approval_requests(
    session: &OperatorSession,
    subject: &ReviewSubject,
) -> Result<BulkTaskResponse, StoreError> {
    let requests = approval_requests(session, subject).await?;
    Ok(ApprovalReview::new(requests).map_or_else(
        |refused| BulkTaskResponse::Failed(refused.to_string()),
        BulkTaskResponse::Requests,
    ))
}
