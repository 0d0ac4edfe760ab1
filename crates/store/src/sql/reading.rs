//! A read-only transaction with one deadline. All reads go through it.
//!
//! `BEGIN … READ ONLY` is sent as a statement, not as a startup option, so that it also works
//! behind a pooler. Our own statement runs first, after which the transaction can no longer be made
//! writable. A failed query ends the transaction, and the next query starts a new one, so only the
//! failed result is NOT KNOWN.

mod gathering;
mod prefetch;
mod request;
mod script;
mod server_warnings;
mod together;
mod yielding;

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use chrono::DateTime;
use sqlx::postgres::PgRow;
use sqlx::{Column as _, Connection as _, Executor as _, Row as _, Statement as _, TypeInfo as _};
use tokio::time::Instant;

use super::batch::{StatementBatch, StatementBatchResponse};
use super::error::{
    add_grant_advice, convert_sqlx_error, is_connection_lost, is_schema_mismatch,
    is_shard_connection_error, sqlstate,
};
use super::working_set::WorkingSet;
use crate::monotonic_now;
use crate::options::{CONSOLE_APPLICATION_NAME, StoreOptions};
use crate::rows::{Field, ResultRowReader};
use crate::sql::operator_role;
use crate::trusted_statement_sql;
use failpoint::step;
pub(crate) use gathering::GatheredRead;
pub use gathering::in_one_message;
use mapping::database::ResultColumnTypes;
use mapping::statement::Checked;
use mapping::{PlanCacheMode, built_in};
use monitor::locks::TableLock;
use monitor::store_error::StoreError;
use pgconnect::{ConnectionPoolingMode, DatabaseSession};
use prefetch::PrefetchedResult;
pub use request::SqlParameter;
use request::StatementExecutionMode;
pub(crate) use request::{PrefetchRequests, StatementRequest, TransactionAfterPrefetch};
use script::PreparedStatements;
use server_warnings::ServerWarnings;
pub(crate) use together::RequestGroup;
use yielding::LockWatch;

const BEGIN_READ_ONLY_SQL: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";

/// The first statement of every read transaction, whose settings last until the transaction ends. It makes a server
/// that supports this (PostgreSQL 14 on Linux) stop a statement whose console has disconnected. It configures text
/// output as `unstuck.service_version` does, because a record's version is a hash of its row as text. It also has
/// settings for Citus, which cannot plan a query over several shards without parameter values, and it keeps the data
/// that Citus copies from the shards to one server small.
const TRANSACTION_SETTINGS_SQL: &str = "SELECT pg_catalog.pg_backend_pid() AS pid, pg_catalog.now() AS now, \
    pg_catalog.set_config('statement_timeout', $1, true), \
    pg_catalog.set_config('idle_in_transaction_session_timeout', '10s', true), \
    pg_catalog.set_config('lock_timeout', '100ms', true), \
    pg_catalog.set_config('timezone', 'UTC', true), pg_catalog.set_config('datestyle', 'ISO, MDY', true), \
    pg_catalog.set_config('intervalstyle', 'postgres', true), pg_catalog.set_config('extra_float_digits', '1', true), \
    pg_catalog.set_config('bytea_output', 'hex', true), pg_catalog.set_config('client_min_messages', 'warning', true), \
    pg_catalog.set_config('jit', 'off', true), pg_catalog.set_config('max_parallel_workers_per_gather', '0', true), \
    pg_catalog.set_config('random_page_cost', '1.1', true), \
    CASE WHEN pg_catalog.current_setting('citus.version', true) IS NULL THEN pg_catalog.set_config('plan_cache_mode', $2, true) \
        ELSE pg_catalog.set_config('plan_cache_mode', 'force_custom_plan', true) \
            || pg_catalog.set_config('citus.max_intermediate_result_size', '16MB', true) END, \
    CASE WHEN pg_catalog.version() LIKE '%linux%' AND pg_catalog.current_setting('client_connection_check_interval', true) IS NOT NULL \
        THEN pg_catalog.set_config('client_connection_check_interval', '200ms', true) END";

