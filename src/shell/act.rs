//! Carrying out effects. Each becomes a task; its answer comes back as a message. None is awaited by the loop.

use std::sync::Arc;

use tokio::sync::{Mutex, Notify, mpsc};
use tokio::task::JoinSet;

#[cfg(debug_assertions)]
use super::fault::Fault;
use super::{export, refund_sheet};
use console::effect::{Effect, Run, TicketWish};
use console::msg::{Acted, GuardMsg, Msg, TicketMsg};
use engine::executor::{Executor, not_sent, stored_copy};
#[cfg(debug_assertions)]
use engine::fault;
use engine::find_charge::find_for_ticket;
use engine::poller::StoreSlot;
use engine::{clock, refunds};
use guard::approval::ApprovalAction;
use guard::log::Outcome;
use guard::plan::Armed;
use guard::record_facts::RecordFacts;
use monitor::snapshot::Attention;
use monitor::store_error::StoreError;
use payments::evidence::Evidence;
use payments::ids::{LogId, RecordId};
use payments::policy::Context;
use payments::time::Instant;
use provider::HttpProvider;
use store::postgres::PgStore;
use triage::candidates::Candidate;
use triage::search_term::SearchTerm;
use triage::verdict::Cause;

pub use engine::executor::Keeping;

/// What carries effects out.
pub struct EffectRunner {
    work: Work,
    nudge: Arc<Notify>,
    msgs: mpsc::Sender<Msg>,
    /// What writes something. Leaving waits for these, and for no reading.
    tasks: JoinSet<()>,
}

impl EffectRunner {
    pub fn new(
        store: StoreSlot,
        providers: Vec<Arc<HttpProvider>>,
        context: Context,
        nudge: Arc<Notify>,
        msgs: mpsc::Sender<Msg>,
    ) -> Self {
        #[cfg(debug_assertions)]
        fault::listen();
        Self {
            work: Work {
                store,
                providers,
                context: Arc::new(context),
                sheet: Arc::default(),
            },
            nudge,
            msgs,
            tasks: JoinSet::new(),
        }
    }

    /// Starts an effect. Effects of the loop itself (quit, redraw, copy) do nothing here.
    pub fn start(&mut self, effect: Effect, keeping: Keeping) {
        while self.tasks.try_join_next().is_some() {}
        match effect {
            Effect::PollNow => self.nudge.notify_one(),
            Effect::Open(id) => self.answer(move |work| async move {
                let read = work.dossier(&id).await;
                Msg::RecordFacts(id, read)
            }),
            Effect::Find(text) => self.answer(move |work| async move {
                let found = work.find(&SearchTerm::Id(text.clone())).await;
                Msg::Found(text, found)
            }),
            Effect::Prepare(run, id) => {
                self.answer(move |work| async move {
                    Msg::Guard(run, GuardMsg::Prepared(work.dossier(&id).await))
                });
            }
            Effect::Check(run, id) => {
                self.answer(move |work| async move {
                    Msg::Guard(run, GuardMsg::Checked(work.dossier(&id).await))
                });
            }
            Effect::Act(run, armed) => {
                let (id, work) = (armed.id(), self.work.clone());
                self.change(run, id, work.act(*armed, keeping));
            }
            Effect::ApprovalAction(run, consent) => {
                let (id, work) = (consent.id(), self.work.clone());
                self.change(run, id, work.consent(*consent));
            }
            Effect::ReadBack(run, intent) => self.answer(move |work| async move {
                Msg::Guard(
                    run,
                    GuardMsg::ReadBack(
                        work.read_back(intent)
                            .await
                            .map(|entry| entry.map(Box::new)),
                    ),
                )
            }),
            Effect::Refused(event) => self.write(move |work| async move {
                let written = async { work.store()?.refused(&event).await };
                Msg::Said(match written.await {
                    Ok(()) => "The refusal was written to the log.".to_owned(),
                    Err(why) => format!("The refusal was not written to the log: {why}."),
                })
            }),
            Effect::Acknowledge(acknowledgement) => self.write(move |work| async move {
                let outcome = match work.store() {
                    Ok(store) => store.acknowledge(*acknowledgement).await,
                    Err(why) => not_sent(&format!("{why}.")),
                };
                Msg::Said(match outcome {
                    Outcome::Done { .. } => "Acknowledged, and written to the log.".to_owned(),
                    Outcome::Refused { why } | Outcome::Conflict { why } => {
                        format!("Not acknowledged: {why}")
                    }
                    Outcome::Unknown { why, .. } => format!("{why} 8 shows the log."),
                })
            }),
            Effect::Ticket(wish) => self.answer(move |work| work.ticket(wish)),
            Effect::Export(files) => {
                self.write(move |_| async move { Msg::Said(export::write(files).await) });
            }
            Effect::Quit | Effect::Redraw | Effect::Copy(_) => {}
        }
    }

    /// Tells the polls how closely they are watched. Who comes closer sees a new one at once.
    pub fn watch(&self, attention: Attention) {
        if self
            .work
            .store()
            .is_ok_and(|store| store.set_attention(attention) != attention)
            && attention == Attention::Close
        {
            self.nudge.notify_one();
        }
    }

    /// Brings about the panic that a test asked for, if one did.
    #[cfg(debug_assertions)]
    pub fn fault(&mut self) {
        match Fault::asked() {
            None => {}
            Some(fault @ Fault::Ui) => drop(fault.strike()),
            Some(fault @ Fault::Task) => {
                self.answer(move |_| async move { Msg::Said(fault.strike()) });
            }
        }
    }

    /// Waits for what is still running: an action that was sent must get its answer.
    pub async fn finish(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }

