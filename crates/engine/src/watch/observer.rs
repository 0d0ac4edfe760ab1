//! Takes snapshots of one database.
//!
//! The console, `check` and `findings` all call [`Observer::take_snapshot`]. They differ
//! only in the [`SnapshotDetailLevel`] that they ask for.
//!
//! A snapshot combines data of different ages:
//!
//! | part | is read | by |
//! |---|---|---|
//! | the keys of open and changed rows, where no index finds them | by a scan, as often as its cost allows | `store::poll::scan` |
//! | signal counts, the newest responses | in every poll, in one read-only transaction | `store::poll` |
//! | the lists of stuck and unknown payments | when a count has changed, and otherwise every 10 s to 3 min | `store::poll` |
//! | the audit log, approvals, providers, locks, settlement breaks | every 5 s | `store::poll` |
//! | the last hour of responses | in short transactions on another connection | `store::watch::background` |
//! | the rules | once by a command, and beside the polls of a console when they are due | `rule_checker` |
//! | live reconciliation, `[responses]`, `[changes]` | in background tasks | `sources` |
//! | the newest outcomes, deleted records | once by a command, and beside the polls of a console | `recent_payments` |
//! | order numbers, customers, the last day's work | in a background task of the console | `screen_details` |
//! | the state of each open payment | by background lookups, and until then from the findings | `background_lookups` |

mod recent_payments;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use super::acknowledged_violations::AcknowledgedViolations;
use super::background_lookups::LookupTask;
use super::exported_findings::ExportedFindings;
use super::rule_checker::{RuleChecker, RunKind};
use super::screen_details::ScreenDetailsFeed;
use super::sources::ExternalDataSources;
use crate::account::ProviderAccountContext;
use crate::live::{OpenPaymentsWithFindings, ReconciliationFeedWatcher};
use crate::service_store::ServiceStore;
use monitor::checking::FirstRead;
use monitor::snapshot::{ConsoleOnlySnapshotData, Snapshot};
use monitor::store_error::StoreError;
use monitor::survey::Survey;
use payments::policy::OperatorContext;
use recent_payments::RecentPayments;
use reconcile::PartialReconciliationPolicy;

/// Selects how much a snapshot contains, and therefore how long it may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotDetailLevel {
    /// Polls the database once, and adds whatever the background sources have reported so far. It waits
    /// only for the short recheck of a finding whose payment has just been resolved.
    Latest,
    /// Polls the database and waits for live reconciliation. Recent changes and HTTP response
    /// counts from outside the database are left out.
    Reconciled,
    /// Polls the database, and waits for the first result of every configured background source.
    Complete,
    /// The snapshot contains the same as with `Complete`, but the consistency rules are checked against all rows.
    Audited,
    /// The rules are checked against all rows. Unlike `Audited`, it does not wait for the first reads of the logs, and
    /// does not remember the violations for `check`.
    AllViolations,
}

/// The stage that a snapshot has reached while it waits for background data sources, which it does at the levels
/// `Complete` and `Audited`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SnapshotStage {
    /// The database has been polled. Until live reconciliation ends, checkouts that customers abandoned may still be
    /// counted as stuck.
    Polled,
    /// Live reconciliation has delivered its first results, and the database was then polled again to recount the
    /// payments.
    Reconciled,
}

type PollResult = Result<Snapshot, StoreError>;

/// Notices when a background source has a result that should be shown at once.
pub(crate) struct BackgroundSourceWatcher {
    live: ReconciliationFeedWatcher,
    recent: watch::Receiver<Option<Arc<RecentPayments>>>,
    rules: watch::Receiver<()>,
    scans: watch::Receiver<()>,
    lookups: Option<watch::Receiver<Arc<Survey>>>,
    details: Option<watch::Receiver<Arc<ConsoleOnlySnapshotData>>>,
}

