//! One poll: runs the queries of the main screens and returns a snapshot.
//!
//! A failed query makes only its own panel NOT KNOWN. Signal counts and lists are read every time,
//! the rest every few seconds, and rules when they are due. A poll never waits for a full audit or
//! for the hour of requests before startup, which `background` reads.

mod counts;
pub(super) mod data_warning;
mod lists;
pub(super) mod rates;
pub(super) mod rules;
mod settlement;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use super::connect::{Asking, Bound};
use super::options::StoreOptions;
use super::reading::{Ahead, Given, Request, Then, only};
use super::{clock, locked, rows};
use guard::approval::MOST_DECISIONS;
use mapping::named_query::NamedQuery;
use monitor::backlog::MOST_ROWS;
use monitor::snapshot::{Attention, Cost, Snapshot};

use counts::{CountQuery, Counts};
use lists::{ListQuery, Lists};
use payments::ids::ProviderName;
use payments::live::OpenPayments;
use payments::time::Seconds;
use rates::RatesCache;
use rules::RuleCache;

pub use data_warning::MOST_REPLICA_LAG;

/// The interval between reads of the less frequently updated panels.
const SLOW: Duration = Duration::from_secs(5);

/// The lists and the slower panels are read this much later if nobody presses keys, and if the
/// database is not on the screen.
const UNATTENDED: Duration = Duration::from_secs(5);
const DISTANT: Duration = Duration::from_secs(50);

/// How far back the providers' numbers, the offenders and the changes go.
const PROVIDERS_BACK: Seconds = Seconds(600);
const OFFENDERS_BACK: Seconds = Seconds(900);
const CHANGES_BACK: Seconds = Seconds(7_200);

/// How many lines the short lists have.
const SHORT: i64 = 50;

/// The number of audit log rows that a poll with all rows reads.
const LONG_LOG: i64 = 2_000;

/// Selects how many stuck and unknown records a poll lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rows {
    /// The oldest ones, as many as a screen needs. Recent results may be reused.
    FirstPage,
    /// Up to [`MOST_ROWS`] of each list, all read in this transaction.
    All,
}

/// What the polls of one connection keep between each other.
#[derive(Default)]
pub(super) struct PollState {
    /// The panels that are asked less often, as the last poll that asked them saw them.
    slow: Option<(Instant, Snapshot)>,
    counts: Option<Counts>,
    lists: Option<Lists>,
    breaks: Option<settlement::CachedBreaks>,
}

/// The state that polls and background work share.
#[derive(Default)]
pub(super) struct SharedState {
    pub(super) rates: RatesCache,
    pub(super) rules: RuleCache,
    pub(super) attention: Attention,
    /// What each provider's live reconciliation knows about open payments.
    pub(super) compared: BTreeMap<ProviderName, OpenPayments>,
    /// Whether a change was sent since the last poll, which then reads everything again.
    pub(super) has_written: bool,
    server: data_warning::Server,
}

impl SharedState {
    pub(super) fn open_payments(&self) -> Option<OpenPayments> {
        self.compared.values().cloned().reduce(|mut all, one| {
            all.merge(one);
            all
        })
    }

    /// Clears the state that is specific to one server: watermarks and cached results.
    pub(super) fn begin_again(&mut self) {
        self.rates = RatesCache::default();
        self.rules.begin_again();
        self.server.clocks = None;
    }
}

/// The inputs of a poll that are known before its transaction starts.
pub(super) struct Start {
    listed: Rows,
    open_payments: Option<OpenPayments>,
    counting: CountQuery,
}

impl Start {
    pub(super) fn new(
        options: &StoreOptions,
        state: &PollState,
        shared_state: &Mutex<SharedState>,
        listed: Rows,
    ) -> Self {
        let shared_state = locked(shared_state);
        let open_payments = shared_state.open_payments();
        let counting = CountQuery::new(
            options,
            shared_state.attention,
            state.counts.as_ref(),
            open_payments.as_ref(),
        );
        Self {
            listed,
            open_payments,
            counting,
        }
    }

    /// Returns the requests that every poll makes.
    pub(super) fn requests(&self, bound: &Bound) -> Ahead {
        let counts = self.counting.first_request(bound);
        Ahead::new(
            [data_warning::request(bound)].into_iter().chain(counts),
            Then::Continue,
        )
    }
}

