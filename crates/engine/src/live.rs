//! Runs live reconciliation, which compares one provider's recent charges with the payment rows,
//! and publishes the results.
//!
//! `round` has the order of one comparison, and [`reconcile`] keeps its books.
//! Databases that share a provider are reconciled together, because a charge that one of them does
//! not know may belong to another.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select_all;
use tokio::sync::watch;

use crate::account::ProviderAccountContext;
use crate::account::databases::{SharedDatabases, SlowDatabasePolicy};
use crate::account::missed_event::{explain_findings, read_endpoint};
use crate::clock;
use crate::service_store::ServiceStore;
use comparer::Comparer;
use feed::PublishedSummaries;
pub use feed::{ReconciliationFeed, ReconciliationFeedWatcher, ReconciliationSubscription};
use monitor::snapshot::OperatorAttentionLevel;
use payments::evidence::{AppliedStatement, ChargeStatusClass, ObservedCharge};
use payments::finding::{FindingAcknowledgementKey, FindingKind};
use payments::time::{self, Instant, Seconds};
pub(crate) use recheck::OpenPaymentsWithFindings;
use reconcile::{
    LiveReconciliationPhase, LiveReconciliationSettings, LiveReconciliationSummary,
    PartialReconciliationPolicy, ReconciliationFailure, ReconciliationFinding, ReconciliationRound,
    ReconciliationState, RemainingReconciliationWork, RuleCandidate,
};
use round::Stop;

mod by_request_key;
pub(crate) mod comparer;
mod feed;
mod judging;
mod recheck;
mod round;

/// The time limit of one reconciliation round. Work that has not started by then is left for the
/// next round.
pub const RECONCILIATION_ROUND_TIME_LIMIT: Duration = Duration::from_secs(50);

/// The shorter reconciliation interval that the console uses while the provider has a charge newer
/// than [`RECENT_CHARGE_MAX_AGE`].
const BUSY_RECONCILIATION_INTERVAL: Seconds = Seconds(60);
const RECENT_CHARGE_MAX_AGE: Seconds = Seconds(900);

/// The reconciliation interval while somebody works at a console that shows a double charge, so that its refund shows soon.
const AWAITED_REFUND_INTERVAL: Seconds = Seconds(15);

/// The shortest pause between two updates of the results. An update queries only the databases,
/// unless a reconciliation round is due.
const MIN_RECONCILIATION_PAUSE: Seconds = Seconds(5);
const MAX_RECONCILIATION_PAUSE: Seconds = Seconds(60);

const FIRST_RUN_REMARK: &str = "No stored progress was found, so problems from before the window are not known. If every run \
    says this, keep the state directory, as docs/guides/monitoring.md shows";

/// What a reconciler has found of earlier runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum EarlierRuns {
    NotLoaded,
    None,
    Found,
}

/// Selects whether reconciliation runs once or keeps running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReconciliationRunMode {
    /// Reconciliation runs once, for a command such as `check`. The provider's charges are fetched at most once per
    /// `compare_every` interval.
    Once,
    /// Like `Once`, but the charges are fetched however recent the last round is.
    UpToNow,
    /// Like `UpToNow`, but one reconciliation round follows another until the whole time window is compared.
    UntilComplete,
    /// Reconciliation keeps running until the console is closed.
    Continuous,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// Another reconciliation round follows at once.
    CatchingUp,
    WaitingForSlowDatabase,
    Finished,
}

/// Compares one provider's recent charges with the payment rows of one or more databases.
pub struct Reconciler {
    account: Arc<ProviderAccountContext>,
    scope: LiveReconciliationSettings,
    cadence: ReconciliationRunMode,
    round_time: Duration,
    databases: SharedDatabases,
    state: ReconciliationState,
    acknowledged: BTreeSet<FindingAcknowledgementKey>,
    /// The statements on which each database has finished payments.
    statements: Vec<Vec<AppliedStatement>>,
    published: watch::Sender<PublishedSummaries>,
    /// The violations of the rules about money that each database offers, and those that were last taken.
    candidates: watch::Sender<Vec<Vec<RuleCandidate>>>,
    taken_candidates: Vec<Vec<RuleCandidate>>,
    earlier_runs: EarlierRuns,
}