impl BackgroundSourceWatcher {
    pub async fn wait_for_change(&mut self) {
        let lookups = async { self.lookups.as_mut()?.changed().await.ok() };
        let details = async { self.details.as_mut()?.changed().await.ok() };
        tokio::select! {
            () = self.live.wait_for_change() => {}
            Ok(()) = self.recent.changed() => {}
            Ok(()) = self.rules.changed() => {}
            Ok(()) = self.scans.changed() => {}
            Some(()) = lookups => {}
            Some(()) = details => {}
        }
    }
}

/// Takes snapshots of one database, and adds data from outside it, such as reconciliation results.
pub struct Observer {
    store: Arc<ServiceStore>,
    sources: ExternalDataSources,
    lookups: Option<LookupTask>,
    details: Option<ScreenDetailsFeed>,
    open_with_findings: OpenPaymentsWithFindings,
    acknowledged: AcknowledgedViolations,
    exported: ExportedFindings,
    recent: watch::Sender<Option<Arc<RecentPayments>>>,
    rules: RuleChecker,
    /// Signals that the rules have caught up.
    rules_checked: watch::Sender<()>,
    progress: Mutex<Option<(SnapshotStage, PollResult)>>,
}

impl Observer {
    pub fn new(store: Arc<ServiceStore>, mut sources: ExternalDataSources) -> Self {
        Self {
            store,
            rules: RuleChecker::new(sources.violations.take()),
            sources,
            lookups: None,
            details: None,
            open_with_findings: OpenPaymentsWithFindings::default(),
            acknowledged: AcknowledgedViolations::default(),
            exported: ExportedFindings::default(),
            recent: watch::Sender::default(),
            rules_checked: watch::Sender::default(),
            progress: Mutex::default(),
        }
    }

    /// Makes the observer add display names for orders, and the list of abandoned payments, to the snapshots that the
    /// console shows.
    #[must_use]
    pub fn with_console_display_details(mut self) -> Self {
        self.details = Some(ScreenDetailsFeed::start(Arc::clone(&self.store)));
        self
    }

    /// Adds background provider lookups of the open payments to the snapshots that the console shows.
    #[must_use]
    pub fn with_background_lookups(
        mut self,
        providers: Vec<Arc<ProviderAccountContext>>,
        context: OperatorContext,
    ) -> Self {
        if !providers.is_empty() {
            self.lookups = Some(LookupTask::start(
                Arc::clone(&self.store),
                providers,
                context,
            ));
        }
        self
    }

    pub(crate) fn background_source_watcher(&self) -> BackgroundSourceWatcher {
        BackgroundSourceWatcher {
            live: self.sources.live.watch_for_updates(),
            recent: self.recent.subscribe(),
            rules: self.rules_checked.subscribe(),
            scans: self.store.subscribe_to_scans(),
            lookups: self.lookups.as_ref().map(LookupTask::subscribe_to_results),
            details: self.details.as_ref().map(ScreenDetailsFeed::subscribe),
        }
    }

    pub fn store(&self) -> &Arc<ServiceStore> {
        &self.store
    }

    /// Takes a snapshot. If a single query fails, that part of the snapshot is marked NOT KNOWN and
    /// the call still succeeds.
    pub async fn take_snapshot(&self, level: SnapshotDetailLevel) -> PollResult {
        match level {
            SnapshotDetailLevel::Latest => self.latest_snapshot().await,
            SnapshotDetailLevel::Reconciled => {
                let mut snapshot = self.poll_and_run_rules(RunKind::Command).await?;
                self.sources.live.wait_for_first_results().await;
                let recent =
                    Box::pin(RecentPayments::read_deleted_records(&self.store, &snapshot)).await;
                recent.add_to_snapshot(&mut snapshot);
                Box::pin(self.acknowledged.remove_from(&mut snapshot, &self.store)).await;
                self.sources.live.wait_for_rule_candidates(&snapshot).await;
                let unfinished = PartialReconciliationPolicy::IsNotKnown;
                self.sources
                    .live
                    .add_results_to_snapshot(&mut snapshot, unfinished);
                self.rules.remember(&self.store, &mut snapshot).await;
                self.rules.withhold_unfinished(&mut snapshot);
                Ok(snapshot)
            }
            SnapshotDetailLevel::Complete => Box::pin(self.judge_all(RunKind::Command)).await,
            SnapshotDetailLevel::Audited => Box::pin(self.judge_all(RunKind::Audit)).await,
            SnapshotDetailLevel::AllViolations => {
                let first = self.poll_and_run_rules(RunKind::Audit).await?;
                let snapshot = Box::pin(self.await_reconciliation_then_poll(first)).await?;
                Ok(self.add_background_results(snapshot))
            }
        }
    }

