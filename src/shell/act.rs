//! Runs the console's effects on the engine, and turns the results into messages.
//!
//! Each effect becomes a task, so the terminal loop never waits for a database or a provider.

use std::ops::ControlFlow;
use std::sync::Arc;

use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;

#[cfg(debug_assertions)]
use super::fault::InjectedPanic;
use super::group::{BulkPaymentTaskRunner, GroupTasks, StopSignal};
use super::{document, export, refund_sheet, report};
use console::effect::{
    BulkPaymentTask, DialogRunNumber, Effect, ExportFile, PanelRequest, RefundPurpose, RefundScope,
    SupportScreenRequest,
};
use console::msg::{
    Msg, OperatorActionResult, PanelResponse, PlanDialogResponse, RefundList, ReportDraft,
    ReportStatus, TicketScreenResponse,
};
use engine::account::ProviderAccountContext;
pub use engine::act::executor::LookupStorage;
use engine::act::session::OperatorSession;
use engine::act::worker::{ActionReport, Worker};
use engine::clock;
use engine::report::{IncidentReportScope, ReportError, gather_incident_report};
use engine::watch::observer::Observer;
use engine::watch::poller::ConnectedStoreReceiver;
use guard::log::Outcome;
use guard::saved_plan::BulkTaskProgress;
use monitor::alarm::AlarmThresholds;
use monitor::document::Document;
use monitor::report::{GivenPeriod, SeenCauses};
use monitor::snapshot::{OperatorAttentionLevel, Snapshot};
use monitor::store_error::StoreError;
use payments::policy::OperatorContext;
use safetext::mask::SensitiveDataMasker;
use triage::search_term::SearchTerm;

pub(super) const TASK_CRASHED_MESSAGE: &str =
    "A background task crashed. For details, see the log file (--log FILE).";

/// Runs the side effects that one console requests, such as database reads and provider calls, as background tasks.
pub struct EffectRunner {
    worker: Worker,
    nudge: Arc<Notify>,
    observer: Arc<Observer>,
    msgs: mpsc::Sender<Msg>,
    /// The tasks that write something. Quitting waits for these, but not for reads.
    writes: JoinSet<()>,
    group_tasks: GroupTasks,
    /// Stops the newest report.
    report: StopSignal,
}

impl EffectRunner {
    pub fn new(
        store: ConnectedStoreReceiver,
        providers: Vec<Arc<ProviderAccountContext>>,
        context: OperatorContext,
        nudge: Arc<Notify>,
        observer: Arc<Observer>,
        msgs: mpsc::Sender<Msg>,
    ) -> Self {
        Self {
            worker: Worker::new(store, providers, context),
            nudge,
            observer,
            msgs,
            writes: JoinSet::new(),
            group_tasks: GroupTasks::default(),
            report: StopSignal::default(),
        }
    }

