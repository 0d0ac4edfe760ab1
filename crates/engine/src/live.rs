//! Runs live reconciliation, which compares one provider's recent charges with the payment rows,
//! and publishes the results.
//!
//! The state machine in [`payments::live`] chooses each step, and this module performs its IO.
//! Databases that share a provider are reconciled together, because a charge that one of them does
//! not know may belong to another.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::watch;

use super::account::Account;
use super::clock;
pub(crate) use databases::Databases;
pub use databases::MOST_SKEW;
use databases::SlowDatabases;
use feed::Published;
pub use feed::{Feed, FeedWatcher, Subscription};
pub(crate) use listing::list_for_look_up;
use payments::live::{
    Backlog, Finding, FindingKey, Phase, Problem, ReconciliationState, Round, Scope, Step, Summary,
};
use payments::time::{self, Instant, Seconds};
pub use steps::MOST_PAGES;
use steps::{FIRST_STRETCH, LONGEST_STRETCH, Worker};
pub(crate) use storage::Storage;
pub use storage::storage_key;
use store::postgres::PgStore;

mod by_row;
mod databases;
mod feed;
mod listing;
mod steps;
mod storage;

/// The time limit of one reconciliation round. Work that has not started by then is left for the
/// next round.
pub const ROUND_TIME: Duration = Duration::from_secs(45);

/// The shorter reconciliation interval that the console uses while the provider has a charge newer
/// than [`BUSY_FOR`].
const BUSY_EVERY: Seconds = Seconds(60);
const BUSY_FOR: Seconds = Seconds(900);

/// The shortest pause between two updates of the results. An update queries only the databases,
/// unless a reconciliation round is due.
const SHORTEST_PAUSE: Seconds = Seconds(5);
const LONGEST_PAUSE: Seconds = Seconds(60);

/// Selects whether reconciliation runs once or keeps running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cadence {
    /// Runs once, for a command such as `check`. The provider's charges are fetched at most once
    /// per `compare_every` interval.
    Once,
    /// Like `Once`, but one round follows another until the whole window is compared.
    UntilComplete,
    /// Keeps running until the console is closed.
    Continuous,
}

/// Selects whether the state of reconciliation is kept after the program ends.
#[derive(Debug, Clone)]
pub enum Persistence {
    Memory,
    /// Stores the state in the database schema `unstuck`, or in `directory` if the database user
    /// lacks the privileges.
    Stored {
        directory: Option<PathBuf>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// Another round follows at once.
    CatchingUp,
    WaitingForSlow,
    Finished,
}

/// Why a round ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum RoundEnd {
    /// All steps were done, or one failed.
    NoMoreSteps,
    OutOfTime(Backlog),
}

/// Compares one provider's recent charges with the payment rows of one or more databases.
pub struct Reconciler {
    account: Arc<Account>,
    scope: Scope,
    cadence: Cadence,
    round_time: Duration,
    databases: Databases,
    state: ReconciliationState,
    acknowledged: BTreeSet<FindingKey>,
    published: watch::Sender<Published>,
}

impl Reconciler {
    pub fn new(account: Arc<Account>, cadence: Cadence) -> Self {
        Self {
            cadence,
            round_time: ROUND_TIME,
            databases: account.databases(),
            state: account.state_for_update(),
            scope: account.scope.clone(),
            account,
            acknowledged: BTreeSet::new(),
            published: watch::Sender::default(),
        }
    }

    /// Replaces the time limit of a round.
    #[must_use]
    pub fn with_round_time(self, round_time: Duration) -> Self {
        Self { round_time, ..self }
    }

    /// Returns one subscription per database, through which the reconciliation results arrive.
    pub fn subscriptions(&self) -> Vec<Subscription> {
        let subscribe = |database| Subscription {
            provider: self.scope.provider.clone(),
            published: self.published.subscribe(),
            database,
        };
        (0..self.databases.stores().count())
            .map(subscribe)
            .collect()
    }

