//! Takes snapshots of one database.
//!
//! The console, `check` and `findings` all call [`Observer::take_snapshot`]. They differ
//! only in the [`SnapshotDetailLevel`] that they ask for.
//!
//! A snapshot combines data of different ages:
//!
//! | part | is read | by |
//! |---|---|---|
//! | the keys of open and changed rows, where no index finds them | by a scan, as often as its cost allows | `store::sql::working_set` |
//! | signal counts, the newest responses | in every poll, in one read-only transaction | `store::watch::poll` |
//! | the lists of stuck and unknown payments | when a count has changed, and otherwise every 10 s to 3 min | `store::watch::poll` |
//! | the audit log, approvals, providers, locks, settlement breaks | every 5 s | `store::watch::poll` |
//! | rules on recent rows | when a rule is due | `store::watch::poll` |
//! | rules on old rows, the last hour of responses | in short transactions on another connection | `store::watch::background` |
//! | live reconciliation, `[responses]`, `[changes]` | in background tasks | `sources` |
//! | the newest outcomes, deleted records, remembered violations | once by a command, and beside the polls of a console | `side_reads` |
//! | order numbers, customers, the last day's work | in a background task of the console | `screen_details` |
//! | the state of each open payment | by background lookups, and until then from the findings | `background_lookups` |

mod recent_payments;
mod side_reads;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use super::acknowledged_violations::AcknowledgedViolations;
use super::background_lookups::LookupTask;
use super::open_violations::Recalled;
use super::screen_details::ScreenDetailsFeed;
use super::sources::ExternalDataSources;
use crate::live::{OpenPaymentsWithFindings, ReconciliationFeedWatcher};
use crate::lookup::account::ProviderAccountContext;
use crate::service_store::ServiceStore;
use monitor::lookup_summary::BackgroundProviderLookups;
use monitor::snapshot::{ConsoleOnlySnapshotData, Snapshot};
use monitor::store_error::StoreError;
use payments::policy::OperatorContext;
use recent_payments::RecentPayments;
use reconcile::PartialReconciliationPolicy;
use side_reads::SideReads;
use store::watch::background::BackgroundWorkOutcome;

/// The maximum number of background steps for a [`SnapshotDetailLevel::Audited`] snapshot. It is enough to check
/// every rule and to read one hour of requests.
const MAX_FULL_RULE_CHECK_BACKGROUND_TASKS: usize = 400;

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
    /// The snapshot contains the same as with `Complete`, but the consistency rules are checked against all rows
    /// instead of only recent ones.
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
    side_reads: watch::Receiver<SideReads>,
    scans: watch::Receiver<()>,
    lookups: Option<watch::Receiver<Arc<BackgroundProviderLookups>>>,
    details: Option<watch::Receiver<Arc<ConsoleOnlySnapshotData>>>,
}