    /// Starts a side effect that the console has requested. Quitting, redrawing, copying and the demo's parts are
    /// left to the terminal loop.
    pub fn start_effect(&mut self, effect: Effect, keeping: LookupStorage) {
        while self.writes.try_join_next().is_some() {}
        let worker = self.worker.clone();
        match effect {
            Effect::PollNow => self.nudge.notify_one(),
            Effect::ScanNow => {
                if let Ok(store) = worker.connected_store() {
                    store.request_scan();
                }
                self.nudge.notify_one();
            }
            Effect::Open(id) => self.spawn_read(async move {
                let record = worker.read_record_with_history(&id).await;
                Msg::RecordFacts(id, record)
            }),
            Effect::Find(text) => self.spawn_read(async move {
                let found = worker.search_records(&SearchTerm::Id(text.clone())).await;
                Msg::Found(text, found)
            }),
            Effect::Prepare(run, id) => self.spawn_read(async move {
                Msg::Guard(
                    run,
                    PlanDialogResponse::Prepared(worker.read_record_with_history(&id).await),
                )
            }),
            Effect::Check(run, id) => self.spawn_read(async move {
                Msg::Guard(
                    run,
                    PlanDialogResponse::Checked(worker.read_record_with_history(&id).await),
                )
            }),
            Effect::Act(run, armed) => {
                self.spawn_write(async move {
                    action_result_to_console_msg(
                        run,
                        Box::pin(worker.execute_change_and_reread_record(*armed, keeping)).await,
                    )
                });
            }
            Effect::ApprovalAction(run, action) => {
                self.spawn_write(async move {
                    action_result_to_console_msg(
                        run,
                        Box::pin(worker.execute_approval_action(*action)).await,
                    )
                });
            }
            Effect::Group(run, BulkPaymentTask::Stop) => self.group_tasks.stop(run),
            Effect::Group(run, task) => self.start_bulk_payment_task(run, task, keeping),
            Effect::Report(thresholds, snapshot, seen) => {
                self.start_report(thresholds, snapshot, seen);
            }
            Effect::StopReport => self.report.request_stop(),
            Effect::WriteReport(draft) => {
                self.spawn_write(async move { write_report(&worker, *draft, keeping).await });
            }
            Effect::ReadBack(run, intent) => self.spawn_read(async move {
                let entry = worker.read_outcome_from_audit_log(intent).await;
                Msg::Guard(
                    run,
                    PlanDialogResponse::ReadBack(entry.map(|entry| entry.map(Box::new))),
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
            Effect::Acknowledge(acknowledgements) => self.spawn_write(async move {
                Msg::Notice(match worker.acknowledge(acknowledgements).await {
                    Outcome::Done { .. } => {
                        "Your acknowledgement was written to the audit log.".to_owned()
                    }
                    Outcome::Refused { why } | Outcome::Conflict { why } => {
                        format!("Not acknowledged: {why}")
                    }
                    Outcome::Unknown { why, .. } => format!("{why} See the audit log in tab 8."),
                })
            }),
            Effect::Panel(request) => {
                self.spawn_read(
                    async move { Msg::Panel(Box::pin(read_panel(&worker, request)).await) },
                );
            }
            Effect::Ticket(request) => {
                self.spawn_read(handle_support_screen_request(worker, request, keeping));
            }
            Effect::Export(files) => {
                self.spawn_write(async move {
                    let (Ok(text) | Err(text)) = export::write_export_files(files).await;
                    Msg::Notice(text)
                });
            }
            Effect::Quit | Effect::Redraw | Effect::Copy(_) | Effect::Simulate(_) => {}
        }
    }

    fn start_report(
        &mut self,
        thresholds: AlarmThresholds,
        snapshot: Box<Snapshot>,
        seen: Box<SeenCauses>,
    ) {
        std::mem::take(&mut self.report).request_stop();
        let (worker, stop, msgs) = (self.worker.clone(), self.report.clone(), self.msgs.clone());
        let observer = Arc::clone(&self.observer);
        self.spawn_read(async move {
            let as_of = snapshot.db_now;
            let session = match worker.session().await {
                Ok(session) => session,
                Err(why) => return Msg::ReportDrafted(as_of, Err(why.to_string())),
            };
            let watcher = |progress: BulkTaskProgress| {
                if stop.is_stop_requested() {
                    return ControlFlow::Break(());
                }
                if progress.all > 0 {
                    drop(msgs.try_send(Msg::ReportProgress(as_of, progress)));
                }
                ControlFlow::Continue(())
            };
            let drafting = Box::pin(draft_report(
                &session,
                &observer,
                &thresholds,
                &snapshot,
                &seen,
            ));
            match session.watch_lookups(drafting, watcher).await {
                ControlFlow::Continue(draft) => {
                    Msg::ReportDrafted(as_of, draft.map_err(|why| why.to_string()))
                }
                ControlFlow::Break(()) => Msg::Wake,
            }
        });
    }

    fn start_bulk_payment_task(
        &mut self,
        run: DialogRunNumber,
        task: BulkPaymentTask,
        storage: LookupStorage,
    ) {
        let changes = matches!(task, BulkPaymentTask::Apply(_) | BulkPaymentTask::Decide(_));
        let group = BulkPaymentTaskRunner {
            run,
            stop: self.group_tasks.begin(run, &task),
            storage,
            msgs: self.msgs.clone(),
        };
        let work = group.run_task_catching_panic(self.worker.clone(), task);
        if changes {
            self.spawn_write(work);
        } else {
            self.spawn_read(work);
        }
    }

    /// Tells the store how closely the operator is watching this database, and polls at once when the operator returns
    /// to it.
    pub(crate) fn set_operator_attention(&self, attention: OperatorAttentionLevel) {
        let store = self.worker.connected_store();
        let has_changed =
            store.is_ok_and(|store| store.set_user_attention_level(attention) != attention);
        if has_changed && attention == OperatorAttentionLevel::Close {
            self.nudge.notify_one();
        }
    }

    /// Panics if a test has asked for it.
    #[cfg(debug_assertions)]
    pub(crate) fn panic_if_requested(&mut self) {
        match InjectedPanic::from_environment() {
            None => {}
            Some(fault @ InjectedPanic::Ui) => drop(fault.trigger_panic()),
            Some(fault @ InjectedPanic::Task) => {
                self.spawn_read(async move { Msg::Notice(fault.trigger_panic()) });
            }
        }
    }

    /// Waits for the writes that are still running, so that the outcome of every action is known.
    pub async fn wait_for_pending_writes(mut self) {
        self.group_tasks.stop_all();
        while self.writes.join_next().await.is_some() {}
    }

    fn spawn_read(&self, task: impl Future<Output = Msg> + Send + 'static) {
        tokio::spawn(run_task_and_send_message(task, self.msgs.clone()));
    }

    fn spawn_write(&mut self, task: impl Future<Output = Msg> + Send + 'static) {
        self.writes
            .spawn(run_task_and_send_message(task, self.msgs.clone()));
    }
}

/// Runs a task and sends its message to the console, or a notice if the task panics.
async fn run_task_and_send_message(
    task: impl Future<Output = Msg> + Send + 'static,
    msgs: mpsc::Sender<Msg>,
) {
    let msg = tokio::spawn(task).await;
    let msg = msg.unwrap_or_else(|_| Msg::Notice(TASK_CRASHED_MESSAGE.to_owned()));
    // This fails only when the console has ended.
    let _ = msgs.send(msg).await;
}

fn action_result_to_console_msg(run: DialogRunNumber, report: ActionReport) -> Msg {
    let acted = OperatorActionResult {
        outcome: report.outcome,
        evidence: report.evidence,
        after: report.after,
    };
    Msg::Guard(run, PlanDialogResponse::Acted(Box::new(acted)))
}

async fn draft_report(
    session: &OperatorSession,
    observer: &Observer,
    thresholds: &AlarmThresholds,
    snapshot: &Snapshot,
    seen: &SeenCauses,
) -> Result<Box<ReportDraft>, ReportError> {
    let gather = async |snapshot: &Snapshot| {
        let scope = IncidentReportScope::Period(GivenPeriod::default());
        Box::pin(gather_incident_report(
            session, scope, snapshot, thresholds, seen,
        ))
        .await
    };
    let mut made = gather(snapshot).await?;
    if made.is_closed() {
        // Some rules run only every few minutes.
        let fresh = Box::pin(observer.snapshot_with_fresh_rules()).await?;
        let mut rules = fresh.rules.iter().zip(&snapshot.rules);
        if rules.any(|(now, before)| now.violations() != before.violations()) {
            made = gather(&fresh).await?;
        }
    }
    Ok(Box::new(ReportDraft {
        status: if made.is_closed() {
            ReportStatus::Closed
        } else {
            ReportStatus::Open
        },
        summary: report::masked_summary(&made, &mut SensitiveDataMasker::default()).into(),
        verdict: made.status_sentence(),
        files: report::incident_report_files(&made),
    }))
}

async fn write_report(worker: &Worker, draft: ReportDraft, keeping: LookupStorage) -> Msg {
    let document = match draft.status {
        ReportStatus::Closed => Document::ClosedReport,
        ReportStatus::Open => Document::OpenReport,
    };
    match write_document(worker, draft.files, &document, keeping).await {
        Ok(written) => Msg::Reported(Some(draft.status), format!("{} {written}", draft.verdict)),
        Err(why) => Msg::Reported(None, why),
    }
}

async fn handle_support_screen_request(
    worker: Worker,
    request: SupportScreenRequest,
    keeping: LookupStorage,
) -> Msg {
    match request {
        SupportScreenRequest::Find(search_number, term) => {
            Msg::Ticket(TicketScreenResponse::Found(
                search_number,
                worker.search_records_and_providers(&term).await,
            ))
        }
        SupportScreenRequest::Case(id) => {
            let case = worker.read_support_case(&id).await;
            Msg::Ticket(TicketScreenResponse::Case(id, case))
        }
        SupportScreenRequest::LookUp(id) => {
            let result = Box::pin(worker.look_up_all_payments_of_order(&id)).await;
            Msg::Ticket(TicketScreenResponse::LookedUp(id, result))
        }
        SupportScreenRequest::Customer(id) => {
            let payments = Box::pin(worker.payments_of_customer(&id)).await;
            Msg::Ticket(TicketScreenResponse::Customer(id, payments))
        }
        SupportScreenRequest::Others(cause, since) => Msg::Ticket(TicketScreenResponse::Others(
            cause,
            since,
            worker.find_affected_customers(cause, since).await,
        )),
        SupportScreenRequest::Refunds(scope, purpose) => {
            let list = Box::pin(list_refunds(&worker, &scope, purpose, keeping)).await;
            Msg::Ticket(TicketScreenResponse::Refunds(purpose, list))
        }
    }
}

async fn list_refunds(
    worker: &Worker,
    scope: &RefundScope,
    purpose: RefundPurpose,
    keeping: LookupStorage,
) -> Result<RefundList, StoreError> {
    let (sheet, reach) = worker.find_refunds(&scope.ids, scope.cause).await?;
    let mut summary = refund_sheet::refund_summary_sentence(&sheet, &reach);
    if purpose == RefundPurpose::WriteSheet {
        let files = refund_sheet::refund_export_files(&sheet, clock::now());
        let (Ok(told) | Err(told)) =
            write_document(worker, files, &document::of_sheet(&sheet), keeping).await;
        summary = format!("{summary} {told}");
    }
    Ok(RefundList { sheet, summary })
}

/// Writes the files of a sheet or a report, logs that if this console may write, and returns what to tell its author.
async fn write_document(
    worker: &Worker,
    files: Vec<ExportFile>,
    document: &Document,
    keeping: LookupStorage,
) -> Result<String, String> {
    let written = export::write_export_files(files).await?;
    if keeping == LookupStorage::Database
        && let Ok(store) = worker.connected_store()
        && let Err(why) = document::log(&store, worker.operator(), document).await
    {
        return Ok(format!("{written} {why}"));
    }
    Ok(written)
}

async fn read_panel(worker: &Worker, request: PanelRequest) -> PanelResponse {
    let store = worker.connected_store();
    match request {
        PanelRequest::Traffic(request) => {
            PanelResponse::Traffic(async { store?.traffic(request).await }.await)
        }
        PanelRequest::LogPage(ids) => {
            PanelResponse::LogPage(ids.clone(), async { store?.log_page(ids).await }.await)
        }
    }
}
