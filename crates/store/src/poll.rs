//! One poll: runs the queries of the main screens and returns a snapshot.
//!
//! A failed query makes only its own panel NOT KNOWN. Signal counts and lists are read every time,
//! and the rest every few seconds. A poll runs no rule, and never waits for the hour of requests
//! before startup, which `background` reads.

mod counts;
pub(crate) mod data_warning;
mod lists;
mod locks;
mod open_rows;
pub(crate) mod rates;
pub(crate) mod rules;
pub(crate) mod scan;
mod settlement;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::lock_ignoring_poison;
use crate::monotonic_now;
use crate::options::{StoreClientKind, StoreOptions};
use crate::rows;
use crate::sql::reading::{
    PrefetchRequests, SqlParameter, StatementRequest, TransactionAfterPrefetch, expect_single_row,
};
use guard::approval::MAX_DECISIONS_PER_POLL;
use mapping::named_query::NamedQuery;
use monitor::snapshot::{
    OperatorAttentionLevel, PROVIDER_STATS_WINDOW, PollCost, REJECTED_CLIENTS_WINDOW, Snapshot,
};
use rules::unchecked_reports;
use scan::{Scan, Scans};

use counts::{CachedHealthSignalCounts, HealthSignalCountQuery};
use lists::{CachedRecordLists, RecordListQuery};
use monitor::checking::FirstRead;
use monitor::remark::Remark;
use payments::ids::ProviderName;
use payments::time::Seconds;
use rates::RequestRateCache;
use reconcile::HarmlessOpenPaymentCriteria;

pub use data_warning::MAX_REPLICA_LAG;
pub(crate) use open_rows::OpenRows;

/// The interval between reads of the less frequently updated panels.
const SLOW_PANEL_INTERVAL: Duration = Duration::from_secs(5);

/// The extra delay before the record lists and the slow panels are refreshed while the operator is idle. A database
/// that is not on the screen uses a separate delay.
const IDLE_REFRESH_DELAY: Duration = Duration::from_secs(5);
const OFF_SCREEN_REFRESH_DELAY: Duration = Duration::from_secs(50);
/// The extra delay of the slow panels while the operator is idle and the checksum stays the same. The checksum covers the
/// audit log, so no request for approval waits for this.
const UNCHANGED_REFRESH_DELAY: Duration = Duration::from_secs(25);

/// How far back the service's changes are read.
const SERVICE_CHANGES_WINDOW: Seconds = Seconds(7_200);

/// The row limit of the short panel lists, such as provider statistics and service changes.
const SHORT_PANEL_ROW_LIMIT: i64 = 50;

/// The cached results that one connection keeps from one poll to the next.
#[derive(Default)]
pub(crate) struct PollState {
    /// The data of the console panels that are updated less often, and the time at which it is next due.
    slow: Option<(Instant, Snapshot)>,
    /// The checksum of the counted rows when the slow panels were read.
    slow_checksum: Option<String>,
    counts: Option<CachedHealthSignalCounts>,
    lists: Option<CachedRecordLists>,
    breaks: Option<settlement::CachedSettlementBreaks>,
}

impl PollState {
    fn expire_caches(&mut self) {
        self.slow = None;
        self.counts = None;
        self.breaks = None;
        if let Some(lists) = &mut self.lists {
            lists.force_reload_on_next_poll();
        }
    }

    /// Takes the slow panels out of the cache, and returns them unless they have to be read again.
    fn take_slow_panels(
        &mut self,
        checksum: Option<&str>,
        delay: Duration,
    ) -> Option<(Instant, Snapshot)> {
        let is_unchanged = checksum.is_some() && checksum == self.slow_checksum.as_deref();
        let delay = if is_unchanged {
            UNCHANGED_REFRESH_DELAY
        } else {
            delay
        };
        let (due_at, panels) = self.slow.take()?;
        (monotonic_now() < due_at + delay).then_some((due_at, panels))
    }
}