const SET_STATEMENT_TIMEOUT_SQL: &str =
    "SELECT pg_catalog.set_config('statement_timeout', $1, true)";

pub(crate) const BLOCKING_SESSIONS_SQL: &str = include_str!("locker.sql");

const CANCEL_BACKEND_SQL: &str = "SELECT pg_catalog.pg_cancel_backend($1)";

/// Whether the SQL statements still match the database's tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SqlFitsCurrentTables {
    Fine,
    /// The server rejected a statement because of a table, column or other object that the statement names.
    InDoubt,
}

/// Whether the server keeps a statement's query plan, or plans it as needed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum QueryPlanCaching {
    /// The server plans each statement once and reuses the query plan, because planning the queries of polls and rules
    /// again costs as much as running them.
    Kept,
    AsNeeded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ReadTransactionState {
    None,
    Open,
}

/// Opens a connection of the console.
async fn open_console_session(options: &StoreOptions) -> Result<DatabaseSession, StoreError> {
    let mut session = step(
        "connect",
        "",
        options.open_session(CONSOLE_APPLICATION_NAME),
    )
    .await?;
    if options.pooling == ConnectionPoolingMode::Transaction {
        session.pooling = ConnectionPoolingMode::Transaction;
    }
    Ok(session)
}

/// The time after the deadline at which we stop waiting. The server's own timeout comes first, so
/// ours is for a server that does not answer at all.
const DEADLINE_GRACE_PERIOD: Duration = Duration::from_millis(500);

/// The time for a transaction that may have to scan large tables, of which one statement gets a minute. It gives way to
/// a session that waits for its locks.
pub(crate) const LONG_READ_TIMEOUT: Duration = Duration::from_secs(90);

/// How far the statement timeout may exceed the remaining time before it is set again.
const STATEMENT_TIMEOUT_SLACK: Duration = Duration::from_millis(300);

/// The time after its last use for which a connection is assumed to be alive.
const MAX_IDLE_BEFORE_LIVENESS_CHECK: Duration = Duration::from_secs(2);

/// A connection whose own transactions only read. Between them it can carry guarded calls.
pub struct ReadOnlyConnection {
    session: DatabaseSession,
    watch: Arc<LockWatch>,
    warnings: ServerWarnings,
    deadline: Instant,
    /// The server-side timeout for one statement.
    limit: Duration,
    /// The database's clock when the transaction began.
    pub now: payments::time::Instant,
    /// The number of statements that were sent in this transaction.
    pub(crate) asked: u32,
    pub(crate) fit: SqlFitsCurrentTables,
    /// The total time of the queries whose results have been returned so far. Where the server measured it, it excludes
    /// the network.
    pub(crate) spent: Duration,
    usual_plans: QueryPlanCaching,
    /// The setting of the running transaction.
    plans: QueryPlanCaching,
    lost: Option<StoreError>,
    transaction: ReadTransactionState,
    prepared: PreparedStatements,
    /// The prefetched query results that have not been used yet.
    fetched: VecDeque<PrefetchedResult>,
    /// A request that goes with the next message, whatever that is for.
    deferred: Option<StatementRequest>,
    /// The time at which the last transaction ended.
    used_at: Instant,
    pub(crate) working_set: Option<Arc<WorkingSet>>,
    /// The time that the transaction may take.
    allowed: Duration,
}

impl ReadOnlyConnection {
    pub(crate) async fn open(
        options: &StoreOptions,
        plans: QueryPlanCaching,
    ) -> Result<Self, StoreError> {
        let mapping = options
            .mapping
            .as_deref()
            .unwrap_or_else(|| built_in::reference_mapping());
        let plans = match mapping.plans {
            PlanCacheMode::Kept => plans,
            PlanCacheMode::AsNeeded => QueryPlanCaching::AsNeeded,
        };
        let (session, limit, now) = (
            open_console_session(options).await?,
            Duration::ZERO,
            DateTime::UNIX_EPOCH,
        );
        Ok(Self {
            prepared: PreparedStatements::new(session.pooling),
            session,
            watch: Arc::default(),
            warnings: ServerWarnings::new(),
            deadline: monotonic_now(),
            limit,
            now,
            asked: 0,
            fit: SqlFitsCurrentTables::Fine,
            spent: Duration::ZERO,
            usual_plans: plans,
            plans,
            lost: None,
            transaction: ReadTransactionState::None,
            fetched: VecDeque::new(),
            deferred: None,
            used_at: monotonic_now(),
            working_set: None,
            allowed: Duration::ZERO,
        })
    }