impl Reconciler {
    pub fn new(account: Arc<ProviderAccountContext>, cadence: ReconciliationRunMode) -> Self {
        let databases = account.databases();
        let no_candidates = vec![Vec::new(); databases.stores().count()];
        Self {
            cadence,
            round_time: RECONCILIATION_ROUND_TIME_LIMIT,
            databases,
            candidates: watch::Sender::new(no_candidates.clone()),
            taken_candidates: no_candidates,
            earlier_runs: EarlierRuns::NotLoaded,
            state: account.copy_state(),
            scope: account.scope.clone(),
            account,
            acknowledged: BTreeSet::new(),
            statements: Vec::new(),
            published: watch::Sender::default(),
        }
    }

    /// Replaces the time limit of one reconciliation round.
    #[must_use]
    pub fn with_round_time_limit(self, round_time: Duration) -> Self {
        Self { round_time, ..self }
    }

    /// Returns one subscription per database, through which the reconciliation results arrive.
    pub fn subscriptions(&self) -> Vec<ReconciliationSubscription> {
        let subscribe = |database| ReconciliationSubscription {
            provider: self.scope.provider.clone(),
            published: self.published.subscribe(),
            database,
            candidates: self.candidates.clone(),
        };
        (0..self.databases.stores().count())
            .map(subscribe)
            .collect()
    }

    /// Starts reconciling after the first successful poll, and stops when the last subscription is
    /// dropped.
    pub fn start(mut self) -> Vec<ReconciliationSubscription> {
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
        let stores: Vec<Arc<ServiceStore>> = self.databases.stores().cloned().collect();
        let mut writes: Vec<_> = stores
            .iter()
            .map(|store| store.subscribe_to_write_notifications())
            .collect();
        let mut candidates = self.candidates.subscribe();
        select_all(
            stores
                .iter()
                .map(|store| Box::pin(store.wait_for_successful_poll())),
        )
        .await;
        loop {
            candidates.mark_unchanged();
            self.reconcile_if_due_and_summarise(clock::now().0).await;
            if self.cadence != ReconciliationRunMode::Continuous {
                // This task holds a sender, so the channel is never closed.
                let _ = candidates.changed().await;
                continue;
            }
            let now = clock::now().0;
            let due = self.next_round_time(now).unwrap_or(now);
            let pause =
                time::age(now, due).clamp(MIN_RECONCILIATION_PAUSE, MAX_RECONCILIATION_PAUSE);
            let changed = writes.iter_mut().map(|sent| Box::pin(sent.changed()));
            tokio::select! {
                _ = clock::with_timeout(Duration::from_secs(pause.0), select_all(changed)) => {}
                _ = candidates.changed() => {}
            }
        }
    }

    fn next_round_time(&self, now: Instant) -> Option<Instant> {
        let is_busy = self.state.newest_charge_time() > Some(RECENT_CHARGE_MAX_AGE.before(now));
        let every = if self.cadence != ReconciliationRunMode::Continuous {
            self.scope.every
        } else if self.is_refund_awaited() {
            self.scope.every.min(AWAITED_REFUND_INTERVAL)
        } else if is_busy {
            self.scope.every.min(BUSY_RECONCILIATION_INTERVAL)
        } else {
            self.scope.every
        };
        self.state.next_round_due_at(&self.scope, every, now)
    }

    fn is_refund_awaited(&self) -> bool {
        let is_owed = |finding: &ReconciliationFinding| {
            finding.kind == FindingKind::ChargedTwice
                && !self.acknowledged.contains(&finding.acknowledgement_key())
        };
        let mut stores = self.databases.stores();
        stores.any(|store| store.current_operator_attention() == OperatorAttentionLevel::Close)
            && self.state.findings().any(is_owed)
    }

