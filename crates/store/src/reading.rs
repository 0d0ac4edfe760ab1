//! A read-only transaction with one deadline. All reads go through it.
//!
//! `BEGIN … READ ONLY` is sent as a statement, not as a startup option, so that it also works
//! behind a pooler. Our own statement runs first, after which the transaction can no longer be made
//! writable. A failed query ends the transaction, and the next query starts a new one, so only the
//! failed result is NOT KNOWN.

mod prefetch;
mod request;
mod script;

use std::collections::VecDeque;
use std::time::Duration;

use chrono::DateTime;
use sqlx::postgres::PgRow;
use sqlx::{Column as _, Connection as _, Executor as _, Row as _, Statement as _, TypeInfo as _};
use tokio::time::Instant;

use super::error::{does_not_fit, is_about_another_server, is_lost, meaning, sqlstate, with_grant};
use super::options::{APPLICATION, StoreOptions};
use super::rows::{Field, Reader};
use super::{clock, operator_role, vouched};
use mapping::database::Columns;
use mapping::statement::Checked;
use mapping::{Planning, built_in};
use monitor::store_error::StoreError;
use payments::fault::step;
use pgconnect::Pooling;
use pgconnect::Session;
use prefetch::Fetched;
pub use request::Given;
use request::RequestKind;
pub(super) use request::{Ahead, Request, Then};
use script::Prepared;

const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";

/// Always the first statement. The settings last as long as the transaction. A server that can (14
/// on Linux) stops a statement whose console has gone. A record's version is a hash over its row as
/// text, so how text is written is set here as it is in `unstuck.service_version`. Citus has no
/// plan without values for a query to several shards; what it copies from them to one server is
/// kept small.
const FIRST: &str = "SELECT pg_catalog.pg_backend_pid() AS pid, pg_catalog.now() AS now, \
    pg_catalog.set_config('statement_timeout', $1, true), \
    pg_catalog.set_config('idle_in_transaction_session_timeout', '10s', true), \
    pg_catalog.set_config('lock_timeout', '100ms', true), \
    pg_catalog.set_config('timezone', 'UTC', true), pg_catalog.set_config('datestyle', 'ISO, MDY', true), \
    pg_catalog.set_config('intervalstyle', 'postgres', true), pg_catalog.set_config('extra_float_digits', '1', true), \
    pg_catalog.set_config('bytea_output', 'hex', true), \
    pg_catalog.set_config('jit', 'off', true), pg_catalog.set_config('max_parallel_workers_per_gather', '0', true), \
    pg_catalog.set_config('random_page_cost', '1.1', true), \
    CASE WHEN pg_catalog.current_setting('citus.version', true) IS NULL THEN pg_catalog.set_config('plan_cache_mode', $2, true) \
        ELSE pg_catalog.set_config('plan_cache_mode', 'force_custom_plan', true) \
            || pg_catalog.set_config('citus.max_intermediate_result_size', '16MB', true) END, \
    CASE WHEN pg_catalog.version() LIKE '%linux%' AND pg_catalog.current_setting('client_connection_check_interval', true) IS NOT NULL \
        THEN pg_catalog.set_config('client_connection_check_interval', '200ms', true) END";

const TIME_LEFT: &str = "SELECT pg_catalog.set_config('statement_timeout', $1, true)";

/// Finds the sessions that hold or wait for a lock that blocks readers. Tables that the statement
/// `$1` names come first.
const LOCKER: &str = include_str!("locker.sql");

const CANCEL: &str = "SELECT pg_catalog.pg_cancel_backend($1)";

/// Whether the statements still fit the tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fit {
    Fine,
    /// The server rejected a statement because of an object that it names.
    InDoubt,
}

/// When the server plans a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Plans {
    /// Once: planning polls and rules anew costs as much as running them.
    Kept,
    AsNeeded,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Transaction {
    None,
    Open,
}