    /// Whether the server still answers. A connection that was used a moment ago is not tested.
    pub(crate) async fn is_alive(&mut self) -> bool {
        if monotonic_now().duration_since(self.used_at) < MAX_IDLE_BEFORE_LIVENESS_CHECK {
            return true;
        }
        let asking = self.session.connection.execute("SELECT 1");
        matches!(
            step(
                "alive",
                "",
                tokio::time::timeout(Duration::from_secs(1), asking)
            )
            .await,
            Ok(Ok(_))
        )
    }

    pub(crate) async fn close(self) {
        self.session.close().await;
    }

    /// Sends guarded calls between two reads. The connection counts as lost until the server has answered.
    pub(crate) async fn send_calls(
        &mut self,
        batch: &StatementBatch,
        about: &str,
    ) -> StatementBatchResponse {
        self.lost = Some(StoreError::TimedOut {
            what: about.to_owned(),
        });
        let connection = &mut self.session.connection;
        let response = batch.send(connection, "call", about).await;
        let is_usable = match &response.error {
            Some(error) if is_connection_lost(error) => false,
            Some(_) => (step("end", about, connection.execute("ROLLBACK")).await).is_ok(),
            None => true,
        };
        if is_usable {
            self.lost = None;
            self.session.connection.shrink_buffers();
            self.used_at = monotonic_now();
        }
        response
    }

    /// Runs `work` in one read-only transaction within `time`. The requests in `ahead` are sent with
    /// the start of the transaction.
    pub(crate) async fn run_in_transaction<T>(
        &mut self,
        options: &StoreOptions,
        time: Duration,
        what: &str,
        ahead: PrefetchRequests,
        work: impl AsyncFnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.begin_with_deadline(options, time, what, &ahead)
            .await?;
        self.run_and_commit(options, what, work).await
    }

    /// Starts a transaction that has to end within `time`.
    pub(crate) async fn begin_with_deadline(
        &mut self,
        options: &StoreOptions,
        time: Duration,
        what: &str,
        ahead: &PrefetchRequests,
    ) -> Result<(), StoreError> {
        self.reset_for(time, ahead);
        let patience = self.deadline + DEADLINE_GRACE_PERIOD;
        let ahead = PrefetchRequests::new(ahead.requests.iter().cloned(), ahead.then);
        let watch = Arc::clone(&self.watch);
        let starting = async {
            self.prefetch(ahead).await;
            if self.fetched.is_empty() {
                self.ensure_transaction_open().await?;
            }
            self.ensure_not_lost()
        };
        let starting = Box::pin(tokio::time::timeout_at(patience, starting));
        match watch.during(options, time, starting).await {
            Ok(started) => started,
            Err(_) => Err(self.cancel_and_mark_lost(options, what).await),
        }
    }

    fn reset_for(&mut self, time: Duration, ahead: &PrefetchRequests) {
        self.deadline = monotonic_now() + time;
        self.allowed = time;
        self.working_set.clone_from(&ahead.working_set);
        self.plans = ahead.plans.unwrap_or(self.usual_plans);
        self.watch.take_yield();
        self.asked = 0;
        self.fit = SqlFitsCurrentTables::Fine;
        self.watch
            .set_pid(self.keeps_prepared_statements().then_some(self.session.pid));
    }