    /// Runs a reconciliation round if one is due. Otherwise it only rechecks the known mismatches
    /// against the payment rows. Returns one summary per database.
    pub async fn reconcile_if_due_and_summarise(
        &mut self,
        now: Instant,
    ) -> Vec<LiveReconciliationSummary> {
        if self.cadence == ReconciliationRunMode::UntilComplete {
            self.scope.audited_to = Some(self.scope.every.before(now));
        }
        self.load_earlier_runs(now).await;
        let has_candidates = self.queue_rule_candidates(now).await;
        let is_due = has_candidates
            || self.cadence == ReconciliationRunMode::UpToNow
            || self.cadence == ReconciliationRunMode::UntilComplete
            || self.next_round_time(now).is_none();
        self.reconcile_or_recheck(now, is_due).await;
        if self.databases.any_slow() {
            // Publish the findings of the fast databases first, and then wait for the slow one.
            self.publish_summaries(now, Progress::WaitingForSlowDatabase);
            self.databases.slow_databases = SlowDatabasePolicy::Await;
            self.databases.reset_failures_and_recheck().await;
            self.reconcile_or_recheck(now, is_due).await;
        }
        self.publish_summaries(now, Progress::Finished)
    }

    /// Compares up to this moment, and has each database leave out the open payments that put no money at risk. It
    /// leaves out none if the comparison is incomplete.
    pub async fn set_aside_payments_without_money(mut self, now: Instant) {
        self.databases.slow_databases = SlowDatabasePolicy::Await;
        self.load_earlier_runs(now).await;
        self.reconcile_or_recheck(now, true).await;
        let is_current = *self.state.phase() == LiveReconciliationPhase::Current;
        for (index, store) in self.databases.stores().enumerate() {
            let unfinished = PartialReconciliationPolicy::HoldsSoFar;
            let open = (self.state).criteria_for_payments_not_at_risk(
                &self.scope,
                index,
                &BTreeSet::new(),
                unfinished,
                now,
            );
            // The round's partial results have set aside every payment that it had not reached.
            let open = open.filter(|_| is_current);
            store.set_criteria_for_payments_not_at_risk(&self.scope.provider, open);
        }
    }

    async fn load_earlier_runs(&mut self, now: Instant) {
        self.databases.reset_failures_and_recheck().await;
        self.account
            .load_saved_state(&mut self.databases, now)
            .await;
        let is_first =
            self.earlier_runs == EarlierRuns::NotLoaded && self.databases.any_responding();
        if is_first {
            self.account.inherit_items(&mut self.databases).await;
        }
        self.account.reuse_saved_calibration();
        self.state = self.account.copy_state();
        if is_first {
            self.earlier_runs = if self.state.has_position() {
                EarlierRuns::Found
            } else {
                EarlierRuns::None
            };
        }
    }

    /// Has the state queue the charges of newly offered candidates. Returns whether there is any to read.
    async fn queue_rule_candidates(&mut self, now: Instant) -> bool {
        let offered = self.candidates.borrow().clone();
        let before = std::mem::replace(&mut self.taken_candidates, offered.clone());
        let mut has_any = false;
        let stores: Vec<Arc<ServiceStore>> = self.databases.stores().cloned().collect();
        for (database, (candidates, store)) in offered.iter().zip(stores).enumerate() {
            if before.get(database) == Some(candidates) {
                continue;
            }
            let stub = |one: &RuleCandidate| {
                ObservedCharge::with_id_only(one.charge.clone(), ChargeStatusClass::Unrecognised)
            };
            let charges: Vec<ObservedCharge> = candidates.iter().map(stub).collect();
            // A candidate whose rows cannot be read remains a violation.
            if let Ok((found, _)) = store.match_charges_to_rows(&charges).await {
                let with_rows = (candidates.as_slice(), found.rows.as_slice());
                has_any |= self
                    .state
                    .queue_rule_candidates(&self.scope, database, with_rows, now);
            }
        }
        has_any
    }

    async fn reconcile_or_recheck(&mut self, now: Instant, is_due: bool) {
        if is_due && self.databases.any_responding() {
            return Box::pin(self.run_rounds(now)).await;
        }
        if !self.state.tracked_charges().is_empty() {
            let rows = Box::pin(judging::read_purchases(
                &self.account,
                &mut self.databases,
                &mut self.state,
                now,
            ))
            .await;
            let choices = self.state.compare_tracked_charges(&self.scope, &rows, now);
            judging::save_choices(&self.databases, choices, now).await;
            self.account.share_state(&self.state);
            self.account
                .save_items(&self.databases, self.state.items())
                .await;
            self.read_acknowledged_findings().await;
        }
    }