/// The state that polls and background work share.
#[derive(Default)]
pub(crate) struct SharedPollingState {
    pub(crate) rates: RequestRateCache,
    pub(crate) scans: Scans,
    pub(crate) attention: OperatorAttentionLevel,
    /// The criteria by which open payments put no money at risk, as each provider's live reconciliation has determined
    /// them.
    pub(crate) compared: BTreeMap<ProviderName, HarmlessOpenPaymentCriteria>,
    /// Whether this console has sent a change to the database since the last poll. If so, the next poll reads
    /// everything again.
    pub(crate) has_written: bool,
    server: data_warning::ServerReplicationAndClockState,
}

impl SharedPollingState {
    pub(crate) fn no_risk_payment_criteria(&self) -> Option<HarmlessOpenPaymentCriteria> {
        self.compared.values().cloned().reduce(|mut all, one| {
            all.merge(one);
            all
        })
    }

    /// Clears the state that is specific to one server: watermarks and cached results.
    pub(crate) fn clear_server_specific_state(&mut self) {
        self.rates = RequestRateCache::default();
        self.scans = Scans::default();
        self.server.clocks = None;
    }
}

/// The inputs of a poll that are known before its transaction starts.
pub(crate) struct PollInputs {
    criteria: Option<HarmlessOpenPaymentCriteria>,
    counting: HealthSignalCountQuery,
    scan: Option<Arc<Scan>>,
    awaits_scan: bool,
    /// The counts and lists, if this poll does not read them itself.
    open_rows: Option<OpenRows>,
}

impl PollInputs {
    pub(crate) fn new(
        options: &StoreOptions,
        shared_state: &Mutex<SharedPollingState>,
        bound: &DatabaseInspection,
    ) -> Self {
        let mut shared_state = lock_ignoring_poison(shared_state);
        let mut criteria = shared_state.no_risk_payment_criteria();
        let scan = shared_state.scans.current();
        let open_rows = match &scan {
            _ if !bound.finds_open_rows_by_scan() => None,
            Ok(scan) => scan.open_rows.clone(),
            Err(why) => Some(OpenRows::not_known(bound, why)),
        };
        if let (Ok(_), Some(scanned)) = (&scan, &open_rows) {
            if shared_state.has_written || scanned.harmless.is_some() != criteria.is_some() {
                shared_state.scans.request();
            }
            // The poll shows the scan's counts and lists, so it takes the criteria by which those were read.
            criteria.clone_from(&scanned.harmless);
        }
        let counting =
            HealthSignalCountQuery::new(options, shared_state.attention, criteria.as_ref());
        Self {
            criteria,
            counting,
            scan: if bound.is_scanned() { scan.ok() } else { None },
            awaits_scan: shared_state.scans.awaits_first(bound),
            open_rows,
        }
    }

    /// Returns the queries that every poll sends first.
    pub(crate) fn initial_poll_queries(&self, bound: &DatabaseInspection) -> PrefetchRequests {
        let mut requests = vec![data_warning::server_status_statement(bound)];
        if self.open_rows.is_none() {
            requests.extend(self.counting.first_request_of_poll(bound));
        }
        let working_set = self.scan.as_ref().map(|scan| Arc::clone(&scan.keys));
        PrefetchRequests::new(requests, TransactionAfterPrefetch::Continue).by_key(working_set)
    }
}

