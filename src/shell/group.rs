//! Runs the console's work on a group of payments, and reports each batch to the dialog.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::mpsc;

use console::effect::{GroupTask, Run};
use console::msg::{GroupMsg, GuardMsg, LookUpReport, Msg};
use engine::clock;
use engine::executor::EvidenceStorage;
use engine::group::{Applying, Approving, Planning};
use engine::session::{Session, is_unanswered};
use engine::worker::{Worker, as_action};
use guard::saved_plan::{Confirmed, PlanId, Progress, Review, Ruling, SavedPlan};
use monitor::store_error::StoreError;
use payments::ids::RecordId;

/// The number of payments that are planned between two updates of the progress bar.
const PLANNED_AT_ONCE: usize = 100;

/// The same for a look-up without a plan, which stops when a whole batch gets no response.
const LOOKED_UP_AT_ONCE: usize = 50;

/// Asks a running task to end after its current batch.
#[derive(Debug, Clone, Default)]
pub struct StopSignal(Arc<AtomicBool>);

impl StopSignal {
    pub fn raise(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    fn is_raised(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

pub struct GroupRun {
    pub run: Run,
    pub stop: StopSignal,
    pub storage: EvidenceStorage,
    pub msgs: mpsc::Sender<Msg>,
}

impl GroupRun {
    /// Runs a task and returns its last message, even if the task panics.
    pub async fn carry_out(self, worker: Worker, task: GroupTask) -> Msg {
        let run = self.run;
        let work = tokio::spawn(as_action(async move {
            Box::pin(self.work(&worker, task)).await
        }));
        let last = match work.await {
            Ok(Ok(last)) => last,
            Ok(Err(error)) => GroupMsg::Failed(format!("The database could not be read: {error}.")),
            Err(_) => GroupMsg::Failed(super::act::CRASHED.to_owned()),
        };
        Msg::Guard(run, GuardMsg::Group(last))
    }

    async fn work(&self, worker: &Worker, task: GroupTask) -> Result<GroupMsg, StoreError> {
        let session = worker.session().await?;
        match task {
            GroupTask::LookUp(ids) => Ok(self.look_up(&session, &ids).await),
            GroupTask::Plan(ids) => Ok(self.plan(&session, &ids).await),
            GroupTask::Review(plan) => review(&session, &plan).await,
            GroupTask::Apply(plan) => self.apply(&session, &plan).await,
            GroupTask::Decide(ruling) => Ok(self.decide(&session, &ruling).await),
            GroupTask::Stop => Ok(GroupMsg::Ended),
        }
    }

    /// Makes the look-ups of a plan, and reports their results instead of the plan.
    async fn look_up(&self, session: &Session, ids: &[RecordId]) -> GroupMsg {
        let mut planning =
            Planning::new(session, ids, self.storage).in_batches_of(LOOKED_UP_AT_ONCE);
        let mut progress = Progress::start(ids.len());
        while !self.stop.is_raised() {
            let elapsed = clock::stopwatch();
            let Some(batch) = Box::pin(planning.next_batch()).await else {
                break;
            };
            progress.advance(batch.len(), elapsed());
            let is_provider_down = batch.iter().all(|(_, answer)| is_unanswered(answer));
            let reports = batch
                .into_iter()
                .map(|(id, answer)| LookUpReport {
                    id,
                    result: answer.map_err(|why| why.to_string()),
                })
                .collect();
            self.report(GroupMsg::LookedUp(progress, reports)).await;
            if is_provider_down {
                let why = "The provider did not answer. Look up again when it has recovered.";
                return GroupMsg::Failed(why.to_owned());
            }
        }
        GroupMsg::Ended
    }

    async fn plan(&self, session: &Session, ids: &[RecordId]) -> GroupMsg {
        // The run reads each charge again, so the plan may rest on saved evidence.
        let mut planning =
            Planning::new(session, ids, EvidenceStorage::Memory).in_batches_of(PLANNED_AT_ONCE);
        let mut progress = Progress::start(ids.len());
        while !self.stop.is_raised() {
            let elapsed = clock::stopwatch();
            let Some(batch) = Box::pin(planning.next_batch()).await else {
                let (proposals, gaps) = planning.finish();
                let plan =
                    SavedPlan::new(session.origin(), &proposals, &session.context, clock::now());
                return GroupMsg::Planned(Box::new(plan), gaps);
            };
            progress.advance(batch.len(), elapsed());
            self.report(GroupMsg::Batch(progress, Vec::new())).await;
        }
        GroupMsg::Ended
    }

    async fn apply(&self, session: &Session, plan: &Confirmed) -> Result<GroupMsg, StoreError> {
        let applying = Applying::start(session, plan).await?;
        let mut applying = applying.watched_by(|count| self.show_sent(count));
        let mut progress = Progress::start(plan.steps().len());
        loop {
            if self.stop.is_raised() {
                applying.halt("You stopped the run.");
            }
            let elapsed = clock::stopwatch();
            let Some(results) = Box::pin(applying.next_batch()).await else {
                return Ok(GroupMsg::Ended);
            };
            progress.advance(results.len(), elapsed());
            self.report(GroupMsg::Batch(progress, results)).await;
        }
    }

    async fn decide(&self, session: &Session, ruling: &Ruling) -> GroupMsg {
        let mut approving =
            Approving::new(session, ruling).watched_by(|count| self.show_sent(count));
        let mut progress = Progress::start(ruling.requests().len());
        while !self.stop.is_raised() {
            let elapsed = clock::stopwatch();
            let Some(results) = Box::pin(approving.next_batch()).await else {
                break;
            };
            progress.advance(results.len(), elapsed());
            self.report(GroupMsg::Batch(progress, results)).await;
        }
        GroupMsg::Ended
    }

    /// The batch's own message follows, so one that does not fit into the channel may be dropped.
    fn show_sent(&self, count: usize) {
        let msg = GuardMsg::Group(GroupMsg::Sent(count));
        drop(self.msgs.try_send(Msg::Guard(self.run, msg)));
    }

    async fn report(&self, msg: GroupMsg) {
        let msg = Msg::Guard(self.run, GuardMsg::Group(msg));
        if self.msgs.send(msg).await.is_err() {
            // The console has ended, so nobody could stop the run.
            self.stop.raise();
        }
    }
}

async fn review(session: &Session, plan: &PlanId) -> Result<GroupMsg, StoreError> {
    let requests = session.store.requests_of_plan(plan).await?;
    Ok(Review::new(requests).map_or_else(
        |refused| GroupMsg::Failed(refused.to_string()),
        GroupMsg::Requests,
    ))
}
