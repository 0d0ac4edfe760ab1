//! Runs the console's effects on the engine, and turns the results into messages.
//!
//! Each effect becomes a task, so the terminal loop never waits for a database or a provider.

use std::sync::Arc;

use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;

#[cfg(debug_assertions)]
use super::fault::Fault;
use super::group::{GroupRun, StopSignal};
use super::{export, refund_sheet, report};
use console::effect::{Effect, GroupTask, Run, TicketWish};
use console::msg::{Acted, GuardMsg, Msg, TicketMsg};
use engine::account::Account;
use engine::clock;
pub use engine::executor::EvidenceStorage;
use engine::poller::StoreSlot;
use engine::report::{Subject, gather};
use engine::worker::{ActionReport, Worker};
use guard::log::Outcome;
use monitor::snapshot::{Attention, Snapshot};
use payments::policy::Context;
use payments::query::Window;
use triage::search_term::SearchTerm;

pub(super) const CRASHED: &str =
    "A background task crashed. For details, see the log file (--log FILE).";

/// Runs the effects of one console.
pub struct EffectRunner {
    worker: Worker,
    nudge: Arc<Notify>,
    msgs: mpsc::Sender<Msg>,
    /// The tasks that write something. Quitting waits for these, but not for reads.
    writes: JoinSet<()>,
    /// Stops the newest task for a group of payments.
    stop: StopSignal,
}

impl EffectRunner {
    pub fn new(
        store: StoreSlot,
        providers: Vec<Arc<Account>>,
        context: Context,
        nudge: Arc<Notify>,
        msgs: mpsc::Sender<Msg>,
    ) -> Self {
        Self {
            worker: Worker::new(store, providers, context),
            nudge,
            msgs,
            writes: JoinSet::new(),
            stop: StopSignal::default(),
        }
    }

    /// Starts an effect. Quitting, redrawing and copying are left to the terminal loop.
    pub fn start(&mut self, effect: Effect, keeping: EvidenceStorage) {
        while self.writes.try_join_next().is_some() {}
        let worker = self.worker.clone();
        match effect {
            Effect::PollNow => self.nudge.notify_one(),
            Effect::Open(id) => self.spawn_read(async move {
                let facts = worker.record_facts(&id).await;
                Msg::RecordFacts(id, facts)
            }),
            Effect::Find(text) => self.spawn_read(async move {
                let found = worker.find(&SearchTerm::Id(text.clone())).await;
                Msg::Found(text, found)
            }),
            Effect::Prepare(run, id) => self.spawn_read(async move {
                Msg::Guard(run, GuardMsg::Prepared(worker.record_facts(&id).await))
            }),
            Effect::Check(run, id) => self.spawn_read(async move {
                Msg::Guard(run, GuardMsg::Checked(worker.record_facts(&id).await))
            }),
            Effect::Act(run, armed) => {
                self.spawn_write(
                    async move { acted(run, Box::pin(worker.act(*armed, keeping)).await) },
                );
            }
            Effect::ApprovalAction(run, action) => {
                self.spawn_write(async move {
                    acted(run, Box::pin(worker.act_on_approval(*action)).await)
                });
            }
            Effect::Group(_, GroupTask::Stop) => self.stop.raise(),
            Effect::Group(run, task) => self.start_group(run, task, keeping),
            Effect::Report(range, snapshot) => self.spawn_read(async move {
                Msg::Exported(Box::pin(write_report(&worker, range, &snapshot)).await)
            }),
            Effect::ReadBack(run, intent) => self.spawn_read(async move {
                let entry = worker.read_back(intent).await;
                Msg::Guard(
                    run,
                    GuardMsg::ReadBack(entry.map(|entry| entry.map(Box::new))),
                )
            }),
            Effect::Refused(event) => self.spawn_write(async move {
                Msg::Notice(match worker.log_refusal(&event).await {
                    Ok(()) => "The refused action was written to the audit log.".to_owned(),
                    Err(error) => {
                        format!("The refused action was not written to the audit log: {error}.")
                    }
                })
            }),
            Effect::Acknowledge(acknowledgement) => self.spawn_write(async move {
                Msg::Notice(match worker.acknowledge(*acknowledgement).await {
                    Outcome::Done { .. } => {
                        "Your acknowledgement was written to the audit log.".to_owned()
                    }
                    Outcome::Refused { why } | Outcome::Conflict { why } => {
                        format!("Not acknowledged: {why}")
                    }
                    Outcome::Unknown { why, .. } => format!("{why} See the audit log in tab 8."),
                })
            }),
            Effect::Ticket(request) => self.spawn_read(read_for_ticket(worker, request)),
            Effect::Export(files) => {
                self.spawn_write(async move { Msg::Notice(export::write(files).await) });
            }
            Effect::Quit | Effect::Redraw | Effect::Copy(_) => {}
        }
    }

