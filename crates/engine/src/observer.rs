//! Takes snapshots of one database.
//!
//! The console, `check`, `findings`, `list` and `resume` all call [`Observer::observe`]. They differ
//! only in the [`Depth`] that they ask for.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::watch;

use super::live::FeedWatcher;
use super::screen_details::DetailsFeed;
use super::sources::Sources;
use super::survey::SurveyFeed;
use crate::account::Account;
use monitor::snapshot::{ScreenDetails, Snapshot};
use monitor::store_error::StoreError;
use monitor::survey::Survey;
use payments::live::UnfinishedWindow;
use payments::policy::Context;
use store::background::Background;
use store::postgres::PgStore;

/// The maximum number of background steps for a [`Depth::Audited`] snapshot. It is enough to check
/// every rule and to read one hour of requests.
const MOST_AUDIT_STEPS: usize = 400;

/// Selects how much a snapshot contains, and therefore how long it may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    /// Polls the database once, and adds whatever the background sources have reported so far,
    /// without waiting for them.
    Latest,
    /// Polls the database and waits for live reconciliation. Recent changes and HTTP response
    /// counts from outside the database are left out.
    Reconciled,
    /// Polls the database, and waits for the first result of every configured background source.
    Complete,
    /// Like `Complete`, but checks the consistency rules against all rows instead of only recent
    /// ones.
    Audited,
    /// Reads only the database, and lists every payment that is stuck or has an unknown outcome.
    AllRows,
}

/// The progress of a snapshot that waits for background sources (`Complete` or `Audited`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stage {
    /// The database has responded. Until live reconciliation ends, checkouts that customers
    /// abandoned may still be counted as stuck.
    Polled,
    /// Live reconciliation has ended, and the payments were counted again.
    Reconciled,
}

type PollResult = Result<Snapshot, StoreError>;

/// Notices when a background source has a result that should be shown at once.
pub(crate) struct Watcher {
    live: FeedWatcher,
    survey: Option<watch::Receiver<Arc<Survey>>>,
    details: Option<watch::Receiver<Arc<ScreenDetails>>>,
}

impl Watcher {
    pub async fn changed(&mut self) {
        let survey = async { self.survey.as_mut()?.changed().await.ok() };
        let details = async { self.details.as_mut()?.changed().await.ok() };
        tokio::select! {
            () = self.live.changed() => {}
            Some(()) = survey => {}
            Some(()) = details => {}
        }
    }
}

/// Takes snapshots of one database, and adds data from outside it, such as reconciliation results.
pub struct Observer {
    store: Arc<PgStore>,
    sources: Sources,
    survey: Option<SurveyFeed>,
    details: Option<DetailsFeed>,
    progress: Mutex<Option<(Stage, PollResult)>>,
}

impl Observer {
    pub fn new(store: Arc<PgStore>, sources: Sources) -> Self {
        Self {
            store,
            sources,
            survey: None,
            details: None,
            progress: Mutex::default(),
        }
    }

    /// Creates an observer that reads only the database.
    pub fn without_sources(store: Arc<PgStore>) -> Self {
        Self::new(store, Sources::default())
    }

    /// Adds the names of orders and the abandoned payments to the snapshots of a console.
    #[must_use]
    pub fn with_screen_details(mut self) -> Self {
        self.details = Some(DetailsFeed::start(Arc::clone(&self.store)));
        self
    }

    /// Adds background look-ups of the open payments to the snapshots of a console.
    #[must_use]
    pub fn with_survey(mut self, providers: Vec<Arc<Account>>, context: Context) -> Self {
        if !providers.is_empty() {
            self.survey = Some(SurveyFeed::start(
                Arc::clone(&self.store),
                providers,
                context,
            ));
        }
        self
    }

    pub(crate) fn watcher(&self) -> Watcher {
        Watcher {
            live: self.sources.live.watcher(),
            survey: self.survey.as_ref().map(SurveyFeed::watcher),
            details: self.details.as_ref().map(DetailsFeed::watcher),
        }
    }

    pub fn store(&self) -> &Arc<PgStore> {
        &self.store
    }

    /// Takes a snapshot. If a single query fails, that part of the snapshot is marked NOT KNOWN and
    /// the call still succeeds.
    pub async fn observe(&self, depth: Depth) -> PollResult {
        match depth {
            Depth::Latest => {
                let mut snapshot = self.store.poll().await?;
                self.sources
                    .add_to(&mut snapshot, UnfinishedWindow::HoldsSoFar);
                if let Some(details) = &self.details {
                    details.add_to(&mut snapshot);
                }
                if let Some(survey) = &self.survey {
                    survey.add_to(&mut snapshot);
                }
                Ok(snapshot)
            }
            Depth::Reconciled => {
                let mut snapshot = self.store.poll().await?;
                self.sources.live.wait_for_first().await;
                self.sources
                    .live
                    .add_to(&mut snapshot, UnfinishedWindow::IsNotKnown);
                Ok(snapshot)
            }
            Depth::Complete => {
                let first = self.store.poll().await;
                Box::pin(self.wait_for_sources(first)).await
            }
            Depth::Audited => {
                let first = Box::pin(self.audit()).await;
                Box::pin(self.wait_for_sources(first)).await
            }
            Depth::AllRows => self.store.poll_all_rows().await,
        }
    }

    /// Returns how far a `Complete` or `Audited` snapshot has got, or `None` until its first poll
    /// ends.
    pub fn stage(&self) -> Option<Stage> {
        self.progress().as_ref().map(|(stage, _)| *stage)
    }

    /// Returns the partial result of a `Complete` or `Audited` snapshot, for a caller that cannot
    /// wait any longer.
    ///
    /// Background sources that have not reported yet appear as NOT KNOWN.
    pub fn snapshot_so_far(&self) -> Option<PollResult> {
        let (_, polled) = self.progress().clone()?;
        Some(polled.map(|snapshot| self.with_sources(snapshot)))
    }

    async fn audit(&self) -> PollResult {
        self.store.poll().await?;
        for _ in 0..MOST_AUDIT_STEPS {
            // A step that fails is NOT KNOWN in the snapshot. The other steps are still useful.
            if matches!(self.store.run_background().await, Ok(Background::Idle)) {
                break;
            }
        }
        self.store.poll().await
    }

    async fn wait_for_sources(&self, first: PollResult) -> PollResult {
        *self.progress() = Some((Stage::Polled, first.clone()));
        let first = first?;
        let (reconciled, ()) = tokio::join!(self.reconcile(first), self.sources.wait_for_logs());
        Ok(self.with_sources(reconciled?))
    }

    /// Waits for live reconciliation and then polls again, because only reconciliation shows which
    /// open payments were abandoned by the customer.
    async fn reconcile(&self, first: Snapshot) -> PollResult {
        self.sources.live.wait_for_first().await;
        let polled = if self.sources.live.subscriptions.is_empty() {
            Ok(first)
        } else {
            self.store.poll().await
        };
        *self.progress() = Some((Stage::Reconciled, polled.clone()));
        polled
    }

    fn with_sources(&self, mut snapshot: Snapshot) -> Snapshot {
        self.sources
            .add_to(&mut snapshot, UnfinishedWindow::IsNotKnown);
        snapshot
    }

    fn progress(&self) -> MutexGuard<'_, Option<(Stage, PollResult)>> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