    /// Starts reconciling after the first successful poll, and stops when the last subscription is
    /// dropped.
    pub fn start(mut self) -> Vec<Subscription> {
        let subscriptions = self.subscriptions();
        let published = self.published.clone();
        tokio::spawn(async move {
            tokio::select! {
                () = published.closed() => {}
                () = Box::pin(self.run()) => {}
            }
        });
        subscriptions
    }

    async fn run(&mut self) {
        let stores: Vec<Arc<PgStore>> = self.databases.stores().cloned().collect();
        let mut writes: Vec<_> = stores.iter().map(|store| store.watch_writes()).collect();
        select_all(stores.iter().map(|store| Box::pin(store.answered()))).await;
        loop {
            self.update(clock::now().0).await;
            if self.cadence != Cadence::Continuous {
                return;
            }
            let now = clock::now().0;
            let due = self.next_round(now).unwrap_or(now);
            let pause = time::age(now, due).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
            let changed = writes.iter_mut().map(|sent| Box::pin(sent.changed()));
            clock::within(Duration::from_secs(pause.0), select_all(changed)).await;
        }
    }

    fn next_round(&self, now: Instant) -> Option<Instant> {
        let is_busy = self.state.newest_charge() > Some(BUSY_FOR.before(now));
        let every = if self.cadence == Cadence::Continuous && is_busy {
            self.scope.every.min(BUSY_EVERY)
        } else {
            self.scope.every
        };
        self.state.next_round(&self.scope, every, now)
    }

    /// Runs a reconciliation round if one is due. Otherwise it only rechecks the known mismatches
    /// against the payment rows. Returns one summary per database.
    pub async fn update(&mut self, now: Instant) -> Vec<Summary> {
        self.databases.begin().await;
        self.account.load(&mut self.databases, now).await;
        self.account.reuse_calibration();
        self.state = self.account.state_for_update();
        let is_due = self.next_round(now).is_none();
        self.compare(now, is_due).await;
        if self.databases.has_slow_database() {
            // Publish the findings of the fast databases first, and then wait for the slow one.
            self.publish(now, Progress::WaitingForSlow);
            self.databases.slow_databases = SlowDatabases::Await;
            self.databases.begin().await;
            self.compare(now, is_due).await;
        }
        self.publish(now, Progress::Finished)
    }

    async fn compare(&mut self, now: Instant, is_due: bool) {
        if is_due && self.databases.any_responding() {
            return Box::pin(self.rounds(now)).await;
        }
        let charges = self.state.charges();
        if !charges.is_empty() {
            let rows = self
                .databases
                .matches(self.account.provider(), &charges)
                .await;
            self.state.judge(&self.scope, &rows, now);
            self.account.publish(&self.state);
            self.read_acknowledgements().await;
        }
    }

    /// Runs one round, or as many as the cadence asks for. Several short rounds are used instead of
    /// a long one, because a round's memory grows with its length and its result ages meanwhile.
    async fn rounds(&mut self, start: Instant) {
        let elapsed = clock::stopwatch();
        let (mut now, mut backlog) = (start, None);
        while let RoundEnd::OutOfTime(left) = self.round(now, backlog).await
            && self.cadence == Cadence::UntilComplete
        {
            self.publish(now, Progress::CatchingUp);
            now = Seconds(elapsed().as_secs()).after(start);
            backlog = Some(left);
            self.databases.begin().await;
        }
    }

