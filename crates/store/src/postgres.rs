//! The PostgreSQL store: its connections and the state that they share.
//!
//! Polls, interactive reads and background work each have their own connection. A guarded call borrows that of the
//! interactive reads. None waits for another while the server has free connections.

mod scanning;

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

use crate::connect;
use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::lock_ignoring_poison;
use crate::monotonic_now;
use crate::options::{AccessCheck, StoreClientKind, StoreOptions};
use crate::poll;
use crate::poll::scan::scan_tables;
use crate::poll::{PollState, SharedPollingState};
use crate::rows::Field;
use crate::sql::reading::{
    GatheredRead, LONG_READ_TIMEOUT, PrefetchRequests, QueryPlanCaching, ReadOnlyConnection,
    SqlFitsCurrentTables, SqlParameter, StatementRequest, TransactionAfterPrefetch,
};
use guard::server::DatabaseServerInfo;
use mapping::named_query::NamedQuery;
use monitor::checking::FirstRead;
use monitor::snapshot::{OperatorAttentionLevel, Snapshot};
use monitor::store_error::StoreError;
use payments::ids::PlanHash;

/// The PostgreSQL store, through which all queries run. It connects on first use, and again after it loses the server.
pub struct PgStore {
    pub(super) options: StoreOptions,
    pub(super) shared_state: std::sync::Mutex<SharedPollingState>,
    pub(super) cut_off: std::sync::Mutex<VecDeque<InterruptedGuardedCall>>,
    pub(super) background_connection: Mutex<Option<ReadOnlyConnection>>,
    /// Signals each change or acknowledgement that was sent from here, and each change by others that was reported.
    pub(super) writes: watch::Sender<()>,
    pub(super) scan_results: watch::Sender<()>,
    pub(super) has_read_record: AtomicBool,
    /// The lock that is held while the database is inspected, so that tasks which need an inspection at the same time
    /// share one.
    inspecting: Mutex<()>,
    /// How the last poll ended.
    polls: watch::Sender<Option<Result<(), StoreError>>>,
    bound: std::sync::Mutex<Option<CachedInspection>>,
    polling: Mutex<Option<(ReadOnlyConnection, PollState)>>,
    interactive_connection: Mutex<Option<ReadOnlyConnection>>,
}

/// A guarded call that lost its connection. It is identified by its plan hash, because the response with the audit log
/// id of its intent may have been lost.
#[derive(Clone)]
pub(crate) struct InterruptedGuardedCall {
    pub plan: PlanHash,
    pub due: Instant,
}

#[derive(Clone, Copy)]
enum InspectionPurpose {
    Reading,
    Everything,
}

impl InspectionPurpose {
    fn is_served_by(self, bound: &DatabaseInspection, options: &StoreOptions) -> bool {
        match self {
            Self::Reading => bound.suffices_for_reading(options),
            Self::Everything => bound.is_complete(),
        }
    }
}

/// The cached result of the last inspection of the database's tables and privileges.
struct CachedInspection {
    looked: Instant,
    bound: Arc<DatabaseInspection>,
    /// Whether a poll has used this database inspection. If so, the database is inspected again after a lost
    /// connection.
    used: bool,
}

impl std::fmt::Debug for PgStore {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PgStore")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl PgStore {
    /// Creates a store without connecting to the database, so that the console can draw its screen before the
    /// connection is made.
    pub fn new(options: StoreOptions) -> Self {
        Self {
            options,
            shared_state: std::sync::Mutex::default(),
            cut_off: std::sync::Mutex::default(),
            background_connection: Mutex::default(),
            writes: watch::Sender::default(),
            scan_results: watch::Sender::default(),
            has_read_record: AtomicBool::default(),
            inspecting: Mutex::default(),
            polls: watch::Sender::default(),
            bound: std::sync::Mutex::default(),
            polling: Mutex::default(),
            interactive_connection: Mutex::default(),
        }
    }

    /// Connects, recognises the tables and prepares every query.
    ///
    /// # Errors
    /// The connection or the login fails, or the tables have no mapping.
    pub async fn connect(&self) -> Result<DatabaseServerInfo, StoreError> {
        Ok(Box::pin(self.inspect_database()).await?.info.clone())
    }