/// Runs every query that is due, in the current transaction.
pub(crate) async fn run_poll_queries(
    options: &StoreOptions,
    state: &mut PollState,
    shared_state: &Mutex<SharedPollingState>,
    asking: &mut QueryTransaction<'_>,
    start: PollInputs,
) -> Snapshot {
    let PollInputs {
        criteria,
        counting,
        scan,
        awaits_scan,
        open_rows,
    } = start;
    if std::mem::take(&mut lock_ignoring_poison(shared_state).has_written) {
        state.expire_caches();
    }
    let spent_before = asking.reading.spent;
    let db_now = asking.reading.now;
    let profile = &asking.bound.profile;
    let data_warning::DataWarnings {
        behind,
        mut warnings,
    } = data_warning::read_data_warnings(shared_state, asking).await;
    warnings.extend(asking.bound.schema.mapping().unmapped_status_warnings());
    warnings.extend(asking.bound.schema.mapping().undecided_table_warnings());

    // The counts come first, because they decide whether the cached lists and slow panels still hold.
    let last_counts = state.counts.take();
    let lines = if let Some(scanned) = &open_rows {
        scanned.counts.clone()
    } else {
        let counts = counting.read_or_reuse_counts(asking, last_counts).await;
        state.counts = counts.as_ref().ok().cloned();
        asking.query_result_to_panel_value(counts.map(|counts| counts.lines))
    };
    let compared = criteria.as_ref().and(lines.value());
    let set_aside = compared.map(|lines| rows::count_payments_not_at_risk(lines));
    let totals = lines.map(|lines| rows::aggregate_health_signal_counts(&lines));
    let at_risk = totals.value().and_then(|(_, at_risk)| at_risk.clone());
    let signals = totals.map(|(signals, _)| signals);

    let attention = lock_ignoring_poison(shared_state).attention;
    let (delay, pages) = match attention {
        OperatorAttentionLevel::Close => (Duration::ZERO, options.page..=options.longest_page),
        OperatorAttentionLevel::Unattended => {
            (IDLE_REFRESH_DELAY, options.page..=options.longest_page)
        }
        OperatorAttentionLevel::Distant => (
            OFF_SCREEN_REFRESH_DELAY,
            SHORT_PANEL_ROW_LIMIT..=SHORT_PANEL_ROW_LIMIT,
        ),
    };
    let checksum = state
        .counts
        .as_ref()
        .and_then(|counts| counts.checksum.clone());
    let list_query = RecordListQuery::new(
        options,
        pages,
        state.lists.as_ref(),
        signals.value().map_or(&[], Vec::as_slice),
        checksum.clone(),
        criteria.as_ref(),
    );
    let kept_lists = match open_rows {
        Some(scanned) => Some(scanned.lists),
        None => state
            .lists
            .take()
            .filter(|last| last.is_reusable_for(&list_query, delay)),
    };
    let kept_slow = state.take_slow_panels(checksum.as_deref(), delay);

    // Whatever was not kept is prefetched in one round trip, and the reads below take the results.
    let slow_queries = SlowPanelQueries::new(options, db_now);
    let mut requests = Vec::new();
    if kept_lists.is_none() {
        requests.extend(list_query.statement_requests(asking.bound));
    }
    requests.extend(rates::next_request_rate_query(
        asking.bound,
        shared_state,
        options.rates_back,
    ));
    if kept_slow.is_none() {
        state.slow_checksum = checksum;
        requests.extend(slow_queries.statement_requests(asking.bound));
    }
    asking
        .prefetch(requests, TransactionAfterPrefetch::Continue)
        .await;

    let lists = match kept_lists {
        Some(lists) => lists,
        None => list_query.read_stuck_and_unknown(asking).await,
    };
    state.lists = Some(lists.clone());
    let late = options.policy.stuck_after.before(db_now);
    let unresolved = lists.oldest_unresolved(late, locks::MAX_RECORDS);
    let mut rates =
        rates::read_newest_request_counts(asking, shared_state, options.rates_back).await;
    let is_slow_due = kept_slow.is_none();
    let (slow_due_at, mut slow) = match kept_slow {
        Some(kept) => kept,
        None => (
            monotonic_now() + SLOW_PANEL_INTERVAL,
            slow_queries
                .query_panels_into_snapshot(asking, options, state)
                .await,
        ),
    };
    if is_slow_due {
        if !unresolved.is_empty() {
            slow.locks = Box::pin(locks::read_locks(asking, &unresolved)).await;
        }
        // A command has no background work, but a cause and the rates of a quiet service need the whole hour.
        if options.lifetime == StoreClientKind::Command
            && let Ok(request_counts) = &mut rates
            && (!unresolved.is_empty() || rates::is_too_short_to_judge(request_counts, db_now))
        {
            *request_counts = Box::pin(rates::back_fill_at_once(asking, shared_state)).await;
        }
    }
    let rates = asking.query_result_to_panel_value(rates);
    state.slow = Some((slow_due_at, slow.clone()));

    let shared = lock_ignoring_poison(shared_state);
    let mut checking = BTreeSet::new();
    if awaits_scan {
        checking.insert(FirstRead::Scan);
    }
    if rates.value().is_some() && rates::is_still_reading(&shared, db_now) {
        checking.insert(FirstRead::Responses);
    }
    let rules = unchecked_reports(profile, &options.policy.rules);
    let spent = asking.reading.spent.saturating_sub(spent_before);
    let millis = u64::try_from(spent.as_millis()).unwrap_or(u64::MAX);
    let cost = PollCost {
        queries: asking.reading.asked,
        millis,
    };
    Snapshot {
        db_now,
        behind,
        warnings,
        signals,
        signals_off: profile.signals_off.clone(),
        order_model: profile.terms.orders,
        stuck_after: options.policy.stuck_after,
        at_risk,
        set_aside,
        checking,
        scanned_at: scan.map(|scan| scan.at),
        stuck: lists.stuck,
        unknown: lists.unknown,
        rates,
        rules,
        cost,
        ..slow
    }
}