    /// Runs one round. It goes on past its time limit until less than `backlog` is left, so that a
    /// series of rounds ends even where new charges arrive faster than they can be listed.
    async fn round(&mut self, now: Instant, backlog: Option<Backlog>) -> RoundEnd {
        let elapsed = clock::stopwatch();
        let mut state = self.state.clone();
        let scope = self.scope.clone();
        let mut round = Round::begin(&mut state, &scope, now);
        let mut problem = None;
        let mut stretch = FIRST_STRETCH;
        let mut has_listed = false;
        let mut end = RoundEnd::NoMoreSteps;
        while problem.is_none() {
            if has_listed && elapsed() >= self.round_time {
                let left = round.backlog();
                if backlog.is_none_or(|before| left < before) {
                    end = RoundEnd::OutOfTime(left);
                    break;
                }
            }
            let Some(step) = round.next_step() else {
                break;
            };
            let is_listing = matches!(step, Step::List(_) | Step::AskRows(_));
            if is_listing && has_listed {
                stretch = stretch.saturating_mul(5).min(LONGEST_STRETCH);
                // Save the progress, because a monitoring system may kill a long run.
                round.settle_periods();
                self.save(round.state()).await;
                self.show_progress(round.state(), now).await;
            }
            has_listed |= is_listing;
            problem = self.worker(now, stretch).run(step, &mut round).await.err();
        }
        self.worker(now, stretch).judge(&mut round).await;
        round.finish(problem.or_else(|| self.databases.problem()));
        self.state = state;
        self.read_acknowledgements().await;
        self.state
            .retire_acknowledged(&self.scope, &self.acknowledged, now);
        self.save(&self.state).await;
        end
    }

    async fn save(&self, state: &ReconciliationState) {
        self.account.publish(state);
        self.account.save(&self.databases).await;
    }

    fn worker(&mut self, now: Instant, stretch: usize) -> Worker<'_> {
        Worker {
            provider: self.account.provider(),
            databases: &mut self.databases,
            scope: &self.scope,
            now,
            stretch,
        }
    }

    /// Publishes what a round has found so far, so that a console need not wait for the oldest
    /// charges, and a command that is cut short can say how far it got.
    async fn show_progress(&mut self, state: &ReconciliationState, now: Instant) {
        let progress = match self.cadence {
            Cadence::Continuous => Progress::Finished,
            Cadence::Once | Cadence::UntilComplete if *state.phase() == Phase::CatchingUp => {
                Progress::CatchingUp
            }
            Cadence::Once | Cadence::UntilComplete => return,
        };
        if self.databases.problem().is_none() {
            self.state = state.clone();
            self.read_acknowledgements().await;
            self.publish(now, progress);
        }
    }

    async fn read_acknowledgements(&mut self) {
        let keys: BTreeSet<FindingKey> = self.state.findings().map(Finding::key).collect();
        self.acknowledged.retain(|key| keys.contains(key));
        let open: Vec<FindingKey> = keys.difference(&self.acknowledged).cloned().collect();
        if !open.is_empty() {
            let found = self.databases.acknowledged(open).await;
            self.acknowledged.extend(found);
        }
    }

    fn publish(&self, now: Instant, progress: Progress) -> Vec<Summary> {
        let mut summaries = Vec::new();
        for (index, store) in self.databases.stores().enumerate() {
            // A provider's failure affects every database, so another database's failure must not
            // hide it.
            let is_provider_blocked = matches!(
                self.state.phase(),
                Phase::Blocked(problem) if !matches!(problem, Problem::Database { .. })
            );
            let of_another = self.databases.problem().filter(|_| !is_provider_blocked);
            let problem = self.databases.problem_of(index).or(of_another);
            let scope = &self.scope;
            let acknowledged = &self.acknowledged;
            let open = self.state.open_payments(scope, index, acknowledged, now);
            store.set_open_payments(&scope.provider, open);
            summaries.push(
                self.state
                    .summary(scope, index, acknowledged, problem.as_ref()),
            );
        }
        let waiting = match progress {
            Progress::CatchingUp => (0..summaries.len()).collect(),
            Progress::WaitingForSlow => self.databases.slow_indexes().collect(),
            Progress::Finished => Vec::new(),
        };
        self.published.send_replace(Published {
            summaries: summaries.clone(),
            waiting,
            warning: self.account.warning(),
        });
        summaries
    }
}