    /// Takes a console's snapshot after running every rule, whether or not it is due.
    pub async fn snapshot_with_fresh_rules(&self) -> PollResult {
        let polled = self.store.poll().await?;
        Box::pin(self.rules.run(&self.store, &polled, RunKind::Command)).await;
        self.latest_snapshot().await
    }

    async fn poll(&self) -> PollResult {
        let mut snapshot = self.store.poll().await?;
        let adapters = self.sources.live.providers();
        Box::pin((self.exported).add_to(&mut snapshot, &self.store, &adapters)).await;
        Ok(snapshot)
    }

    async fn latest_snapshot(&self) -> PollResult {
        let mut snapshot = self.poll().await?;
        match self.recent.borrow().as_ref() {
            Some(recent) => recent.add_to_snapshot(&mut snapshot),
            None => snapshot.checking.extend([FirstRead::Outcomes]),
        }
        self.add_violations(&mut snapshot).await;
        self.open_with_findings
            .recheck_if_any_closed(&snapshot, &self.store, &self.sources.live)
            .await;
        self.sources.live.offer_rule_candidates(&snapshot);
        self.sources
            .add_to_snapshot(&mut snapshot, PartialReconciliationPolicy::HoldsSoFar);
        self.rules.withhold_unfinished(&mut snapshot);
        self.open_with_findings.remember_from_snapshot(&snapshot);
        if let Some(details) = &self.details {
            details.add_to_snapshot(&mut snapshot);
        }
        if let Some(lookups) = &self.lookups {
            lookups.add_to_snapshot(&mut snapshot);
        }
        Ok(snapshot)
    }

    /// Reads what a console's polls do not wait for. It runs until the sender of their snapshots is dropped.
    pub(crate) async fn read_beside_polls(&self, snapshots: watch::Receiver<Arc<Snapshot>>) {
        self.store.wait_for_successful_poll().await;
        tokio::join!(
            Box::pin(RecentPayments::follow(
                &self.store,
                snapshots.clone(),
                &self.recent
            )),
            Box::pin(self.follow_rules(snapshots))
        );
    }

    async fn follow_rules(&self, mut snapshots: watch::Receiver<Arc<Snapshot>>) {
        while snapshots.changed().await.is_ok() {
            // The inspection finds the rules that do not fit the tables.
            drop(self.store.get_or_load_server_info().await);
            let polled = Arc::clone(&snapshots.borrow_and_update());
            if !self.rules.run(&self.store, &polled, RunKind::Console).await {
                continue;
            }
            if polled.checking.contains(&FirstRead::Rules) {
                self.rules_checked.send_replace(());
            }
            let mut judged = Snapshot {
                db_now: polled.db_now,
                log: polled.log.clone(),
                rules: polled.rules.clone(),
                ..Snapshot::default()
            };
            self.add_violations(&mut judged).await;
            self.sources
                .add_to_snapshot(&mut judged, PartialReconciliationPolicy::HoldsSoFar);
            self.rules.remember(&self.store, &mut judged).await;
        }
    }

    /// Returns the stage that a `Complete` or `Audited` snapshot in progress has reached, or `None` until its first
    /// database poll ends.
    pub fn snapshot_stage(&self) -> Option<SnapshotStage> {
        self.lock_progress().as_ref().map(|(stage, _)| *stage)
    }