/// Opens a connection of the console.
pub(super) async fn open(options: &StoreOptions) -> Result<Session, StoreError> {
    let mut session = step("connect", "", options.open(APPLICATION)).await?;
    if options.pooling == Pooling::Transaction {
        session.pooling = Pooling::Transaction;
    }
    Ok(session)
}

/// The time after the deadline at which we stop waiting. The server's own timeout comes first, so
/// ours is for a server that does not answer at all.
const GRACE: Duration = Duration::from_millis(500);

/// How far the statement timeout may exceed the remaining time before it is set again.
const SLACK: Duration = Duration::from_millis(300);

/// The time after its last use for which a connection is assumed to be alive.
const TRUSTED_FOR: Duration = Duration::from_secs(2);

/// A connection that only reads, and its running transaction.
pub struct Reading {
    session: Session,
    /// The server process behind the transaction; a pooler changes it.
    pid: Option<i32>,
    deadline: Instant,
    /// The time the server gives one statement.
    limit: Duration,
    /// The database's clock when the transaction began.
    pub now: payments::time::Instant,
    /// How many statements were sent.
    pub(super) asked: u32,
    pub(super) fit: Fit,
    /// The time that the queries took whose results were returned so far. Where the server measured
    /// it, it excludes the network.
    pub(super) spent: Duration,
    plans: Plans,
    lost: Option<StoreError>,
    transaction: Transaction,
    prepared: Prepared,
    /// The results that were fetched ahead and not asked for yet.
    fetched: VecDeque<Fetched>,
    /// The end of the last transaction.
    used_at: Instant,
}

impl Reading {
    pub(super) async fn open(options: &StoreOptions, plans: Plans) -> Result<Self, StoreError> {
        let mapping = options
            .mapping
            .as_deref()
            .unwrap_or_else(|| built_in::mapping());
        let plans = match mapping.plans {
            Planning::Kept => plans,
            Planning::AsNeeded => Plans::AsNeeded,
        };
        let (session, limit, now) = (open(options).await?, Duration::ZERO, DateTime::UNIX_EPOCH);
        Ok(Self {
            session,
            pid: None,
            deadline: clock(),
            limit,
            now,
            asked: 0,
            fit: Fit::Fine,
            spent: Duration::ZERO,
            plans,
            lost: None,
            transaction: Transaction::None,
            prepared: Prepared::default(),
            fetched: VecDeque::new(),
            used_at: clock(),
        })
    }