    /// Runs `work` in the read-only transaction that is already open, and commits it.
    pub(crate) async fn run_and_commit<T>(
        &mut self,
        options: &StoreOptions,
        what: &str,
        work: impl AsyncFnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let patience = self.deadline + DEADLINE_GRACE_PERIOD;
        let watch = Arc::clone(&self.watch);
        let time = self.allowed;
        let working = async {
            let result = work(self).await;
            self.fetched.clear();
            self.deferred = None;
            self.working_set = None;
            self.ensure_not_lost()?;
            if self.transaction == ReadTransactionState::Open {
                self.note_end_of_transaction();
                let ended = step("end", "reading", self.session.connection.execute("COMMIT")).await;
                ended.map_err(|error| self.mark_connection_lost(&error, what))?;
            }
            self.session.connection.shrink_buffers();
            self.used_at = monotonic_now();
            result
        };
        let working = Box::pin(tokio::time::timeout_at(patience, working));
        match watch.during(options, time, working).await {
            Ok(result) => result,
            Err(_) => Err(self.cancel_and_mark_lost(options, what).await),
        }
    }

    /// Cancels the statement of a server that has stopped answering, and marks the connection as lost.
    async fn cancel_and_mark_lost(&mut self, options: &StoreOptions, what: &str) -> StoreError {
        self.cancel_running_statement(options).await;
        let what = format!("{what}: the server did not respond");
        self.lost.insert(StoreError::TimedOut { what }).clone()
    }

    /// Cancels our running statement from a second connection.
    async fn cancel_running_statement(&self, options: &StoreOptions) {
        let Some(pid) = self.watch.pid() else { return };
        let cancelling = async {
            let mut other = options.open_session(CONSOLE_APPLICATION_NAME).await?;
            let cancel = sqlx::query(CANCEL_BACKEND_SQL)
                .persistent(false)
                .bind(pid)
                .execute(&mut other.connection)
                .await;
            other.close().await;
            cancel
                .map(drop)
                .map_err(|error| convert_sqlx_error(&error, "cancelling"))
        };
        let cancelled = step(
            "cancel",
            "",
            tokio::time::timeout(Duration::from_secs(2), cancelling),
        )
        .await;
        tracing::warn!(
            pid,
            ?cancelled,
            "the server did not cancel the statement at its timeout"
        );
    }

    /// Returns the statement that sets the timeout and plan caching at the start of a transaction. The statement
    /// timeout is two thirds of the time until the deadline, so that one slow statement leaves time for the others.
    fn transaction_settings_request(&mut self) -> StatementRequest {
        self.limit = time_until_deadline(self.deadline).mul_f64(2.0 / 3.0);
        let plans = if self.plans == QueryPlanCaching::Kept {
            "force_generic_plan"
        } else {
            "auto"
        };
        StatementRequest::catalogue_query(
            TRANSACTION_SETTINGS_SQL,
            &[
                SqlParameter::Text(format_timeout_setting(self.limit)),
                SqlParameter::Text(plans.to_owned()),
            ],
        )
    }

    fn remember_backend_pid_and_server_time(
        &mut self,
        row: Option<&PgRow>,
    ) -> Result<(), sqlx::Error> {
        let row = row.ok_or(sqlx::Error::RowNotFound)?;
        self.asked = self.asked.saturating_add(1);
        self.watch.set_pid(row.try_get("pid")?);
        self.now = row.try_get("now")?;
        Ok(())
    }

    /// Starts a transaction, unless one is open.
    async fn ensure_transaction_open(&mut self) -> Result<(), StoreError> {
        self.ensure_not_lost()?;
        if self.transaction == ReadTransactionState::Open {
            return Ok(());
        }
        let then = TransactionAfterPrefetch::Continue;
        Box::pin(self.send_next_batch(&mut VecDeque::new(), then)).await;
        self.ensure_not_lost()
    }