    fn answer<A: Future<Output = Msg> + Send + 'static>(&self, task: impl FnOnce(Work) -> A) {
        tokio::spawn(deliver(task(self.work.clone()), self.msgs.clone()));
    }

    fn write<A: Future<Output = Msg> + Send + 'static>(&mut self, task: impl FnOnce(Work) -> A) {
        self.tasks
            .spawn(deliver(task(self.work.clone()), self.msgs.clone()));
    }

    /// Starts what may change something about a record, and reads the record back when it ended, however it did.
    fn change<A>(&mut self, run: Run, id: RecordId, sending: A)
    where
        A: Future<Output = (Outcome, Option<Evidence>)> + Send + 'static,
    {
        let msgs = self.msgs.clone();
        let reader = self.work.clone();
        let changing = async move {
            let (outcome, evidence) = match tokio::spawn(watched(sending)).await {
                Ok(done) => done,
                Err(_) => (
                    Outcome::Unknown {
                        why: "the task died; the log has the details".to_owned(),
                        intent: None,
                    },
                    None,
                ),
            };
            let after = reader
                .dossier(&id)
                .await
                .map(|read| read.map(|dossier| *dossier));
            let facts = after.as_ref().ok().and_then(Option::as_ref);
            let evidence = evidence.map(|made| {
                facts
                    .and_then(|facts| stored_copy(facts, &made))
                    .unwrap_or(made)
            });
            let acted = Acted {
                outcome,
                evidence,
                after,
            };
            let _ = msgs
                .send(Msg::Guard(run, GuardMsg::Acted(Box::new(acted))))
                .await;
        };
        self.tasks.spawn(watched(changing));
    }
}

/// Runs a task, and sends its answer or the news of its death.
async fn deliver(task: impl Future<Output = Msg> + Send + 'static, msgs: mpsc::Sender<Msg>) {
    let died = |_| Msg::Said("A background task died; the log has the details.".to_owned());
    // The console may be gone.
    let _ = msgs
        .send(tokio::spawn(task).await.unwrap_or_else(died))
        .await;
}

/// A task of an action: a test may stop it at every await.
#[cfg(debug_assertions)]
fn watched<F: Future>(work: F) -> impl Future<Output = F::Output> {
    fault::action(work)
}

/// A task of an action.
#[cfg(not(debug_assertions))]
fn watched<F: Future>(work: F) -> F {
    work
}

/// What one task needs.
#[derive(Clone)]
struct Work {
    store: StoreSlot,
    providers: Vec<Arc<HttpProvider>>,
    context: Arc<Context>,
    /// Held while a refund sheet is made.
    sheet: Arc<Mutex<()>>,
}

impl Work {
    fn store(&self) -> Result<Arc<PgStore>, StoreError> {
        let known = self.store.borrow().clone();
        known.ok_or_else(|| StoreError::Unreachable {
            why: "not connected yet".to_owned(),
        })
    }

    async fn dossier(&self, id: &RecordId) -> Result<Option<Box<RecordFacts>>, StoreError> {
        let store = self.store()?;
        Ok(store.record_facts(id).await?.map(Box::new))
    }

    async fn read_back(&self, intent: LogId) -> Result<Option<guard::log::LogEntry>, StoreError> {
        self.store()?.read_back(intent).await
    }

    async fn find(&self, term: &SearchTerm) -> Result<Vec<Candidate>, StoreError> {
        self.store()?.find(term).await
    }

    async fn ticket(self, wish: TicketWish) -> Msg {
        Msg::Ticket(match wish {
            TicketWish::Find(question, term) => {
                let found =
                    async { find_for_ticket(&*self.store()?, &self.providers, &term).await };
                TicketMsg::Found(question, found.await)
            }
            TicketWish::Case(id) => {
                let read = async { self.store()?.case(&id).await }.await;
                TicketMsg::Case(id, read)
            }
            TicketWish::Refunds(cause, since, asked) => {
                let Ok(_alone) = self.sheet.try_lock() else {
                    return Msg::Said("The last sheet is still being made.".into());
                };
                let written = Box::pin(self.refunds(cause, since, &asked)).await;
                return Msg::Said(
                    written.unwrap_or_else(|why| format!("No sheet was written: {why}.")),
                );
            }
            TicketWish::Others(cause, since) => {
                let others = async { self.store()?.others(cause, since).await };
                TicketMsg::Others(cause, since, others.await)
            }
        })
    }

    async fn refunds(
        &self,
        cause: Cause,
        since: Instant,
        asked: &RecordId,
    ) -> Result<String, StoreError> {
        let store = self.store()?;
        let reach = refunds::Reach::search(&store, Some(cause), since).await?;
        let found = refunds::find(
            &store,
            &self.providers,
            &self.context,
            reach.others(),
            asked,
        )
        .await?;
        let written = export::write(refund_sheet::files(&found, clock::now())).await;
        Ok(format!(
            "{} {written}",
            refund_sheet::sentence(&found, &reach)
        ))
    }

    async fn act(self, armed: Armed, keeping: Keeping) -> (Outcome, Option<Evidence>) {
        let store = match self.store() {
            Ok(store) => store,
            Err(why) => return (not_sent(&format!("{why}.")), None),
        };
        let executor = Executor {
            store: &store,
            providers: &self.providers,
            context: &self.context,
        };
        executor.execute(armed, keeping).await
    }

    async fn consent(self, consent: ApprovalAction) -> (Outcome, Option<Evidence>) {
        match self.store() {
            Ok(store) => (store.consent(consent).await, None),
            Err(why) => (not_sent(&format!("{why}.")), None),
        }
    }
}