    /// Returns the server's version, role and environment from the last inspection, and inspects the database if there
    /// was none.
    pub async fn get_or_load_server_info(&self) -> Result<DatabaseServerInfo, StoreError> {
        Ok(self.complete_inspection().await?.info.clone())
    }

    /// Returns the server's version, role and environment from the last inspection, or `None` before the first one.
    pub fn cached_server_info(&self) -> Option<DatabaseServerInfo> {
        let (_, bound) = self.cached_database_inspection()?;
        bound.is_complete().then(|| bound.info.clone())
    }

    pub fn current_operator_attention(&self) -> OperatorAttentionLevel {
        lock_ignoring_poison(&self.shared_state).attention
    }

    pub async fn database_time(&self) -> Result<payments::time::Instant, StoreError> {
        let work = async |reading: &mut ReadOnlyConnection| Ok(reading.now);
        self.run_interactive_read(self.options.read_within, "reading the clock", work)
            .await
    }

    /// Sets how closely the user is watching this database, and returns the previous level.
    pub fn set_user_attention_level(
        &self,
        attention: OperatorAttentionLevel,
    ) -> OperatorAttentionLevel {
        std::mem::replace(
            &mut lock_ignoring_poison(&self.shared_state).attention,
            attention,
        )
    }

    /// Inspects the database again, and replaces the cached result on success.
    pub(super) async fn inspect_database(&self) -> Result<Arc<DatabaseInspection>, StoreError> {
        Box::pin(self.inspect_for(InspectionPurpose::Everything, None)).await
    }

    /// Inspects as much as `purpose` needs. It goes on from `quick`, if that inspection has been made already.
    async fn inspect_for(
        &self,
        purpose: InspectionPurpose,
        quick: Option<Arc<DatabaseInspection>>,
    ) -> Result<Arc<DatabaseInspection>, StoreError> {
        let (mut line, time) = (None, self.options.connect_within.saturating_mul(3));
        let mut ahead = connect::initial_inspection_queries(&self.options);
        if quick.is_some() {
            line = self.take_idle_interactive_connection().await;
            ahead = PrefetchRequests::default();
        }
        let look = async |reading: &mut ReadOnlyConnection| {
            let mut bound = match quick {
                Some(quick) => DatabaseInspection::clone(&quick),
                None => connect::inspect_database_quickly(&self.options, reading).await?,
            };
            if !purpose.is_served_by(&bound, &self.options) {
                bound = connect::complete_inspection(bound, &self.options, reading).await?;
            }
            Ok(bound)
        };
        let look = async |reading: &mut ReadOnlyConnection| {
            let bound = look(reading).await;
            // This inspection itself reports any statement that does not match the tables.
            reading.fit = SqlFitsCurrentTables::Fine;
            bound
        };
        let bound = self
            .run_read_transaction(
                &mut line,
                QueryPlanCaching::AsNeeded,
                time,
                "inspecting the database",
                ahead,
                look,
            )
            .await;
        match line {
            // A command goes on to read at once, so it keeps the connection.
            Some(line) if self.options.lifetime == StoreClientKind::Command => {
                self.give_back(line).await;
            }
            Some(line) => line.close().await,
            None => {}
        }
        Ok(self.cache_database_inspection(bound?))
    }

    fn cache_database_inspection(&self, bound: DatabaseInspection) -> Arc<DatabaseInspection> {
        let bound = Arc::new(bound);
        *lock_ignoring_poison(&self.bound) = Some(CachedInspection {
            looked: monotonic_now(),
            bound: Arc::clone(&bound),
            used: false,
        });
        bound
    }

    /// Returns the cached inspection of the database, and the time at which it was made.
    pub(super) fn cached_database_inspection(&self) -> Option<(Instant, Arc<DatabaseInspection>)> {
        lock_ignoring_poison(&self.bound)
            .as_ref()
            .map(|known| (known.looked, Arc::clone(&known.bound)))
    }

    /// Returns the inspection with which payments are read. With [`AccessCheck::OnUse`] it may be a quick one, which
    /// refuses every change and knows neither the environment nor the login's privileges.
    pub(super) async fn get_or_inspect_database(
        &self,
    ) -> Result<Arc<DatabaseInspection>, StoreError> {
        self.inspection_for(InspectionPurpose::Reading).await
    }

