//! Runs the rules. `check` does that once, and a console does the same again whenever a rule is due.
//!
//! A run reads the periods in which violations are remembered, and the rows that have changed since the rule's position.
//! A rule without a position begins at `compare_back`. Older rows are read only by an audit.

mod run;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::open_violations::ViolationMemory;
use crate::clock;
use crate::service_store::ServiceStore;
use guard::plan::hash_plan_parts;
use mapping::profile::{PreparedRule, RowsCheckedPerRuleRun};
use monitor::checking::FirstRead;
use monitor::remark::Remark;
use monitor::snapshot::{OperatorAttentionLevel, Snapshot};
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};
use reconcile::rule::{OPEN_ROWS_RULE_ID, RuleState};
use reconcile::{OpenViolations, RuleCheck};
use run::{Direction, Pace, RuleRun};

/// The time after which a command stops catching up. Its next run continues.
const CATCHING_UP_TIME_LIMIT: Duration = Duration::from_secs(20);

/// The rows that every run reads, even if the stored position lies ahead of the database's clock.
const SHORTEST_PERIOD: Seconds = Seconds(300);

/// The interval at which a console learns what other processes have found.
const RELOAD_INTERVAL: Seconds = Seconds(60);

/// The shortest cadence of a rule in a console that nobody is looking at.
const IDLE_CADENCE: Seconds = Seconds(40);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunKind {
    /// Reads only the newest rows, which shows whether each query works.
    Trial,
    /// Catches up for a limited time.
    Command,
    /// Runs only the rules that are due, and catches up to the end.
    Console,
    /// Reads all rows.
    Audit,
}

#[derive(Default)]
pub struct RuleChecker {
    memory: Option<ViolationMemory>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    items: OpenViolations,
    loaded_at: Option<Instant>,
    load_failure: Option<StoreError>,
    /// Whether `items` rest on rows that may be hidden or late. They would skip rows and end violations that still
    /// exist, so they are never stored, and are dropped when the doubt ends.
    is_in_doubt: bool,
    /// The last run of each rule, by its id.
    runs: BTreeMap<String, RuleRun>,
    /// The rules of the last call of [`RuleChecker::run`]. The others have not read the periods of newly loaded items.
    latest: Vec<String>,
}

impl RuleChecker {
    pub fn new(memory: Option<ViolationMemory>) -> Self {
        Self {
            memory,
            state: Mutex::default(),
        }
    }

    /// Runs the rules up to the time of a poll. Returns whether any was due.
    pub async fn run(&self, store: &ServiceStore, polled: &Snapshot, kind: RunKind) -> bool {
        let Ok(seen_until) = store.rows_seen_until(polled.db_now) else {
            return false;
        };
        let end = Seconds(store.policy().rules.grace_s.unwrap_or(0)).before(seen_until);
        let mut rules = store.runnable_rules();
        if kind == RunKind::Console {
            rules.retain(|file| self.is_due(store, file, end));
        }
        if rules.is_empty() {
            return false;
        }
        self.load(polled).await;
        Box::pin(self.read_newest_rows(store, &rules, end, kind)).await;
        let elapsed = clock::stopwatch();
        while (kind != RunKind::Command || elapsed() < CATCHING_UP_TIME_LIMIT)
            && let Some(check) = self.next_older_rows(&rules, kind)
        {
            for (check, answer) in store.check_rules(&rules, vec![check]).await {
                if let Some(run) = self.lock().runs.get_mut(&check.rule) {
                    run.add_older_rows(&check, answer);
                }
            }
        }
        true
    }

    fn is_due(&self, store: &ServiceStore, file: &PreparedRule, end: Instant) -> bool {
        let mut cadence = file.rule.cadence;
        if store.current_operator_attention() != OperatorAttentionLevel::Close {
            cadence = cadence.max(IDLE_CADENCE);
        }
        let state = self.lock();
        let last = state.runs.get(&file.rule.id);
        last.is_none_or(|run| run.is_due(cadence, end))
    }

