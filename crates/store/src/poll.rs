//! One poll: runs the queries of the main screens and returns a snapshot.
//!
//! A failed query makes only its own panel NOT KNOWN. Signal counts and lists are read every time,
//! the rest every few seconds, and rules when they are due. A poll never waits for a full audit or
//! for the hour of requests before startup, which `background` reads.

pub(super) mod doubt;
pub(super) mod rates;
pub(super) mod rules;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use super::connect::Asking;
use super::options::StoreOptions;
use super::question::Question;
use super::reading::{Given, only};
use super::{clock, locked, rows};
use guard::approval::MOST_DECISIONS;
use monitor::backlog::MOST_ROWS;
use monitor::snapshot::{Attention, Cost, Signal, SignalCount, Snapshot};
use monitor::store_error::StoreError;
use payments::answer::Answer;
use payments::ids::ProviderName;
use payments::live::OpenPayments;
use payments::record::Record;
use payments::settlement::Reconciliation;
use payments::time::Seconds;
use rates::RatesBook;
use rules::RuleBook;

/// How often the slower panels are asked.
const SLOW: Duration = Duration::from_secs(5);

/// How often the lists of records are read while the signals stay the same; costly ones up to three times as seldom.
const SAME_LISTS: Duration = Duration::from_secs(10);

/// So much later both are read where nobody presses keys, and where nobody looks.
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
    lists: Option<Lists>,
}

/// The lists of records. What changes one of them changes a signal, but for rare exchanges.
#[derive(Clone)]
struct Lists {
    due: Instant,
    page: i64,
    signals: Vec<SignalCount>,
    stuck: Arc<Answer<Vec<Record>>>,
    unknown: Arc<Answer<Vec<Record>>>,
}

/// What polls and the work beside them share.
#[derive(Default)]
pub(super) struct Books {
    pub(super) rates: RatesBook,
    pub(super) rules: RuleBook,
    pub(super) attention: Attention,
    /// What each provider's live reconciliation knows about open payments.
    pub(super) compared: BTreeMap<ProviderName, OpenPayments>,
    server: doubt::Server,
}

impl Books {
    fn open_payments(&self) -> Option<OpenPayments> {
        self.compared.values().cloned().reduce(|mut all, one| {
            all.merge(one);
            all
        })
    }

    /// Forgets what hangs on one particular server: watermarks, and what was read.
    pub(super) fn begin_again(&mut self) {
        self.rates = RatesBook::default();
        self.rules.begin_again();
        self.server.clocks = None;
    }
}