    /// Returns the inspection that writes and statements about this login need.
    pub(super) async fn complete_inspection(&self) -> Result<Arc<DatabaseInspection>, StoreError> {
        self.inspection_for(InspectionPurpose::Everything).await
    }

    /// Returns the cached inspection, or inspects the database if that does not serve `purpose`.
    async fn inspection_for(
        &self,
        purpose: InspectionPurpose,
    ) -> Result<Arc<DatabaseInspection>, StoreError> {
        let cached = || self.cached_database_inspection().map(|(_, bound)| bound);
        if let Some(bound) = cached()
            && purpose.is_served_by(&bound, &self.options)
        {
            return Ok(bound);
        }
        let _inspecting = self.inspecting.lock().await;
        let quick = match cached() {
            Some(bound) if purpose.is_served_by(&bound, &self.options) => return Ok(bound),
            Some(bound) if self.options.access_check == AccessCheck::OnUse => Some(bound),
            Some(_) | None => None,
        };
        Box::pin(self.inspect_for(purpose, quick)).await
    }

    /// Makes a connection that of the interactive reads, unless they have one. One that is lost is only dropped.
    pub(crate) async fn give_back(&self, line: ReadOnlyConnection) {
        if line.ensure_not_lost().is_err() {
            return;
        }
        match self.interactive_connection.try_lock() {
            Ok(mut kept) if kept.is_none() => *kept = Some(line),
            Ok(_) | Err(_) => line.close().await,
        }
    }

    pub(crate) async fn take_idle_interactive_connection(&self) -> Option<ReadOnlyConnection> {
        let mut line = self.interactive_connection.try_lock().ok()?.take()?;
        line.is_alive().await.then_some(line)
    }

    /// Returns what is known about the database's tables and privileges, for a new polling connection. These, and even
    /// the server, may have changed after a lost connection, so a cached inspection is reused only if no poll has used
    /// it.
    async fn inspection_for_new_connection(
        &self,
        line: &mut ReadOnlyConnection,
    ) -> Result<Arc<DatabaseInspection>, StoreError> {
        if let Some(known) = lock_ignoring_poison(&self.bound)
            .as_ref()
            .filter(|known| !known.used)
        {
            return Ok(Arc::clone(&known.bound));
        }
        let look = async |reading: &mut ReadOnlyConnection| {
            connect::inspect_database_quickly(&self.options, reading).await
        };
        Ok(self.cache_database_inspection(
            line.run_in_transaction(
                &self.options,
                self.options.connect_within,
                "inspecting the database",
                connect::initial_inspection_queries(&self.options),
                look,
            )
            .await?,
        ))
    }

    /// Returns the connection if it can be reused. If a statement no longer matches the tables, the connection is
    /// dropped so that the next query inspects the database again and reports what is wrong. That inspection is
    /// repeated at most every few seconds.
    fn keep_connection_if_usable(&self, line: ReadOnlyConnection) -> Option<ReadOnlyConnection> {
        let mut known = lock_ignoring_poison(&self.bound);
        let is_old = |known: &CachedInspection| {
            monotonic_now().duration_since(known.looked) >= self.options.look_again
        };
        if line.fit == SqlFitsCurrentTables::InDoubt && known.as_ref().is_none_or(is_old) {
            *known = None;
            return None;
        }
        line.ensure_not_lost().is_ok().then_some(line)
    }

    /// Inspects the database for a command that reads before its first poll. A failure counts as one of that poll.
    pub async fn inspect_before_poll(&self) -> Result<(), StoreError> {
        let inspected = self.complete_inspection().await.map(drop);
        if inspected.is_err() {
            self.polls.send_replace(Some(inspected.clone()));
        }
        inspected
    }

    /// Polls the database once, in one read-only transaction. The snapshot's rules have no results yet.
    pub async fn poll(&self) -> Result<Snapshot, StoreError> {
        let polled = Box::pin(self.poll_on_dedicated_connection()).await;
        // Other work would compete with the first scan, and has no keys yet.
        if !matches!(&polled, Ok(snapshot) if snapshot.checking.contains(&FirstRead::Scan)) {
            self.polls
                .send_replace(Some(polled.as_ref().map(drop).map_err(Clone::clone)));
        }
        polled
    }