    /// Starts a read-only transaction with separate statements instead of one batched message.
    async fn begin_unbatched_transaction(&mut self, what: &str) -> Result<(), StoreError> {
        self.watch.set_pid(None);
        let starting = async {
            step(
                "begin",
                "reading",
                self.session.connection.execute(BEGIN_READ_ONLY_SQL),
            )
            .await?;
            self.transaction = ReadTransactionState::Open;
            let settings = self.transaction_settings_request();
            let (rows, _) = self
                .send_single_statement(&settings.checked, &settings)
                .await;
            let rows = rows?;
            self.remember_backend_pid_and_server_time(rows.first())
        };
        starting
            .await
            .map_err(|error| self.mark_connection_lost(&error, what))
    }

    /// Rolls back a failed transaction.
    async fn roll_back(&mut self, what: &str) {
        self.note_end_of_transaction();
        let batch = self.prepared.rollback();
        let response = batch.send(&mut self.session.connection, "undo", what).await;
        if let Some(error) = response.error {
            self.mark_connection_lost(&error, what);
        }
    }

    /// A pooler now gives the process to other clients, whose statements must never be cancelled.
    fn note_end_of_transaction(&mut self) {
        self.transaction = ReadTransactionState::None;
        if !self.keeps_prepared_statements() {
            self.watch.set_pid(None);
        }
    }

    fn keeps_prepared_statements(&self) -> bool {
        self.session.pooling == ConnectionPoolingMode::Session
    }

    /// Returns an error if the connection was lost, in which case no more queries can be sent.
    pub(crate) fn ensure_not_lost(&self) -> Result<(), StoreError> {
        self.lost.clone().map_or(Ok(()), Err)
    }

    /// Runs one query. A failure affects only this query, unless the connection was lost.
    ///
    /// One unreadable row fails the whole result, because an incomplete list would look complete.
    pub async fn run_query<T: Field>(
        &mut self,
        checked: &Checked,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        self.fetch(&StatementRequest::fetch_rows(checked, given))
            .await
    }

    /// Returns the rows of a statement, and sends the statement unless its result was prefetched.
    pub(crate) async fn fetch<T: Field>(
        &mut self,
        request: &StatementRequest,
    ) -> Result<Vec<T>, StoreError> {
        let rows = self.fetch_undecoded(request).await?;
        let what = request.checked.source_file_name();
        // Each row is freed once it is read, so that a large result is not held twice.
        rows.into_iter()
            .map(|row| ResultRowReader::new(what, &row).get_by_position(0))
            .collect()
    }

    async fn fetch_undecoded(
        &mut self,
        request: &StatementRequest,
    ) -> Result<Vec<PgRow>, StoreError> {
        match self.take_prefetched_result(request) {
            Some(rows) => rows,
            None => self.send_request(request).await,
        }
    }

    async fn send_request(&mut self, request: &StatementRequest) -> Result<Vec<PgRow>, StoreError> {
        self.prefetch(PrefetchRequests::new(
            [request.clone()],
            TransactionAfterPrefetch::Continue,
        ))
        .await;
        if let Some(rows) = self.take_prefetched_result(request) {
            return rows;
        }
        let request = &*request.by_key(self.working_set.as_deref());
        let checked = match request.wanted {
            StatementExecutionMode::Rows => request.checked.clone(),
            StatementExecutionMode::Plan => request.checked.to_explain_statement(),
            StatementExecutionMode::Validity => {
                return self
                    .describe_columns(&request.checked)
                    .await
                    .map(|_| Vec::new());
            }
        };
        self.apply_statement_deadline(checked.source_file_name())
            .await?;
        self.asked = self.asked.saturating_add(1);
        let began = monotonic_now();
        let (rows, warning) = self.send_single_statement(&checked, request).await;
        self.spent = self
            .spent
            .saturating_add(monotonic_now().duration_since(began));
        match rows {
            Ok(rows) => warning.map_or(Ok(rows), Err),
            Err(error) => Err(self.roll_back_and_explain_error(&error, &checked).await),
        }
    }