    /// Runs one reconciliation round, or as many as the run mode asks for. Several short rounds are used instead of a
    /// long one, because a round's memory grows with its length and its result ages meanwhile.
    async fn run_rounds(&mut self, start: Instant) {
        let elapsed = clock::stopwatch();
        let (mut now, mut backlog) = (start, None);
        while let Some(left) = Box::pin(self.run_round(now, backlog)).await
            && self.cadence == ReconciliationRunMode::UntilComplete
        {
            self.publish_summaries(now, Progress::CatchingUp);
            now = Seconds(elapsed().as_secs()).after(start);
            backlog = Some(left);
            self.databases.reset_failures_and_recheck().await;
        }
    }

    /// Runs one round. Returns the work that is left if its time has run out.
    async fn run_round(
        &mut self,
        now: Instant,
        backlog: Option<RemainingReconciliationWork>,
    ) -> Option<RemainingReconciliationWork> {
        let (mut state, scope) = (self.state.clone(), self.scope.clone());
        let mut books = ReconciliationRound::begin(&mut state, &scope, now);
        let (failure, left) = match Box::pin(round::compare(self, &mut books, backlog)).await {
            Ok(()) => (None, None),
            Err(Stop::OutOfTime(left)) => (None, Some(left)),
            Err(Stop::Failed(failure)) => (Some(failure), None),
        };
        self.comparer(&mut books).judge().await;
        books.finish(failure.or_else(|| self.databases.first_failure()));
        self.state = state;
        self.read_acknowledged_findings().await;
        self.state
            .close_acknowledged_items(&self.scope, &self.acknowledged, now);
        Box::pin(self.find_failed_calls(now)).await;
        if *self.state.phase() == LiveReconciliationPhase::Current {
            Box::pin(self.read_webhooks(now)).await;
        }
        self.publish_and_save_state(&self.state).await;
        left
    }

    /// Asks the provider why the webhooks of the findings have not arrived.
    async fn read_webhooks(&mut self, now: Instant) {
        let provider = self.account.provider();
        let endpoint = (self.databases.stores()).find_map(|store| store.resend_endpoint());
        let webhooks = explain_findings(provider, endpoint, &self.state, &self.acknowledged, now);
        let mut webhooks = Box::pin(webhooks).await;
        let mut known = self.state.webhooks.endpoint.take();
        if self.cadence == ReconciliationRunMode::UntilComplete
            || webhooks.disabled_endpoint.is_some()
        {
            known = None;
        }
        webhooks.endpoint = Box::pin(read_endpoint(provider, endpoint, known, now)).await;
        self.state.webhooks = webhooks;
    }

    /// Has the state tell the failed calls from the other payments that it would count as abandoned.
    async fn find_failed_calls(&mut self, now: Instant) {
        let mut compared = Vec::new();
        for (index, store) in self.databases.stores().enumerate() {
            let criteria = self.state.criteria_for_payments_not_at_risk(
                &self.scope,
                index,
                &self.acknowledged,
                PartialReconciliationPolicy::IsNotKnown,
                now,
            );
            let Some(criteria) = criteria else { return };
            compared.push((Arc::clone(store), criteria));
        }
        let read = self.databases.run_query_on_each(|store| {
            let own = compared.iter().find(|(own, _)| Arc::ptr_eq(own, &store));
            let criteria = own.map(|(_, criteria)| criteria.clone());
            async move { store.chargeless_rows(criteria.as_ref()).await }
        });
        for (index, rows) in read.await.into_iter().enumerate() {
            if let Some(rows) = rows {
                self.state.judge_chargeless_rows(index, &rows, now);
            }
        }
    }

    async fn publish_and_save_state(&self, state: &ReconciliationState) {
        self.account.share_state(state);
        self.account.save_state(&self.databases).await;
    }

    fn comparer<'a, 'r>(&'a mut self, books: &'a mut ReconciliationRound<'r>) -> Comparer<'a, 'r> {
        Comparer {
            account: &self.account,
            databases: &mut self.databases,
            books,
        }
    }