    /// Returns the partial result of a `Complete` or `Audited` snapshot, for a caller that cannot
    /// wait any longer.
    ///
    /// Background sources that have not reported yet appear as NOT KNOWN.
    pub fn partial_snapshot(&self) -> Option<PollResult> {
        let (_, polled) = self.lock_progress().clone()?;
        Some(polled.map(|snapshot| self.add_background_results(snapshot)))
    }

    /// Adds the results of the rules, without the violations that a person has acknowledged.
    async fn add_violations(&self, snapshot: &mut Snapshot) {
        self.rules.add_to_snapshot(&self.store, snapshot);
        Box::pin(self.acknowledged.remove_from(snapshot, &self.store)).await;
    }

    async fn poll_and_run_rules(&self, kind: RunKind) -> PollResult {
        let polled = match self.store.inspect_before_poll().await {
            Ok(()) => self.poll().await,
            Err(error) => Err(error),
        };
        // A caller that cannot wait for the rules still gets the stuck payments.
        *self.lock_progress() = Some((SnapshotStage::Polled, polled.clone()));
        let mut snapshot = polled?;
        Box::pin(self.rules.run(&self.store, &snapshot, kind)).await;
        self.add_violations(&mut snapshot).await;
        *self.lock_progress() = Some((SnapshotStage::Polled, Ok(snapshot.clone())));
        Ok(snapshot)
    }

    async fn judge_all(&self, kind: RunKind) -> PollResult {
        let first = self.poll_and_run_rules(kind).await?;
        let (reconciled, ()) = tokio::join!(
            self.await_reconciliation_then_poll(first),
            self.sources.wait_for_first_log_reads()
        );
        let mut snapshot = reconciled?;
        self.sources
            .add_to_snapshot(&mut snapshot, PartialReconciliationPolicy::IsNotKnown);
        let earlier = snapshot.remarks.len();
        self.rules.remember(&self.store, &mut snapshot).await;
        self.rules.withhold_unfinished(&mut snapshot);
        // `partial_snapshot` returns an earlier copy, which also has to show what remembering has reported.
        if let Some((_, Ok(partial))) = &mut *self.lock_progress() {
            partial.storage.is_unsaved = snapshot.storage.is_unsaved;
            partial
                .remarks
                .extend(snapshot.remarks.iter().skip(earlier).cloned());
        }
        Ok(snapshot)
    }

    /// Waits for live reconciliation and then counts again, because only reconciliation shows which
    /// open payments were abandoned by the customer.
    async fn await_reconciliation_then_poll(&self, first: Snapshot) -> PollResult {
        self.sources.live.wait_for_first_results().await;
        let mut polled = Ok(first);
        if !self.sources.live.subscriptions.is_empty() {
            polled = self.poll().await;
            if let Ok(snapshot) = &mut polled {
                self.rules.add_to_snapshot(&self.store, snapshot);
            }
        }
        if let Ok(snapshot) = &mut polled {
            let recent = Box::pin(RecentPayments::read(&self.store, snapshot)).await;
            recent.add_to_snapshot(snapshot);
            Box::pin(self.acknowledged.remove_from(snapshot, &self.store)).await;
        }
        *self.lock_progress() = Some((SnapshotStage::Reconciled, polled.clone()));
        let snapshot = polled?;
        self.sources.live.wait_for_rule_candidates(&snapshot).await;
        Ok(snapshot)
    }

    fn add_background_results(&self, mut snapshot: Snapshot) -> Snapshot {
        self.sources
            .add_to_snapshot(&mut snapshot, PartialReconciliationPolicy::IsNotKnown);
        self.rules.withhold_unfinished(&mut snapshot);
        snapshot
    }

    fn lock_progress(&self) -> MutexGuard<'_, Option<(SnapshotStage, PollResult)>> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