    /// Whether the server still answers. A connection that was used a moment ago is not tested.
    pub(super) async fn is_alive(&mut self) -> bool {
        if clock().duration_since(self.used_at) < TRUSTED_FOR {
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

    pub(super) async fn close(self) {
        self.session.close().await;
    }

    /// Runs `work` in one read-only transaction within `time`. The requests in `ahead` are sent with
    /// the start of the transaction.
    pub(super) async fn read<T>(
        &mut self,
        options: &StoreOptions,
        time: Duration,
        what: &str,
        ahead: Ahead,
        work: impl AsyncFnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.begin(options, time, what, &ahead).await?;
        self.finish(options, what, work).await
    }

    /// Starts a transaction that has to end within `time`.
    pub(super) async fn begin(
        &mut self,
        options: &StoreOptions,
        time: Duration,
        what: &str,
        ahead: &Ahead,
    ) -> Result<(), StoreError> {
        self.deadline = clock() + time;
        self.asked = 0;
        self.fit = Fit::Fine;
        self.pid = self.keeps_statements().then_some(self.session.pid);
        let patience = self.deadline + GRACE;
        let ahead = Ahead::new(ahead.requests.iter().cloned(), ahead.then);
        let starting = async {
            self.prefetch(ahead).await;
            if self.fetched.is_empty() {
                self.start(what).await?;
            }
            self.lost()
        };
        match tokio::time::timeout_at(patience, starting).await {
            Ok(started) => started,
            Err(_) => Err(self.give_up(options, what).await),
        }
    }

    /// Runs `work` in the transaction that was begun, and ends it.
    pub(super) async fn finish<T>(
        &mut self,
        options: &StoreOptions,
        what: &str,
        work: impl AsyncFnOnce(&mut Self) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let patience = self.deadline + GRACE;
        let working = async {
            let result = work(self).await;
            self.fetched.clear();
            self.lost()?;
            if std::mem::replace(&mut self.transaction, Transaction::None) == Transaction::Open {
                let ended = step("end", "reading", self.session.connection.execute("COMMIT")).await;
                ended.map_err(|error| self.lose(&error, what))?;
            }
            self.session.connection.shrink_buffers();
            self.used_at = clock();
            result
        };
        match tokio::time::timeout_at(patience, working).await {
            Ok(result) => result,
            Err(_) => Err(self.give_up(options, what).await),
        }
    }

    /// Cancels the statement of a server that has stopped answering, and marks the connection as lost.
    async fn give_up(&mut self, options: &StoreOptions, what: &str) -> StoreError {
        self.stop(options).await;
        let what = format!("{what}: the server did not respond");
        self.lost.insert(StoreError::TimedOut { what }).clone()
    }

    /// Cancels our running statement from a second connection.
    async fn stop(&self, options: &StoreOptions) {
        let Some(pid) = self.pid else { return };
        let cancelling = async {
            let mut other = options.open(APPLICATION).await?;
            let cancel = sqlx::query(CANCEL)
                .persistent(false)
                .bind(pid)
                .execute(&mut other.connection)
                .await;
            other.close().await;
            cancel
                .map(drop)
                .map_err(|error| meaning(&error, "cancelling"))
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

    /// Returns the first statement of a transaction. One statement gets two thirds of the time, so that
    /// a slow one leaves some to the others.
    fn settings(&mut self) -> Request {
        self.limit = left(self.deadline).mul_f64(2.0 / 3.0);
        let plans = if self.plans == Plans::Kept {
            "force_generic_plan"
        } else {
            "auto"
        };
        Request::own(
            FIRST,
            &[
                Given::Text(limit(self.limit)),
                Given::Text(plans.to_owned()),
            ],
        )
    }

    fn take_settings(&mut self, row: Option<&PgRow>) -> Result<(), sqlx::Error> {
        let row = row.ok_or(sqlx::Error::RowNotFound)?;
        self.asked = self.asked.saturating_add(1);
        self.pid = row.try_get("pid")?;
        self.now = row.try_get("now")?;
        Ok(())
    }

    /// Starts a transaction, unless one is open.
    async fn start(&mut self, what: &str) -> Result<(), StoreError> {
        self.lost()?;
        if self.transaction == Transaction::Open {
            return Ok(());
        }
        if self.keeps_statements() {
            self.send_some(&mut VecDeque::new(), Then::Continue).await;
            return self.lost();
        }
        self.start_alone(what).await
    }

    /// Starts a transaction without a batch.
    async fn start_alone(&mut self, what: &str) -> Result<(), StoreError> {
        self.pid = None;
        let starting = async {
            step("begin", "reading", self.session.connection.execute(BEGIN)).await?;
            self.transaction = Transaction::Open;
            let settings = self.settings();
            let rows = self.send_alone(&settings.checked, &settings).await?;
            self.take_settings(rows.first())
        };
        starting.await.map_err(|error| self.lose(&error, what))
    }

    /// Ends a transaction that a failure has broken.
    async fn roll_back(&mut self, what: &str) {
        self.transaction = Transaction::None;
        if let Err(error) = step("undo", what, self.session.connection.execute("ROLLBACK")).await {
            self.lose(&error, what);
        }
    }

    fn keeps_statements(&self) -> bool {
        self.session.pooling == Pooling::Session
    }

    /// An error when the connection went away: nothing more can be asked.
    pub(super) fn lost(&self) -> Result<(), StoreError> {
        self.lost.clone().map_or(Ok(()), Err)
    }

    /// Runs one query. A failure affects only this query, unless the connection was lost.
    ///
    /// One unreadable row fails the whole result, because an incomplete list would look complete.
    pub async fn ask<T: Field>(
        &mut self,
        checked: &Checked,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        self.fetch(&Request::rows(checked, given)).await
    }

    /// Returns the rows of a request, and sends it unless it was sent ahead.
    pub(super) async fn fetch<T: Field>(
        &mut self,
        request: &Request,
    ) -> Result<Vec<T>, StoreError> {
        let rows = match self.take_fetched(request) {
            Some(rows) => rows?,
            None => self.send(request).await?,
        };
        let what = request.checked.file();
        rows.iter()
            .map(|row| Reader::new(what, row).nth(0))
            .collect()
    }

    async fn send(&mut self, request: &Request) -> Result<Vec<PgRow>, StoreError> {
        self.prefetch(Ahead::new([request.clone()], Then::Continue))
            .await;
        if let Some(rows) = self.take_fetched(request) {
            return rows;
        }
        let checked = match request.wanted {
            RequestKind::Rows => request.checked.clone(),
            RequestKind::Plan => request.checked.explained(),
            RequestKind::Validity => {
                return self.describe(&request.checked).await.map(|_| Vec::new());
            }
        };
        self.ready(checked.file()).await?;
        self.asked = self.asked.saturating_add(1);
        let began = clock();
        let rows = self.send_alone(&checked, request).await;
        self.spent = self.spent.saturating_add(clock().duration_since(began));
        match rows {
            Ok(rows) => Ok(rows),
            Err(error) => Err(self.undo(&error, &checked).await),
        }
    }

    /// Sends one statement with bound parameters, which takes two round trips unless it is prepared.
    async fn send_alone(
        &mut self,
        checked: &Checked,
        request: &Request,
    ) -> Result<Vec<PgRow>, sqlx::Error> {
        let mut query = sqlx::query(vouched(checked))
            .persistent(request.wanted == RequestKind::Rows && self.keeps_statements());
        for given in &request.given {
            query = match given {
                Given::Int(number) => query.bind(number),
                Given::Text(text) => query.bind(text),
                Given::Texts(texts) => query.bind(texts),
                Given::At(instant) => query.bind(instant),
                Given::Json(document) => query.bind(sqlx::types::Json(document)),
                Given::Null => query.bind(None::<String>),
            };
        }
        step(
            "ask",
            checked.file(),
            query.fetch_all(&mut self.session.connection),
        )
        .await
    }

    /// Asks the server about itself, with a statement that is a literal of ours.
    pub async fn own<T: Field>(
        &mut self,
        sql: &'static str,
        given: &[Given],
    ) -> Result<Vec<T>, StoreError> {
        self.fetch(&Request::own(sql, given)).await
    }

    /// Lets the server plan a query, which resolves every name in it and checks our privileges on
    /// each table.
    pub(super) async fn plan(&mut self, checked: &Checked) -> Result<Vec<String>, StoreError> {
        self.plan_with(checked, &[]).await
    }

    /// The same with values for its first parameters. The others are NULL.
    pub(super) async fn plan_with(
        &mut self,
        checked: &Checked,
        given: &[Given],
    ) -> Result<Vec<String>, StoreError> {
        self.fetch(&Request::plan(checked, given)).await
    }

    /// Checks that the server accepts a statement, without running it.
    pub(super) async fn validate(&mut self, checked: &Checked) -> Result<(), StoreError> {
        let request = Request::validity(checked);
        match self.take_fetched(&request) {
            Some(rows) => rows.map(drop),
            None => self.send(&request).await.map(drop),
        }
    }

    /// Returns the server's description of a prepared query.
    pub(super) async fn describe(&mut self, checked: &Checked) -> Result<Columns, StoreError> {
        let what = checked.file();
        let statement = loop {
            self.ready(what).await?;
            match step(
                "prepare",
                what,
                self.session.connection.prepare(vouched(checked)),
            )
            .await
            {
                Ok(statement) => break statement,
                // Behind a pooler another client may have a statement of that name. The driver uses
                // a new name on the next attempt.
                Err(error) if sqlstate(&error).as_deref() == Some("42P05") => {
                    drop(self.undo(&error, checked).await);
                }
                Err(error) => return Err(self.undo(&error, checked).await),
            }
        };
        // Other clients get this server connection after us, so the prepared statement is
        // deallocated.
        if !self.keeps_statements() {
            let forgetting = step(
                "forget",
                what,
                self.session.connection.clear_cached_statements(),
            );
            forgetting.await.map_err(|error| self.lose(&error, what))?;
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

    /// Makes sure that the next statement ends in time.
    async fn ready(&mut self, what: &str) -> Result<(), StoreError> {
        self.lost()?;
        let left = left(self.deadline);
        if left.is_zero() {
            return Err(StoreError::TimedOut {
                what: format!("{what}: the timeout was reached before the query could be sent"),
            });
        }
        self.start(what).await?;
        if self.limit > left.saturating_add(SLACK) {
            let time = sqlx::query(TIME_LEFT)
                .persistent(self.keeps_statements())
                .bind(limit(left));
            let reported = step("time", what, time.execute(&mut self.session.connection)).await;
            reported.map_err(|error| self.lose(&error, what))?;
            self.limit = left;
        }
        Ok(())
    }

    /// Ends the transaction that a failure broke, and explains the failure.
    async fn undo(&mut self, error: &sqlx::Error, checked: &Checked) -> StoreError {
        let what = checked.file();
        if is_lost(error) && !is_about_another_server(error) {
            return self.lose(error, what);
        }
        if does_not_fit(error) {
            self.fit = Fit::InDoubt;
        }
        self.roll_back(what).await;
        if let Err(lost) = self.lost() {
            return lost;
        }
        if sqlstate(error).as_deref() != Some("55P03") {
            return Box::pin(self.advise_grant(meaning(error, what))).await;
        }
        if let Err(lost) = self.start_alone(what).await {
            return lost;
        }
        let locker = sqlx::query_scalar::<_, String>(LOCKER)
            .persistent(false)
            .bind(checked.sql());
        match step(
            "ask",
            "the locks",
            locker.fetch_optional(&mut self.session.connection),
        )
        .await
        {
            Ok(Some(who)) => StoreError::TimedOut {
                what: format!("{what}: another session holds a lock on the table {who}"),
            },
            Ok(None) => meaning(error, what),
            Err(error) => self.lose(&error, what),
        }
    }

    /// Adds the GRANT that would allow what the server denied.
    async fn advise_grant(&mut self, error: StoreError) -> StoreError {
        let mut name: Option<String> = None;
        if matches!(error, StoreError::Denied { .. }) {
            if let Err(lost) = self.start_alone("the catalogue").await {
                return lost;
            }
            let query = sqlx::query_scalar(operator_role::QUERY).persistent(false);
            let asked = query.fetch_optional(&mut self.session.connection);
            match step("ask", "the catalogue", asked).await {
                Ok(found) => name = found,
                Err(error) => return self.lose(&error, "the catalogue"),
            }
        }
        let name = name.as_deref().unwrap_or(operator_role::USUAL);
        with_grant(error, &self.session.role, name)
    }

    /// Marks the connection as lost, and records the reason.
    fn lose(&mut self, error: &sqlx::Error, what: &str) -> StoreError {
        self.lost.insert(meaning(error, what)).clone()
    }
}

/// Returns the row of a query that always has one.
pub fn only<T>(rows: Vec<T>) -> Result<T, StoreError> {
    let why = || StoreError::Unreachable {
        why: "a query that always returns one row returned none".to_owned(),
    };
    rows.into_iter().next().ok_or_else(why)
}

fn left(deadline: Instant) -> Duration {
    deadline.saturating_duration_since(clock())
}

/// Formats a timeout as a server setting. Zero would disable the timeout.
fn limit(time: Duration) -> String {
    time.as_millis().max(1).to_string()
}
