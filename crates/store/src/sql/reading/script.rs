//! Writes the message for a set of requests, and keeps track of the statements that it prepares.
//!
//! Statements are prepared with `PREPARE` and run with `EXECUTE`, so their text is never mixed with
//! values, and the server can keep their plans. Behind a transaction pooler, other clients get the server's connection
//! next, so each statement is dropped again in the same message.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use super::request::{SqlParameter, StatementExecutionMode, StatementRequest};
use crate::sql::batch::StatementBatch;
use mapping::statement::sql_if_safe_to_batch;
use pgconnect::ConnectionPoolingMode;

/// The SQL that runs before and after each query in a batch. It returns the microseconds since the batch reached the
/// server, and sets the next statement's timeout to `$1` ms or to what is left of `$2` ms, whichever is less.
const STATEMENT_TIMER_SQL: &str = "SELECT t.spent, pg_catalog.set_config('statement_timeout', \
    greatest(1, least($1, $2 - t.spent / 1000))::text, true) FROM (SELECT (extract(epoch FROM \
    pg_catalog.clock_timestamp() - pg_catalog.statement_timestamp()) * 1000000)::bigint AS spent) t";

/// The number of statements that stay prepared on one connection.
const MAX_PREPARED_STATEMENTS: usize = 200;

/// The approximate maximum size of a message that leaves a statement prepared on the server. There is a limit because
/// the server stores the whole message with each statement that it prepares.
const MAX_PREPARE_MESSAGE_BYTES: usize = 200_000;

/// A statement and the types of its parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StatementSignature {
    types: String,
    sql: Arc<str>,
}

/// The statements that are prepared on a connection.
#[derive(Debug)]
pub(super) struct PreparedStatements {
    /// The number of statements that may stay prepared.
    room: usize,
    kept: Vec<(StatementSignature, String)>,
    /// The names of prepared statements that were needed only once and have not been deallocated yet.
    temporary: Vec<String>,
    named: u64,
}

/// The purpose of one SQL statement within a batch.
#[derive(Debug)]
pub(super) enum BatchStatementKind {
    Begin,
    /// The statement that applies the transaction's settings.
    Settings,
    /// Prepares a statement under a name. The signature is present if the statement stays prepared after this batch.
    Prepare(String, Option<StatementSignature>),
    Deallocate(String),
    Timer,
    /// The statement returns the result rows of the next query that was requested in this batch.
    Result,
    Commit,
}

impl PreparedStatements {
    pub fn new(pooling: ConnectionPoolingMode) -> Self {
        let (room, named) = match pooling {
            ConnectionPoolingMode::Session => (MAX_PREPARED_STATEMENTS, 0),
            // A client that has not noticed the pooler may have left the first names behind.
            ConnectionPoolingMode::Transaction => (0, RandomState::new().hash_one(()) / 2),
        };
        Self {
            room,
            kept: Vec::new(),
            temporary: Vec::new(),
            named,
        }
    }

    /// Returns the message that ends a failed transaction. It drops the statements that the failure has left prepared,
    /// while a pooler still gives us the same server.
    pub fn rollback(&mut self) -> StatementBatch {
        let mut batch = StatementBatch::default();
        batch.push("ROLLBACK");
        for name in self.temporary.drain(..) {
            batch.push(&format!("DEALLOCATE {name}"));
        }
        batch
    }

    /// Updates the list of prepared statements after one statement of a batch has completed.
    pub fn record_completed_statement(&mut self, part: &BatchStatementKind) {
        match part {
            BatchStatementKind::Prepare(name, Some(signature)) => {
                self.kept.push((signature.clone(), name.clone()));
            }
            BatchStatementKind::Prepare(name, None) => self.temporary.push(name.clone()),
            BatchStatementKind::Deallocate(name) => self.temporary.retain(|known| known != name),
            BatchStatementKind::Begin
            | BatchStatementKind::Settings
            | BatchStatementKind::Timer
            | BatchStatementKind::Result
            | BatchStatementKind::Commit => {}
        }
    }
}

/// Builds the batch that sends several SQL statements to the server in one message.
pub(super) struct RequestBatchBuilder<'p> {
    prepared: &'p mut PreparedStatements,
    batch: StatementBatch,
    parts: Vec<BatchStatementKind>,
    /// The statements that this message prepares and that stay prepared afterwards.
    added: Vec<(StatementSignature, String)>,
    timer: StatementRequest,
}