    /// Sends one statement with bound parameters, which takes two round trips unless it is prepared.
    async fn send_single_statement(
        &mut self,
        checked: &Checked,
        request: &StatementRequest,
    ) -> (Result<Vec<PgRow>, sqlx::Error>, Option<StoreError>) {
        let mut query = sqlx::query(trusted_statement_sql(checked)).persistent(
            request.wanted == StatementExecutionMode::Rows && self.keeps_prepared_statements(),
        );
        for given in &request.given {
            query = match given {
                SqlParameter::Int(number) => query.bind(number),
                SqlParameter::Text(text) => query.bind(text),
                SqlParameter::Texts(texts) => query.bind(texts),
                SqlParameter::At(instant) => query.bind(instant),
                SqlParameter::Json(document) => query.bind(sqlx::types::Json(document)),
                SqlParameter::Null => query.bind(None::<String>),
            };
        }
        let what = checked.source_file_name();
        let reading = step("ask", what, query.fetch_all(&mut self.session.connection));
        self.warnings.during(what, reading).await
    }

    /// Runs a query about the database server itself, such as one on its system catalogue. The SQL must be a string
    /// literal of this program.
    pub async fn query_catalogue<T: Field>(
        &mut self,
        sql: &'static str,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        self.fetch(&StatementRequest::catalogue_query(sql, given))
            .await
    }

    /// Lets the server plan a query, which resolves every name in it and checks our privileges on
    /// each table.
    pub(crate) async fn explain_query(
        &mut self,
        checked: &Checked,
    ) -> Result<Vec<String>, StoreError> {
        self.explain_with_parameters(checked, &[]).await
    }

    /// Returns the server's query plan for a query, with `given` as the values of its first parameters. The remaining
    /// parameters are NULL.
    pub(crate) async fn explain_with_parameters(
        &mut self,
        checked: &Checked,
        given: &[SqlParameter],
    ) -> Result<Vec<String>, StoreError> {
        self.fetch(&StatementRequest::for_query_plan_only(checked, given))
            .await
    }

    /// Checks that the server accepts a statement, without running it.
    pub(crate) async fn validate_statement(&mut self, checked: &Checked) -> Result<(), StoreError> {
        let request = StatementRequest::validate_only(checked);
        self.fetch_undecoded(&request).await.map(drop)
    }

    /// Returns the server's description of a prepared query.
    pub(crate) async fn describe_columns(
        &mut self,
        checked: &Checked,
    ) -> Result<ResultColumnTypes, StoreError> {
        let what = checked.source_file_name();
        let statement = loop {
            self.apply_statement_deadline(what).await?;
            match step(
                "prepare",
                what,
                self.session
                    .connection
                    .prepare(trusted_statement_sql(checked)),
            )
            .await
            {
                Ok(statement) => break statement,
                // Behind a pooler another client may have a statement of that name. The driver uses
                // a new name on the next attempt.
                Err(error) if sqlstate(&error).as_deref() == Some("42P05") => {
                    drop(self.roll_back_and_explain_error(&error, checked).await);
                }
                Err(error) => return Err(self.roll_back_and_explain_error(&error, checked).await),
            }
        };
        // Other clients get this server connection after us, so the prepared statement is
        // deallocated.
        if !self.keeps_prepared_statements() {
            let forgetting = step(
                "forget",
                what,
                self.session.connection.clear_cached_statements(),
            );
            forgetting
                .await
                .map_err(|error| self.mark_connection_lost(&error, what))?;
        }
        let columns = statement.columns().iter();
        Ok(columns
            .map(|column| {
                (
                    column.name().to_owned(),
                    column.type_info().name().to_ascii_lowercase(),
                )
            })
            .collect())
    }

    /// Opens a transaction if there is none, and lowers the statement timeout so that the next statement ends by the
    /// deadline.
    async fn apply_statement_deadline(&mut self, what: &str) -> Result<(), StoreError> {
        self.ensure_not_lost()?;
        let left = time_until_deadline(self.deadline);
        if left.is_zero() {
            return Err(StoreError::TimedOut {
                what: format!("{what}: the timeout was reached before the query could be sent"),
            });
        }
        self.ensure_transaction_open().await?;
        if self.limit > left.saturating_add(STATEMENT_TIMEOUT_SLACK) {
            let time = sqlx::query(SET_STATEMENT_TIMEOUT_SQL)
                .persistent(self.keeps_prepared_statements())
                .bind(format_timeout_setting(left));
            let reported = step("time", what, time.execute(&mut self.session.connection)).await;
            reported.map_err(|error| self.mark_connection_lost(&error, what))?;
            self.limit = left;
        }
        Ok(())
    }