/// Asks everything that is due, in the running transaction.
pub(super) async fn poll(
    options: &StoreOptions,
    state: &mut PollState,
    books: &Mutex<Books>,
    asking: &mut Asking<'_>,
    listed: Rows,
) -> Snapshot {
    if listed == Rows::All {
        *state = PollState::default();
    }
    let (began, db_now, profile) = (clock(), asking.reading.now, &asking.bound.profile);
    let doubt::Doubts { behind, mut doubts } = doubt::read(books, asking).await;
    doubts.extend(asking.bound.schema.mapping.doubts());
    let open_payments = locked(books).open_payments();
    let given = [
        Given::int(options.policy.stuck_after.0),
        Given::int(options.policy.rules.outbox_limit_s.unwrap_or(60)),
        Given::json(&open_payments),
    ];
    let lines = asking.ask(Question::Pulse, &given).await;
    let compared = lines.as_deref().ok().filter(|_| open_payments.is_some());
    let set_aside = compared.map(rows::set_aside);
    let counted = lines.map(|lines| rows::pulses(&lines));
    let at_risk = counted
        .as_ref()
        .ok()
        .and_then(|(_, at_risk)| at_risk.clone());
    let pulse = asking.answer(counted.map(|(pulse, _)| pulse));
    let (later, page) = match locked(books).attention {
        _ if listed == Rows::All => (Duration::ZERO, i64::try_from(MOST_ROWS).unwrap_or(i64::MAX)),
        Attention::Close => (Duration::ZERO, options.page),
        Attention::Unattended => (UNATTENDED, options.page),
        Attention::Distant => (DISTANT, SHORT),
    };
    let last = state
        .lists
        .take()
        .filter(|last| clock() < last.due + later && last.page == page);
    let late = options.policy.stuck_after;
    let lists = lists(asking, last, &pulse, late, page, open_payments.as_ref()).await;
    let Lists { stuck, unknown, .. } = state.lists.insert(lists).clone();
    let rates = rates::tail(asking, books, options.rates_back).await;
    let rates = asking.answer(rates);
    let (due, slow) = match state.slow.take().filter(|(due, _)| clock() < *due + later) {
        Some(known) => known,
        None => (clock() + SLOW, slow_panels(asking, options, listed).await),
    };
    state.slow = Some((due, slow.clone()));
    rules::windows(&options.policy.rules, asking, books).await;
    let rules =
        locked(books)
            .rules
            .reports(&profile.rules, &profile.rules_off, &options.policy.rules);
    let millis = u64::try_from(clock().duration_since(began).as_millis()).unwrap_or(u64::MAX);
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
        warnings: doubts,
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

/// Reads the lists when a signal changed, when the signals are not known, and when there are no `last` ones.
async fn lists(
    asking: &mut Asking<'_>,
    last: Option<Lists>,
    pulse: &Answer<Vec<SignalCount>>,
    late: Seconds,
    page: i64,
    open_payments: Option<&OpenPayments>,
) -> Lists {
    // The oldest transaction is another one all the time.
    let signals = pulse
        .value()
        .into_iter()
        .flatten()
        .filter(|one| one.signal != Signal::Xmin);
    let signals: Vec<SignalCount> = signals.cloned().collect();
    if let Some(last) = last.filter(|last| !signals.is_empty() && last.signals == signals) {
        return last;
    }
    let began = clock();
    let stuck = asking
        .panel(Question::Stuck, &[Given::int(late.0), Given::Int(page)])
        .await;
    let given = [
        Given::Int(page),
        Given::int(late.0),
        Given::json(&open_payments),
    ];
    let unknown = asking.panel(Question::Unknown, &given).await;
    let rest = clock()
        .duration_since(began)
        .saturating_mul(1_000)
        .clamp(SAME_LISTS, SAME_LISTS * 3);
    let failed = stuck.unanswered().or(unknown.unanswered()).is_some();
    Lists {
        due: if failed { began } else { began + rest },
        page,
        signals,
        stuck: stuck.into(),
        unknown: unknown.into(),
    }
}

/// The reports and what is open of them: known together or not at all.
async fn reconciliation(
    asking: &mut Asking<'_>,
    page: &[Given],
) -> Result<Reconciliation, StoreError> {
    let reports = asking.ask(Question::Reports, page).await?;
    let breaks = if reports.is_empty() {
        Vec::new()
    } else {
        asking.ask(Question::Breaks, page).await?
    };
    Ok(Reconciliation { reports, breaks })
}

async fn slow_panels(asking: &mut Asking<'_>, options: &StoreOptions, listed: Rows) -> Snapshot {
    let log_rows = match listed {
        Rows::FirstPage => SHORT,
        Rows::All => LONG_LOG,
    };
    let page = &[Given::Int(options.page)];
    let (now, short) = (asking.reading.now, [Given::Int(SHORT)]);
    let back = |length: Seconds| [Given::At(length.before(now)), Given::Int(SHORT)];
    let recoverer = asking.ask(Question::Recoverer, &[]).await.and_then(only);
    let reconciliation = reconciliation(asking, page).await;
    Snapshot {
        recoverer: asking.answer(recoverer),
        reconciliation: asking.answer(reconciliation),
        providers: asking
            .panel(Question::Providers, &back(PROVIDERS_BACK))
            .await,
        offenders: asking
            .panel(Question::Offenders, &back(OFFENDERS_BACK))
            .await,
        changes: asking.panel(Question::Changes, &back(CHANGES_BACK)).await,
        log: asking.panel(Question::Log, &[Given::Int(log_rows)]).await,
        approvals: asking.panel(Question::Approvals, &short).await,
        resumes: asking
            .panel(Question::Requests, &[Given::int(MOST_DECISIONS)])
            .await,
        handed_over: asking.panel(Question::HandedOver, page).await,
        remarks: asking
            .bound
            .schema
            .mapping
            .guesses()
            .into_iter()
            .chain(asking.bound.version.mismatch())
            .chain(asking.bound.profile.replacement_warnings())
            .collect(),
        ..Snapshot::default()
    }
}