/// Runs every query that is due, in the current transaction.
pub(super) async fn poll(
    options: &StoreOptions,
    state: &mut PollState,
    shared_state: &Mutex<SharedState>,
    asking: &mut Asking<'_>,
    start: Start,
) -> Snapshot {
    let Start {
        listed,
        open_payments,
        counting,
    } = start;
    if listed == Rows::All {
        *state = PollState::default();
    }
    if std::mem::take(&mut locked(shared_state).has_written) {
        state.slow = None;
        state.counts = None;
        state.breaks = None;
        state.lists.iter_mut().for_each(Lists::expire);
    }
    let spent_before = asking.reading.spent;
    let db_now = asking.reading.now;
    let profile = &asking.bound.profile;
    let data_warning::DataWarnings {
        behind,
        mut warnings,
    } = data_warning::read(shared_state, asking).await;
    warnings.extend(asking.bound.schema.mapping().warnings());
    let counts = counting.read(asking, state.counts.take()).await;
    state.counts = counts.as_ref().ok().cloned();
    let lines = counts.map(|counts| counts.lines);
    let compared = lines.as_deref().ok().filter(|_| open_payments.is_some());
    let set_aside = compared.map(rows::set_aside);
    let counted = lines.map(|lines| rows::pulses(&lines));
    let at_risk = counted
        .as_ref()
        .ok()
        .and_then(|(_, at_risk)| at_risk.clone());
    let pulse = asking.answer(counted.map(|(pulse, _)| pulse));
    let attention = locked(shared_state).attention;
    let all_rows = i64::try_from(MOST_ROWS).unwrap_or(i64::MAX);
    let (later, pages) = match attention {
        _ if listed == Rows::All => (Duration::ZERO, all_rows..=all_rows),
        Attention::Close => (Duration::ZERO, options.page..=options.longest_page),
        Attention::Unattended => (UNATTENDED, options.page..=options.longest_page),
        Attention::Distant => (DISTANT, SHORT..=SHORT),
    };
    let query = ListQuery::new(
        options,
        pages,
        state.lists.as_ref(),
        &pulse,
        state
            .counts
            .as_ref()
            .and_then(|counts| counts.checksum.clone()),
        open_payments.as_ref(),
    );
    let current = state
        .lists
        .take()
        .filter(|last| last.answers(&query, later));
    let kept_slow = state.slow.take().filter(|(due, _)| clock() < *due + later);
    let slow_queries = SlowQueries::new(options, listed, db_now);
    let mut due = Vec::new();
    if current.is_none() {
        due.extend(query.requests(asking.bound));
    }
    due.extend(rates::next_request(
        asking.bound,
        shared_state,
        options.rates_back,
    ));
    if kept_slow.is_none() {
        due.extend(slow_queries.requests(asking.bound));
    }
    asking.prefetch(due, Then::Continue).await;
    let lists = match current {
        Some(lists) => lists,
        None => query.read(asking).await,
    };
    let Lists { stuck, unknown, .. } = state.lists.insert(lists).clone();
    let rates = rates::tail(asking, shared_state, options.rates_back).await;
    let rates = asking.answer(rates);
    let (due, slow) = match kept_slow {
        Some(known) => known,
        None => (
            clock() + SLOW,
            slow_queries.read(asking, options, state).await,
        ),
    };
    state.slow = Some((due, slow.clone()));
    rules::windows(&options.policy.rules, asking, shared_state).await;
    let rules = locked(shared_state).rules.reports(
        &profile.rules,
        &profile.rules_off,
        &options.policy.rules,
    );
    let spent = asking.reading.spent.saturating_sub(spent_before);
    let millis = u64::try_from(spent.as_millis()).unwrap_or(u64::MAX);
    let (cost, signals_off) = (
        Cost {
            queries: asking.reading.asked,
            millis,
        },
        profile.signals_off.clone(),
    );
    Snapshot {
        db_now,
        behind,
        warnings,
        signals: pulse,
        signals_off,
        at_risk,
        set_aside,
        stuck,
        unknown,
        rates,
        rules,
        cost,
        ..slow
    }
}

/// The parameters of the panels that are read less often.
struct SlowQueries {
    page: [Given; 1],
    providers: [Given; 2],
    offenders: [Given; 2],
    changes: [Given; 2],
    log: [Given; 1],
    approvals: [Given; 5],
    decisions: [Given; 1],
}

impl SlowQueries {
    fn new(options: &StoreOptions, listed: Rows, now: payments::time::Instant) -> Self {
        let back = |length: Seconds| [Given::At(length.before(now)), Given::Int(SHORT)];
        let log_rows = match listed {
            Rows::FirstPage => SHORT,
            Rows::All => LONG_LOG,
        };
        Self {
            page: [Given::Int(options.page)],
            providers: back(PROVIDERS_BACK),
            offenders: back(OFFENDERS_BACK),
            changes: back(CHANGES_BACK),
            log: [Given::Int(log_rows)],
            approvals: [
                Given::Int(SHORT),
                Given::Null,
                Given::Null,
                Given::Null,
                Given::Text("one for each plan".to_owned()),
            ],
            decisions: [Given::int(MOST_DECISIONS)],
        }
    }

    fn requests(&self, bound: &Bound) -> Vec<Request> {
        let queries: [(NamedQuery, &[Given]); 9] = [
            (NamedQuery::Recoverer, &[]),
            (NamedQuery::Reports, &self.page),
            (NamedQuery::Providers, &self.providers),
            (NamedQuery::Offenders, &self.offenders),
            (NamedQuery::Changes, &self.changes),
            (NamedQuery::Log, &self.log),
            (NamedQuery::Approvals, &self.approvals),
            (NamedQuery::Requests, &self.decisions),
            (NamedQuery::HandedOver, &self.page),
        ];
        queries
            .into_iter()
            .filter_map(|(query, given)| bound.request(query, given))
            .collect()
    }

    async fn read(
        &self,
        asking: &mut Asking<'_>,
        options: &StoreOptions,
        state: &mut PollState,
    ) -> Snapshot {
        let recoverer = asking.ask(NamedQuery::Recoverer, &[]).await.and_then(only);
        let reconciliation = settlement::read(asking, options, &mut state.breaks).await;
        let guesses = asking.bound.schema.mapping().guesses();
        Snapshot {
            recoverer: asking.answer(recoverer),
            reconciliation: asking.answer(reconciliation),
            providers: asking.panel(NamedQuery::Providers, &self.providers).await,
            offenders: asking.panel(NamedQuery::Offenders, &self.offenders).await,
            changes: asking.panel(NamedQuery::Changes, &self.changes).await,
            log: asking.panel(NamedQuery::Log, &self.log).await,
            approvals: asking.panel(NamedQuery::Approvals, &self.approvals).await,
            resumes: asking.panel(NamedQuery::Requests, &self.decisions).await,
            escalated: asking.panel(NamedQuery::HandedOver, &self.page).await,
            remarks: guesses
                .into_iter()
                .chain(asking.bound.version.mismatch())
                .chain(asking.bound.profile.replacement_warnings())
                .collect(),
            ..Snapshot::default()
        }
    }
}