impl BackgroundSourceWatcher {
    pub async fn wait_for_change(&mut self) {
        let lookups = async { self.lookups.as_mut()?.changed().await.ok() };
        let details = async { self.details.as_mut()?.changed().await.ok() };
        tokio::select! {
            () = self.live.wait_for_change() => {}
            Ok(()) = self.side_reads.changed() => {}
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
    side_reads: watch::Sender<SideReads>,
    progress: Mutex<Option<(SnapshotStage, PollResult)>>,
}

impl Observer {
    pub fn new(store: Arc<ServiceStore>, sources: ExternalDataSources) -> Self {
        Self {
            store,
            sources,
            lookups: None,
            details: None,
            open_with_findings: OpenPaymentsWithFindings::default(),
            acknowledged: AcknowledgedViolations::default(),
            side_reads: watch::Sender::default(),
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
            side_reads: self.side_reads.subscribe(),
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
            SnapshotDetailLevel::Latest => {
                // The side reads queue the periods of the remembered violations to be checked again. They are taken
                // first, because a poll knows only the periods that were queued before it.
                let side_reads = self.side_reads.borrow().clone();
                let mut snapshot = self.store.poll().await?;
                side_reads.add_to_snapshot(&mut snapshot, self.sources.violations.as_ref());
                Box::pin(self.acknowledged.remove_from(&mut snapshot, &self.store)).await;
                self.open_with_findings
                    .recheck_if_any_closed(&snapshot, &self.store, &self.sources.live)
                    .await;
                self.sources.live.offer_rule_candidates(&snapshot);
                self.sources
                    .add_to_snapshot(&mut snapshot, PartialReconciliationPolicy::HoldsSoFar);
                self.open_with_findings.remember_from_snapshot(&snapshot);
                if let Some(details) = &self.details {
                    details.add_to_snapshot(&mut snapshot);
                }
                if let Some(lookups) = &self.lookups {
                    lookups.add_to_snapshot(&mut snapshot);
                }
                Ok(snapshot)
            }
            SnapshotDetailLevel::Reconciled => {
                let mut snapshot = self.poll().await?;
                self.sources.live.wait_for_first_results().await;
                let recent =
                    Box::pin(RecentPayments::read_deleted_records(&self.store, &snapshot)).await;
                recent.add_to_snapshot(&mut snapshot);
                self.recall_violations(&mut snapshot).await;
                self.sources.live.wait_for_rule_candidates(&snapshot).await;
                self.sources.live.add_results_to_snapshot(
                    &mut snapshot,
                    PartialReconciliationPolicy::IsNotKnown,
                );
                Ok(snapshot)
            }
            SnapshotDetailLevel::Complete => {
                let first = self.poll().await;
                Box::pin(self.wait_for_background_sources(first)).await
            }
            SnapshotDetailLevel::Audited => {
                let first = Box::pin(self.poll_after_full_rule_check()).await;
                Box::pin(self.wait_for_background_sources(first)).await
            }
            SnapshotDetailLevel::AllViolations => {
                let first = Box::pin(self.poll_after_full_rule_check()).await?;
                let (snapshot, _) = Box::pin(self.await_reconciliation_then_poll(first)).await?;
                Ok(self.add_background_results(snapshot))
            }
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

    async fn recount(&self) -> PollResult {
        let mut snapshot = self.store.recount().await?;
        Box::pin(self.acknowledged.remove_from(&mut snapshot, &self.store)).await;
        Ok(snapshot)
    }

    async fn poll(&self) -> PollResult {
        if let Some(memory) = &self.sources.violations {
            Box::pin(memory.prepare_poll()).await?;
        }
        let mut snapshot = self.store.poll().await?;
        Box::pin(self.acknowledged.remove_from(&mut snapshot, &self.store)).await;
        Ok(snapshot)
    }

    async fn poll_after_full_rule_check(&self) -> PollResult {
        self.poll().await?;
        for _ in 0..MAX_FULL_RULE_CHECK_BACKGROUND_TASKS {
            // A step that fails is NOT KNOWN in the snapshot. The other steps are still useful.
            if matches!(
                self.store.run_next_background_task().await,
                Ok(BackgroundWorkOutcome::Idle)
            ) {
                break;
            }
        }
        self.recount().await
    }

    async fn wait_for_background_sources(&self, first: PollResult) -> PollResult {
        *self.lock_progress() = Some((SnapshotStage::Polled, first.clone()));
        let first = first?;
        let (reconciled, ()) = tokio::join!(
            self.await_reconciliation_then_poll(first),
            self.sources.wait_for_first_log_reads()
        );
        let (reconciled, recalled) = reconciled?;
        let mut snapshot = self.add_background_results(reconciled);
        if let Some((memory, recalled)) = self.sources.violations.as_ref().zip(recalled) {
            let earlier = snapshot.remarks.len();
            Box::pin(memory.remember(recalled, &mut snapshot)).await;
            // `partial_snapshot` returns an earlier copy, which also has to show what remembering has reported.
            if let Some((_, Ok(partial))) = &mut *self.lock_progress() {
                partial.storage.is_unsaved = snapshot.storage.is_unsaved;
                partial
                    .remarks
                    .extend(snapshot.remarks.iter().skip(earlier).cloned());
            }
        }
        Ok(snapshot)
    }

    /// Adds the violations of rules that `check` remembers to a snapshot.
    async fn recall_violations(&self, snapshot: &mut Snapshot) -> Option<Recalled> {
        let recalled = Box::pin(self.sources.violations.as_ref()?.recall(snapshot)).await;
        Box::pin(self.acknowledged.remove_from(snapshot, &self.store)).await;
        recalled
    }

    /// Waits for live reconciliation and then counts again, because only reconciliation shows which
    /// open payments were abandoned by the customer.
    async fn await_reconciliation_then_poll(
        &self,
        first: Snapshot,
    ) -> Result<(Snapshot, Option<Recalled>), StoreError> {
        self.sources.live.wait_for_first_results().await;
        let mut polled = if self.sources.live.subscriptions.is_empty() {
            Ok(first)
        } else {
            self.recount().await
        };
        let recalled = match &mut polled {
            Ok(snapshot) => {
                let recent = Box::pin(RecentPayments::read(&self.store, snapshot)).await;
                recent.add_to_snapshot(snapshot);
                self.recall_violations(snapshot).await
            }
            Err(_) => None,
        };
        *self.lock_progress() = Some((SnapshotStage::Reconciled, polled.clone()));
        let snapshot = polled?;
        self.sources.live.wait_for_rule_candidates(&snapshot).await;
        Ok((snapshot, recalled))
    }

    fn add_background_results(&self, mut snapshot: Snapshot) -> Snapshot {
        self.sources
            .add_to_snapshot(&mut snapshot, PartialReconciliationPolicy::IsNotKnown);
        snapshot
    }

    fn lock_progress(&self) -> MutexGuard<'_, Option<(SnapshotStage, PollResult)>> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