    /// Waits until the latest poll is a successful one.
    pub fn wait_for_successful_poll(&self) -> impl Future<Output = ()> {
        self.wait_for_poll_result(|last| last.as_ref().ok().copied())
    }

    /// Waits until the latest poll is a failed one, and returns its error. It serves work that must not wait for an
    /// unresponsive database.
    pub fn wait_for_failed_poll(&self) -> impl Future<Output = StoreError> {
        self.wait_for_poll_result(|last| last.clone().err())
    }

    async fn wait_for_poll_result<T>(&self, wanted: fn(&Result<(), StoreError>) -> Option<T>) -> T {
        let mut polls = self.polls.subscribe();
        loop {
            if let Some(found) = polls.borrow_and_update().as_ref().and_then(wanted) {
                return found;
            }
            // The sender lives as long as the store.
            let _ = polls.changed().await;
        }
    }

    async fn poll_on_dedicated_connection(&self) -> Result<Snapshot, StoreError> {
        let mut polling = self.polling.lock().await;
        let (mut line, mut state, bound) = if let Some(((line, state), (_, bound))) =
            polling.take().zip(self.cached_database_inspection())
        {
            (line, state, bound)
        } else {
            let mut line = ReadOnlyConnection::open(&self.options, QueryPlanCaching::Kept).await?;
            let bound = self.inspection_for_new_connection(&mut line).await?;
            lock_ignoring_poison(&self.shared_state).clear_server_specific_state();
            (line, PollState::default(), bound)
        };
        if let Some(known) = lock_ignoring_poison(&self.bound).as_mut() {
            known.used = true;
        }
        let mut timeout = self.options.poll_within;
        if self.options.lifetime != StoreClientKind::Console {
            timeout = self.read_timeout(timeout);
            let is_due = lock_ignoring_poison(&self.shared_state)
                .scans
                .is_due(&bound);
            if is_due {
                let work = async |reading: &mut ReadOnlyConnection| {
                    scan_tables(
                        &self.options,
                        &self.shared_state,
                        &mut QueryTransaction {
                            bound: &bound,
                            reading,
                        },
                    )
                    .await
                };
                let ahead = PrefetchRequests::default();
                let scanning = line.run_in_transaction(
                    &self.options,
                    LONG_READ_TIMEOUT,
                    "scanning the tables",
                    ahead,
                    work,
                );
                self.keep_scan(Box::pin(scanning)).await;
            }
        }
        let start = poll::PollInputs::new(&self.options, &self.shared_state, &bound);
        let ahead = start.initial_poll_queries(&bound);
        let work = async |reading: &mut ReadOnlyConnection| {
            Ok(Box::pin(poll::run_poll_queries(
                &self.options,
                &mut state,
                &self.shared_state,
                &mut QueryTransaction {
                    bound: &bound,
                    reading,
                },
                start,
            ))
            .await)
        };
        let polled = line
            .run_in_transaction(&self.options, timeout, "polling", ahead, work)
            .await;
        *polling = self
            .keep_connection_if_usable(line)
            .map(|line| (line, state));
        polled
    }

    /// Runs `work` in a read-only transaction on the connection in `kept`, or on a new connection if `kept` is empty.
    /// If the server has no free connection, the polling connection is borrowed.
    pub(super) async fn run_read_transaction<T>(
        &self,
        kept: &mut Option<ReadOnlyConnection>,
        plans: QueryPlanCaching,
        time: Duration,
        what: &str,
        ahead: PrefetchRequests,
        work: impl AsyncFnOnce(&mut ReadOnlyConnection) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let opened = if let Some(line) = kept.take() {
            Ok(line)
        } else {
            ReadOnlyConnection::open(&self.options, plans).await
        };
        match opened {
            Ok(mut line) => {
                let read = line
                    .run_in_transaction(&self.options, time, what, ahead, work)
                    .await;
                *kept = self.keep_connection_if_usable(line);
                read
            }
            Err(why @ StoreError::Unreachable { .. }) => self
                .read_on_polling_connection(time, what, ahead, work)
                .await
                .unwrap_or(Err(why)),
            Err(why) => Err(why),
        }
    }