    fn start_group(&mut self, run: Run, task: GroupTask, storage: EvidenceStorage) {
        std::mem::take(&mut self.stop).raise();
        let changes = matches!(task, GroupTask::Apply(_) | GroupTask::Decide(_));
        let group = GroupRun {
            run,
            stop: self.stop.clone(),
            storage,
            msgs: self.msgs.clone(),
        };
        let work = group.carry_out(self.worker.clone(), task);
        if changes {
            self.spawn_write(work);
        } else {
            self.spawn_read(work);
        }
    }

    /// Tells the store how closely it is watched, and polls at once when the operator returns to it.
    pub fn watch(&self, attention: Attention) {
        let store = self.worker.store();
        let has_changed = store.is_ok_and(|store| store.set_attention(attention) != attention);
        if has_changed && attention == Attention::Close {
            self.nudge.notify_one();
        }
    }

    /// Panics if a test has asked for it.
    #[cfg(debug_assertions)]
    pub fn fault(&mut self) {
        match Fault::asked() {
            None => {}
            Some(fault @ Fault::Ui) => drop(fault.strike()),
            Some(fault @ Fault::Task) => {
                self.spawn_read(async move { Msg::Notice(fault.strike()) });
            }
        }
    }

    /// Waits for the writes that are still running, so that the outcome of every action is known.
    pub async fn finish(mut self) {
        self.stop.raise();
        while self.writes.join_next().await.is_some() {}
    }

    fn spawn_read(&self, task: impl Future<Output = Msg> + Send + 'static) {
        tokio::spawn(deliver(task, self.msgs.clone()));
    }

    fn spawn_write(&mut self, task: impl Future<Output = Msg> + Send + 'static) {
        self.writes.spawn(deliver(task, self.msgs.clone()));
    }
}

/// Runs a task and sends its message to the console, or a notice if the task panics.
async fn deliver(task: impl Future<Output = Msg> + Send + 'static, msgs: mpsc::Sender<Msg>) {
    let msg = tokio::spawn(task).await;
    let msg = msg.unwrap_or_else(|_| Msg::Notice(CRASHED.to_owned()));
    // This fails only when the console has ended.
    let _ = msgs.send(msg).await;
}

fn acted(run: Run, report: ActionReport) -> Msg {
    let acted = Acted {
        outcome: report.outcome,
        evidence: report.evidence,
        after: report.after,
    };
    Msg::Guard(run, GuardMsg::Acted(Box::new(acted)))
}

async fn write_report(worker: &Worker, range: Window, snapshot: &Snapshot) -> String {
    let gathered = async {
        gather(
            &worker.session().await?,
            Subject::IncidentIn(range),
            snapshot,
        )
        .await
    };
    match Box::pin(gathered).await {
        Ok(made) => format!(
            "{} {}",
            report::sentence(&made),
            export::write(report::files(&made)).await
        ),
        Err(error) => format!("The report was not written: {error}."),
    }
}

async fn read_for_ticket(worker: Worker, request: TicketWish) -> Msg {
    match request {
        TicketWish::Find(search_number, term) => Msg::Ticket(TicketMsg::Found(
            search_number,
            worker.find_with_providers(&term).await,
        )),
        TicketWish::Case(id) => {
            let case = worker.case(&id).await;
            Msg::Ticket(TicketMsg::Case(id, case))
        }
        TicketWish::LookUp(id) => {
            let result = Box::pin(worker.look_up_case(&id)).await;
            Msg::Ticket(TicketMsg::LookedUp(id, result))
        }
        TicketWish::Customer(id) => {
            let payments = Box::pin(worker.payments_of_customer(&id)).await;
            Msg::Ticket(TicketMsg::Customer(id, payments))
        }
        TicketWish::Others(cause, since) => Msg::Ticket(TicketMsg::Others(
            cause,
            since,
            worker.others(cause, since).await,
        )),
        TicketWish::Refunds(cause, since, asked) => Msg::Exported(
            match Box::pin(worker.find_refunds(cause, since, &asked)).await {
                Ok((found, reach)) => {
                    let written = export::write(refund_sheet::files(&found, clock::now())).await;
                    format!("{} {written}", refund_sheet::sentence(&found, &reach))
                }
                Err(error) => format!("The list of refunds was not written: {error}."),
            },
        ),
    }
}