impl<'p> RequestBatchBuilder<'p> {
    /// Starts a batch of statements in which each statement may run for `limit`, and all of them together for `left`.
    /// If `settings` is given, the batch begins a transaction with those settings.
    pub fn new(
        prepared: &'p mut PreparedStatements,
        settings: Option<&StatementRequest>,
        limit: Duration,
        left: Duration,
    ) -> Self {
        let times = [limit, left].map(|time| SqlParameter::int(time.as_millis()));
        let mut script = Self {
            prepared,
            batch: StatementBatch::default(),
            parts: Vec::new(),
            added: Vec::new(),
            timer: StatementRequest::catalogue_query(STATEMENT_TIMER_SQL, &times),
        };
        if let Some(settings) = settings {
            script.push(super::BEGIN_READ_ONLY_SQL, BatchStatementKind::Begin);
            script.add_statement_for_request(settings, BatchStatementKind::Settings);
        }
        script.add_timer_statement();
        script
    }

    pub fn is_full(&self) -> bool {
        !self.added.is_empty() && self.batch.text().len() > MAX_PREPARE_MESSAGE_BYTES
    }

    pub fn add_request(&mut self, request: &StatementRequest) {
        self.add_statement_for_request(request, BatchStatementKind::Result);
        self.add_timer_statement();
    }

    pub fn add_commit(&mut self) {
        self.push("COMMIT", BatchStatementKind::Commit);
    }

    pub fn finish(self) -> (StatementBatch, Vec<BatchStatementKind>) {
        (self.batch, self.parts)
    }

    fn push(&mut self, statement: &str, part: BatchStatementKind) {
        self.batch.push(statement);
        self.parts.push(part);
    }

    fn add_timer_statement(&mut self) {
        self.add_statement_for_request(&self.timer.clone(), BatchStatementKind::Timer);
    }

    fn deallocate(&mut self, name: String) {
        self.push(
            &format!("DEALLOCATE {name}"),
            BatchStatementKind::Deallocate(name),
        );
    }

    fn add_statement_for_request(&mut self, request: &StatementRequest, part: BatchStatementKind) {
        let types = request
            .given
            .iter()
            .map(|one| one.postgres_type_name().to_owned());
        let signature = StatementSignature {
            types: parenthesised_list(types),
            sql: request.checked.shared_sql(),
        };
        let mut lasting = self.prepared.kept.iter().chain(&self.added);
        let known = lasting.find(|(known, _)| *known == signature);
        let known = known.map(|(_, name)| name.clone());
        let has_room = self.prepared.kept.len() + self.added.len() < self.prepared.room;
        let lasts = known.is_some() || (has_room && request.wanted == StatementExecutionMode::Rows);
        let name = known.unwrap_or_else(|| {
            self.add_prepare_statement(signature.clone(), lasts.then_some(signature))
        });
        let arguments = parenthesised_list(request.given.iter().map(SqlParameter::to_sql_literal));
        match request.wanted {
            StatementExecutionMode::Rows => self.push(&format!("EXECUTE {name}{arguments}"), part),
            StatementExecutionMode::Plan => {
                self.push(&format!("EXPLAIN EXECUTE {name}{arguments}"), part);
            }
            StatementExecutionMode::Validity => self.push("SELECT 1", part),
        }
        if !lasts {
            self.deallocate(name);
        }
    }

    fn add_prepare_statement(
        &mut self,
        StatementSignature { types, sql }: StatementSignature,
        lasting: Option<StatementSignature>,
    ) -> String {
        self.prepared.named += 1;
        let name = format!("unstuck_{}", self.prepared.named);
        let sql = sql_if_safe_to_batch(&sql).unwrap_or_default();
        self.added
            .extend(lasting.clone().map(|one| (one, name.clone())));
        self.push(
            &format!("PREPARE {name}{types} AS {sql}"),
            BatchStatementKind::Prepare(name.clone(), lasting),
        );
        name
    }
}

/// Formats ` (a, b)`, or nothing for an empty list.
fn parenthesised_list(items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() {
        String::new()
    } else {
        format!(" ({})", items.join(", "))
    }
}