    /// Publishes what a reconciliation round has found so far, so that a console need not wait for the oldest charges,
    /// and a command that is cut short can say how far it got.
    async fn publish_partial_results(&mut self, state: &ReconciliationState, now: Instant) {
        let progress = match self.cadence {
            ReconciliationRunMode::Continuous => Progress::Finished,
            ReconciliationRunMode::Once
            | ReconciliationRunMode::UpToNow
            | ReconciliationRunMode::UntilComplete
                if *state.phase() == LiveReconciliationPhase::CatchingUp =>
            {
                Progress::CatchingUp
            }
            ReconciliationRunMode::Once
            | ReconciliationRunMode::UpToNow
            | ReconciliationRunMode::UntilComplete => return,
        };
        self.state = state.clone();
        self.read_acknowledged_findings().await;
        self.publish_summaries(now, progress);
    }

    async fn read_acknowledged_findings(&mut self) {
        let keys: BTreeSet<FindingAcknowledgementKey> = self
            .state
            .findings()
            .map(ReconciliationFinding::acknowledgement_key)
            .collect();
        self.acknowledged.retain(|key| keys.contains(key));
        let open: Vec<FindingAcknowledgementKey> =
            keys.difference(&self.acknowledged).cloned().collect();
        if !open.is_empty() {
            let found = self.databases.acknowledged_findings(open).await;
            self.acknowledged.extend(found);
        }
        let mut findings = self.state.findings();
        if findings.any(ReconciliationFinding::may_be_foreign) {
            self.statements = self.databases.applied_statements().await;
        }
    }

    /// A job that gets an empty state directory for each run cannot notice that, but its reader can.
    fn first_run_remark(&self, now: Instant) -> Option<String> {
        let is_needed = self.earlier_runs == EarlierRuns::None
            && self.cadence == ReconciliationRunMode::Once
            && self.account.is_stored()
            && self.state.has_paid_rows_before_window(&self.scope, now);
        is_needed.then(|| FIRST_RUN_REMARK.to_owned())
    }

    fn publish_summaries(
        &self,
        now: Instant,
        progress: Progress,
    ) -> Vec<LiveReconciliationSummary> {
        let mut summaries = Vec::new();
        for (index, store) in self.databases.stores().enumerate() {
            // A provider's failure affects every database, so another database's failure must not
            // hide it.
            let is_provider_blocked = matches!(
                self.state.phase(),
                LiveReconciliationPhase::Blocked(problem) if !matches!(problem, ReconciliationFailure::Database { .. })
            );
            let of_another = self
                .databases
                .first_failure()
                .filter(|_| !is_provider_blocked);
            let problem = self.databases.failure_of(index).or(of_another);
            let scope = &self.scope;
            let acknowledged = &self.acknowledged;
            // A console lists the payments that are not compared yet, because somebody may have to act on them.
            let unfinished = match self.cadence {
                ReconciliationRunMode::Continuous => PartialReconciliationPolicy::HoldsSoFar,
                ReconciliationRunMode::Once
                | ReconciliationRunMode::UpToNow
                | ReconciliationRunMode::UntilComplete => PartialReconciliationPolicy::IsNotKnown,
            };
            let open = (self.state).criteria_for_payments_not_at_risk(
                scope,
                index,
                acknowledged,
                unfinished,
                now,
            );
            store.set_criteria_for_payments_not_at_risk(&scope.provider, open);
            let mut summary = (self.state).summary(scope, index, acknowledged, problem.as_ref());
            if let Some(statements) = self.statements.get(index) {
                summary.name_denied_payments(statements, index);
            }
            summaries.push(summary);
        }
        let waiting = match progress {
            Progress::CatchingUp => (0..summaries.len()).collect(),
            Progress::WaitingForSlowDatabase => self.databases.slow_indexes().collect(),
            Progress::Finished => Vec::new(),
        };
        self.published.send_replace(PublishedSummaries {
            summaries: summaries.clone(),
            waiting,
            warning: self
                .account
                .state_save_failure_warning()
                .or_else(|| self.first_run_remark(now)),
            progress: (0..summaries.len())
                .map(|index| self.state.candidate_progress(index))
                .collect(),
            answered: self.taken_candidates.clone(),
            storage: self.account.storage_faults(),
        });
        summaries
    }
}