    async fn load(&self, polled: &Snapshot) {
        let has_warnings = !polled.warnings.is_empty();
        let is_current = {
            let state = self.lock();
            let is_recent = |at| age(at, polled.db_now) < RELOAD_INTERVAL;
            state.loaded_at.is_some_and(is_recent) && !state.is_in_doubt && !has_warnings
        };
        if is_current {
            return;
        }
        let loaded = match &self.memory {
            Some(memory) => Box::pin(memory.load()).await,
            None => Ok(OpenViolations::default()),
        };
        let mut state = self.lock();
        let is_in_doubt = has_warnings || loaded.is_err();
        if state.is_in_doubt && !is_in_doubt {
            state.items = OpenViolations::default();
        }
        if let Ok(stored) = &loaded {
            state.items.merge(stored);
        }
        state.is_in_doubt = is_in_doubt;
        state.loaded_at = Some(polled.db_now);
        state.load_failure = loaded.err();
    }

    /// Begins a run of each rule with the remembered periods and the newest rows, in one transaction.
    async fn read_newest_rows(
        &self,
        store: &ServiceStore,
        rules: &[PreparedRule],
        end: Instant,
        kind: RunKind,
    ) {
        let mut indexes = store.enforcing_indexes(rules).await;
        let (mut runs, mut checks) = (BTreeMap::new(), Vec::new());
        for file in rules {
            let rule = &file.rule.id;
            let items = &self.lock().items;
            let mut run = plan_run(store, file, items, end, kind);
            run.index = indexes.remove(rule);
            if run.index.is_none() {
                let mut periods = items.periods_to_check(rule);
                periods.push(run.begin(file));
                for mut period in periods {
                    period.to = period.to.min(end);
                    let rule = rule.clone();
                    checks.push(RuleCheck { rule, period });
                }
            }
            runs.insert(rule.clone(), run);
        }
        for (check, answer) in store.check_rules(rules, checks).await {
            if let Some(run) = runs.get_mut(&check.rule) {
                run.took += answer.took;
                run.add_answer(&check, answer);
            }
        }
        let mut state = self.lock();
        state.latest = runs.keys().cloned().collect();
        for (rule, mut run) in runs {
            // A failed query has shown no repair.
            if let (Some(last), Some(_)) = (state.runs.remove(&rule), &run.failure)
                && run.found.is_empty()
            {
                run.found = last.found;
            }
            state.runs.insert(rule, run);
        }
    }

    /// The rules take turns, so that a slow one does not hold up the others.
    fn next_older_rows(&self, rules: &[PreparedRule], kind: RunKind) -> Option<RuleCheck> {
        let direction = match kind {
            RunKind::Command => Direction::OldestFirst,
            RunKind::Trial | RunKind::Console | RunKind::Audit => Direction::NewestFirst,
        };
        let state = self.lock();
        let waiting = rules.iter().filter_map(|file| {
            let run = state.runs.get(&file.rule.id)?;
            Some((run.steps, &file.rule.id, run.next_period(direction)?))
        });
        let (_, rule, period) = waiting.min_by_key(|(steps, ..)| *steps)?;
        let rule = rule.clone();
        Some(RuleCheck { rule, period })
    }

    /// Gives the rules of a poll their results.
    pub fn add_to_snapshot(&self, store: &ServiceStore, snapshot: &mut Snapshot) {
        let runnable = store.runnable_rules();
        let seen = store.rows_seen_until(snapshot.db_now);
        let state = self.lock();
        let unread = (state.load_failure.as_ref())
            .map(|error| format!("earlier violations could not be read: {error}"));
        let obstacle = seen.clone().err().or(unread);
        for report in &mut snapshot.rules {
            if !runnable.iter().any(|file| file.rule.id == report.rule.id) {
                continue;
            }
            let run = state.runs.get(&report.rule.id);
            if let Some(run) = run {
                report.state = run.state();
            }
            if seen.is_ok() && run.is_none_or(RuleRun::is_catching_up) {
                snapshot.checking.insert(FirstRead::Rules);
            }
            if let Some(why) = &obstacle
                && report.violations().is_empty()
            {
                report.state = RuleState::NotKnown { why: why.clone() };
            }
        }
        let unreadable = self.memory.iter().flat_map(ViolationMemory::unreadable);
        snapshot.storage.unreadable.extend(unreadable);
    }