    /// Rolls back the transaction in which a statement failed, and converts the failure to an error that explains its
    /// cause.
    async fn roll_back_and_explain_error(
        &mut self,
        error: &sqlx::Error,
        checked: &Checked,
    ) -> StoreError {
        let what = checked.source_file_name();
        if is_connection_lost(error) && !is_shard_connection_error(error) {
            return self.mark_connection_lost(error, what);
        }
        if is_schema_mismatch(error) {
            self.fit = SqlFitsCurrentTables::InDoubt;
        }
        self.roll_back(what).await;
        if let Err(lost) = self.ensure_not_lost() {
            return lost;
        }
        if self.watch.take_yield() {
            return StoreError::TimedOut {
                what: format!(
                    "{what}: the scan was cancelled, because another session waited to lock the table"
                ),
            };
        }
        if sqlstate(error).as_deref() != Some("55P03") {
            return Box::pin(self.add_grant_hint_to_error(convert_sqlx_error(error, what))).await;
        }
        if let Err(lost) = self.begin_unbatched_transaction(what).await {
            return lost;
        }
        let locker = sqlx::query(BLOCKING_SESSIONS_SQL)
            .persistent(false)
            .bind(checked.sql())
            .bind(Vec::<String>::new());
        match step(
            "ask",
            "the locks",
            locker.fetch_optional(&mut self.session.connection),
        )
        .await
        {
            Ok(Some(row)) => match ResultRowReader::new(what, &row).get_by_position::<TableLock>(0)
            {
                Ok(lock) => StoreError::TimedOut {
                    what: format!(
                        "{what}: another session holds a lock on the table {}: {}{}",
                        lock.table,
                        lock.holder,
                        lock.details(self.now)
                    ),
                },
                Err(unreadable) => unreadable,
            },
            Ok(None) => convert_sqlx_error(error, what),
            Err(error) => self.mark_connection_lost(&error, what),
        }
    }

    /// Adds to a permission error the GRANT statement that would allow what the server denied.
    async fn add_grant_hint_to_error(&mut self, error: StoreError) -> StoreError {
        let mut name: Option<String> = None;
        if matches!(error, StoreError::Denied { .. }) {
            if let Err(lost) = self.begin_unbatched_transaction("the catalogue").await {
                return lost;
            }
            let query = sqlx::query_scalar(operator_role::OPERATOR_ROLE_SQL).persistent(false);
            let asked = query.fetch_optional(&mut self.session.connection);
            match step("ask", "the catalogue", asked).await {
                Ok(found) => name = found,
                Err(error) => return self.mark_connection_lost(&error, "the catalogue"),
            }
        }
        let name = name
            .as_deref()
            .unwrap_or(operator_role::DEFAULT_OPERATOR_ROLE);
        add_grant_advice(error, &self.session.role, name)
    }

    /// Marks the connection as lost, and records the reason.
    fn mark_connection_lost(&mut self, error: &sqlx::Error, what: &str) -> StoreError {
        self.lost.insert(convert_sqlx_error(error, what)).clone()
    }
}

/// Returns the row of a query that always has one.
pub fn expect_single_row<T>(rows: Vec<T>) -> Result<T, StoreError> {
    let why = || StoreError::Unreachable {
        why: "a query that always returns one row returned none".to_owned(),
    };
    rows.into_iter().next().ok_or_else(why)
}

fn time_until_deadline(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(monotonic_now())
}

/// Formats a timeout as a server setting. Zero would disable the timeout.
fn format_timeout_setting(time: Duration) -> String {
    time.as_millis().max(1).to_string()
}