/// The SQL parameters of the queries for the screen panels that are not refreshed on every poll.
struct SlowPanelQueries {
    page: [SqlParameter; 1],
    providers: [SqlParameter; 2],
    offenders: [SqlParameter; 2],
    changes: [SqlParameter; 2],
    log: [SqlParameter; 1],
    approvals: [SqlParameter; 5],
    decisions: [SqlParameter; 1],
}

impl SlowPanelQueries {
    fn new(options: &StoreOptions, now: payments::time::Instant) -> Self {
        let back = |length: Seconds| {
            [
                SqlParameter::At(length.before(now)),
                SqlParameter::Int(SHORT_PANEL_ROW_LIMIT),
            ]
        };
        Self {
            page: [SqlParameter::Int(options.page)],
            providers: back(PROVIDER_STATS_WINDOW),
            offenders: back(REJECTED_CLIENTS_WINDOW),
            changes: back(SERVICE_CHANGES_WINDOW),
            log: [SqlParameter::Int(SHORT_PANEL_ROW_LIMIT)],
            approvals: [
                SqlParameter::Int(SHORT_PANEL_ROW_LIMIT),
                SqlParameter::Null,
                SqlParameter::Null,
                SqlParameter::Null,
                SqlParameter::Text("one for each plan".to_owned()),
            ],
            decisions: [SqlParameter::int(MAX_DECISIONS_PER_POLL)],
        }
    }

    fn statement_requests(&self, bound: &DatabaseInspection) -> Vec<StatementRequest> {
        let queries: [(NamedQuery, &[SqlParameter]); 9] = [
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
            .filter_map(|(query, given)| bound.named_query_request(query, given))
            .collect()
    }

    async fn query_panels_into_snapshot(
        &self,
        asking: &mut QueryTransaction<'_>,
        options: &StoreOptions,
        state: &mut PollState,
    ) -> Snapshot {
        let recoverer = asking
            .run_query(NamedQuery::Recoverer, &[])
            .await
            .and_then(expect_single_row);
        let reconciliation =
            settlement::read_settlement_reconciliation(asking, options, &mut state.breaks).await;
        let guesses = asking.bound.schema.mapping().unconfirmed_settings_warning();
        let mismatch = asking.bound.version.version_mismatch_message();
        Snapshot {
            recoverer: asking.query_result_to_panel_value(recoverer),
            reconciliation: asking.query_result_to_panel_value(reconciliation),
            providers: asking
                .run_panel_query(NamedQuery::Providers, &self.providers)
                .await,
            offenders: asking
                .run_panel_query(NamedQuery::Offenders, &self.offenders)
                .await,
            changes: asking
                .run_panel_query(NamedQuery::Changes, &self.changes)
                .await,
            log: asking.run_panel_query(NamedQuery::Log, &self.log).await,
            approvals: asking
                .run_panel_query(NamedQuery::Approvals, &self.approvals)
                .await,
            resumes: asking
                .run_panel_query(NamedQuery::Requests, &self.decisions)
                .await,
            escalated: asking
                .run_panel_query(NamedQuery::HandedOver, &self.page)
                .await,
            comparison_gaps: asking.bound.schema.comparison_gaps(),
            is_mapping_undecided: asking.bound.schema.mapping().is_undecided_as_whole(),
            remarks: guesses
                .map(Remark::GuessedMapping)
                .into_iter()
                .chain(mismatch.map(Remark::SchemaVersion))
                .collect(),
            ..Snapshot::default()
        }
    }
}