    /// Runs a read on the polling connection. Returns `None` while there is no such connection.
    pub(super) async fn read_on_polling_connection<T>(
        &self,
        time: Duration,
        what: &str,
        ahead: PrefetchRequests,
        work: impl AsyncFnOnce(&mut ReadOnlyConnection) -> Result<T, StoreError>,
    ) -> Option<Result<T, StoreError>> {
        let mut polling = self.polling.lock().await;
        let (mut line, state) = polling.take()?;
        let read = line
            .run_in_transaction(&self.options, time, what, ahead, work)
            .await;
        *polling = self
            .keep_connection_if_usable(line)
            .map(|line| (line, state));
        Some(read)
    }

    /// Runs a read that the user requested.
    pub async fn run_interactive_read<T>(
        &self,
        time: Duration,
        what: &str,
        work: impl AsyncFnOnce(&mut ReadOnlyConnection) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.read_interactive_with_prefetch(time, what, PrefetchRequests::default(), work)
            .await
    }

    /// Runs a read that the user requested, and sends the queries in `ahead` in the same round trip as the start of the
    /// transaction. A connection that has died since its last use is replaced.
    pub(super) async fn read_interactive_with_prefetch<T>(
        &self,
        time: Duration,
        what: &str,
        ahead: PrefetchRequests,
        work: impl AsyncFnOnce(&mut ReadOnlyConnection) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let time = self.read_timeout(time);
        let gathered = GatheredRead::wait_for_others(&self.options, time, &ahead).await;
        let mut interactive_connection = self.interactive_connection.lock().await;
        if let Some(mut line) = interactive_connection.take()
            && line.is_alive().await
        {
            let options = &self.options;
            let begun = match &gathered {
                Some(read) => Box::pin(line.begin_gathered(options, what, read)).await,
                None => line.begin_with_deadline(options, time, what, &ahead).await,
            };
            match begun {
                Ok(()) => {
                    let read = line.run_and_commit(&self.options, what, work).await;
                    *interactive_connection = self.keep_connection_if_usable(line);
                    return read;
                }
                Err(StoreError::Unreachable { .. }) => {}
                Err(why) => return Err(why),
            }
        }
        Box::pin(self.run_read_transaction(
            &mut interactive_connection,
            QueryPlanCaching::AsNeeded,
            time,
            what,
            ahead,
            work,
        ))
        .await
    }

    /// Runs one interactive query. Returns its rows and the database's time.
    pub(super) async fn run_interactive_query<T: Field>(
        &self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Result<RowsWithDatabaseTime<T>, StoreError> {
        let time = if query.needs_long_timeout() {
            self.options.audit_within
        } else {
            self.options.read_within
        };
        self.run_query_within(time, query, given).await
    }

    pub(super) async fn run_query_within<T: Field>(
        &self,
        time: Duration,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Result<RowsWithDatabaseTime<T>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let checked = bound.profile.query_statement(query)?;
        let request = StatementRequest::fetch_rows(checked, given);
        self.fetch_alone(time, query.as_str(), request).await
    }

    /// Runs one statement in a transaction of its own, which takes a single round trip.
    pub(super) async fn fetch_alone<T: Field>(
        &self,
        time: Duration,
        what: &str,
        request: StatementRequest,
    ) -> Result<RowsWithDatabaseTime<T>, StoreError> {
        let ahead = PrefetchRequests::new([request.clone()], TransactionAfterPrefetch::Commit)
            .by_key(self.working_set());
        let ask = async |reading: &mut ReadOnlyConnection| {
            Ok((reading.fetch(&request).await?, reading.now))
        };
        self.read_interactive_with_prefetch(time, what, ahead, ask)
            .await
    }

    /// Returns a receiver that is notified whenever a change or an acknowledgement is sent through this store, and
    /// whenever [`Self::report_write_by_others`] is called.
    pub fn subscribe_to_write_notifications(&self) -> watch::Receiver<()> {
        self.writes.subscribe()
    }

    /// Tells the receivers of [`Self::subscribe_to_write_notifications`] that another console or the service has changed a payment.
    pub fn report_write_by_others(&self) {
        self.writes.send_replace(());
    }
}

pub(super) type RowsWithDatabaseTime<T> = (Vec<T>, payments::time::Instant);