    /// A rule with unread rows is NOT KNOWN, even if its violations have all been acknowledged or refunded.
    pub(crate) fn withhold_unfinished(&self, snapshot: &mut Snapshot) {
        let state = self.lock();
        for report in &mut snapshot.rules {
            let run = state.runs.get(&report.rule.id);
            if let Some(why) = run.and_then(RuleRun::why_not_known)
                && report.violations().is_empty()
            {
                report.state = RuleState::NotKnown { why };
            }
        }
    }

    /// Stores the positions, and the violations that are left in `judged` after the acknowledgements and the balance.
    pub(crate) async fn remember(&self, store: &ServiceStore, judged: &mut Snapshot) {
        let (Some(items), Some(memory)) = (self.update_items(store, judged), &self.memory) else {
            return;
        };
        let Err(error) = Box::pin(memory.save(&items)).await else {
            return;
        };
        tracing::warn!(%error, "the violations of rules could not be stored");
        judged.storage.is_unsaved = true;
        if judged.live.is_empty() && judged.storage.unreadable.is_empty() {
            judged.remarks.push(Remark::Other(format!(
                "Violations of rules are forgotten, because they cannot be stored ({error}). \
                 Set XDG_STATE_HOME to a directory that you can write to"
            )));
        }
    }

    /// Returns the items if there is something new to store.
    fn update_items(&self, store: &ServiceStore, judged: &Snapshot) -> Option<OpenViolations> {
        let state = &mut *self.lock();
        let before = state.items.clone();
        let (now, compare_back) = (judged.db_now, store.policy().compare_back);
        let window_start = compare_back
            .before(now)
            .min(before.compared_to.unwrap_or(now));
        for report in &judged.rules {
            let Some(run) = state.runs.get(&report.rule.id) else {
                continue;
            };
            let (Some(version), true) = (&run.version, state.latest.contains(&report.rule.id))
            else {
                continue;
            };
            if run.failure.is_none() {
                state
                    .items
                    .record_rule(report, &run.found, window_start, now);
            }
            state.items.advance(version, run.position(), run.period.to);
        }
        state.items.forget_long_closed(now);
        (state.items != before && !state.is_in_doubt).then(|| state.items.clone())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn plan_run(
    store: &ServiceStore,
    file: &PreparedRule,
    items: &OpenViolations,
    end: Instant,
    kind: RunKind,
) -> RuleRun {
    let policy = store.policy();
    // A row whose status no list names may be open, and no index finds it by that.
    let beginning = if file.rule.id == OPEN_ROWS_RULE_ID {
        Instant::UNIX_EPOCH
    } else {
        policy.compare_back.before(end)
    };
    // A position says nothing about a rule whose query or settings have changed since.
    let settings = serde_json::json!([policy.rules, policy.compare_back]).to_string();
    let version = hash_plan_parts(&[file.checked.sql(), &settings]);
    let version = format!("{} {version}", file.rule.id);
    let mut from = items.position(&version, beginning);
    let pace = if store.has_only_small_tables() {
        // Reading the whole window again costs little here, and finds rows that have changed without a new time.
        from = from.min(beginning);
        Pace::SMALL_TABLES
    } else if store.is_scanned() {
        Pace::SCANNED
    } else {
        Pace::INDEXED
    };
    let newest = SHORTEST_PERIOD.before(end);
    let (from, covers_since) = match kind {
        RunKind::Trial => (newest, newest),
        RunKind::Command | RunKind::Console => (from.min(newest), from.min(beginning)),
        RunKind::Audit => (Instant::UNIX_EPOCH, Instant::UNIX_EPOCH),
    };
    let mut run = RuleRun::new(TimeWindow { from, to: end }, covers_since, pace);
    if file.coverage == RowsCheckedPerRuleRun::Window {
        run.version = Some(version);
    }
    run
}
