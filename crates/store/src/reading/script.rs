//! Writes the message for a set of requests, and keeps track of the statements that it prepares.
//!
//! Statements are prepared with `PREPARE` and run with `EXECUTE`, so their text is never mixed with
//! values, and the server can keep their plans.

use std::sync::Arc;
use std::time::Duration;

use super::request::{Given, Request, RequestKind};
use crate::batch::Batch;
use mapping::statement::batchable;

/// Runs before and after each request. It returns the microseconds since the message arrived, and
/// limits the next statement to `$1` ms or to what is left of `$2` ms.
const TIMER: &str = "SELECT t.spent, pg_catalog.set_config('statement_timeout', \
    greatest(1, least($1, $2 - t.spent / 1000))::text, true) FROM (SELECT (extract(epoch FROM \
    pg_catalog.clock_timestamp() - pg_catalog.statement_timestamp()) * 1000000)::bigint AS spent) t";

/// The number of statements that stay prepared on one connection.
const MOST_KEPT: usize = 200;

/// The server stores the whole message with each statement that it prepares. A message that
/// prepares a lasting statement therefore ends at about this many bytes.
const LONGEST_WITH_PREPARE: usize = 200_000;

/// A statement and the types of its parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Signature {
    types: String,
    sql: Arc<str>,
}

/// The statements that are prepared on a connection.
#[derive(Debug, Default)]
pub(super) struct Prepared {
    kept: Vec<(Signature, String)>,
    /// The names of statements that were needed once, and are not deallocated yet.
    temporary: Vec<String>,
    named: u64,
}

/// The purpose of one statement of a message.
#[derive(Debug)]
pub(super) enum Part {
    Begin,
    /// The statement that applies the transaction's settings.
    Settings,
    /// Prepares a statement under a name. It has a signature if it stays prepared.
    Prepare(String, Option<Signature>),
    Deallocate(String),
    Timer,
    /// The statement whose result answers the next request.
    Result,
    Commit,
}

impl Prepared {
    /// Records that a statement of a message has completed.
    pub fn completed(&mut self, part: &Part) {
        match part {
            Part::Prepare(name, Some(signature)) => {
                self.kept.push((signature.clone(), name.clone()));
            }
            Part::Prepare(name, None) => self.temporary.push(name.clone()),
            Part::Deallocate(name) => self.temporary.retain(|known| known != name),
            Part::Begin | Part::Settings | Part::Timer | Part::Result | Part::Commit => {}
        }
    }
}

/// A message that is being written.
pub(super) struct Script<'p> {
    prepared: &'p mut Prepared,
    batch: Batch,
    parts: Vec<Part>,
    /// The lasting statements that this message prepares.
    added: Vec<(Signature, String)>,
    timer: Request,
}

impl<'p> Script<'p> {
    /// Starts a message in which one statement may take `limit`, and all of them `left`. With
    /// `settings`, the message begins a transaction.
    pub fn new(
        prepared: &'p mut Prepared,
        settings: Option<&Request>,
        limit: Duration,
        left: Duration,
    ) -> Self {
        let times = [limit, left].map(|time| Given::int(time.as_millis()));
        let mut script = Self {
            prepared,
            batch: Batch::default(),
            parts: Vec::new(),
            added: Vec::new(),
            timer: Request::own(TIMER, &times),
        };
        if let Some(settings) = settings {
            script.push(super::BEGIN, Part::Begin);
            script.run(settings, Part::Settings);
        }
        for name in script.prepared.temporary.clone() {
            script.deallocate(name);
        }
        script.time();
        script
    }

    pub fn is_full(&self) -> bool {
        !self.added.is_empty() && self.batch.text().len() > LONGEST_WITH_PREPARE
    }

    pub fn add(&mut self, request: &Request) {
        self.run(request, Part::Result);
        self.time();
    }

    pub fn commit(&mut self) {
        self.push("COMMIT", Part::Commit);
    }

    pub fn finish(self) -> (Batch, Vec<Part>) {
        (self.batch, self.parts)
    }

    fn push(&mut self, statement: &str, part: Part) {
        self.batch.push(statement);
        self.parts.push(part);
    }

    fn time(&mut self) {
        self.run(&self.timer.clone(), Part::Timer);
    }

    fn deallocate(&mut self, name: String) {
        self.push(&format!("DEALLOCATE {name}"), Part::Deallocate(name));
    }

    fn run(&mut self, request: &Request, part: Part) {
        let types = request.given.iter().map(|one| one.type_name().to_owned());
        let signature = Signature {
            types: list(types),
            sql: request.checked.shared_sql(),
        };
        let mut lasting = self.prepared.kept.iter().chain(&self.added);
        let known = lasting.find(|(known, _)| *known == signature);
        let known = known.map(|(_, name)| name.clone());
        let has_room = self.prepared.kept.len() + self.added.len() < MOST_KEPT;
        let lasts = known.is_some() || (has_room && request.wanted == RequestKind::Rows);
        let name =
            known.unwrap_or_else(|| self.prepare(signature.clone(), lasts.then_some(signature)));
        let arguments = list(request.given.iter().map(Given::literal));
        match request.wanted {
            RequestKind::Rows => self.push(&format!("EXECUTE {name}{arguments}"), part),
            RequestKind::Plan => self.push(&format!("EXPLAIN EXECUTE {name}{arguments}"), part),
            RequestKind::Validity => self.push("SELECT 1", part),
        }
        if !lasts {
            self.deallocate(name);
        }
    }

    fn prepare(
        &mut self,
        Signature { types, sql }: Signature,
        lasting: Option<Signature>,
    ) -> String {
        self.prepared.named += 1;
        let name = format!("unstuck_{}", self.prepared.named);
        let sql = batchable(&sql).unwrap_or_default();
        self.added
            .extend(lasting.clone().map(|one| (one, name.clone())));
        self.push(
            &format!("PREPARE {name}{types} AS {sql}"),
            Part::Prepare(name.clone(), lasting),
        );
        name
    }
}

/// Formats ` (a, b)`, or nothing for an empty list.
fn list(items: impl Iterator<Item = String>) -> String {
    let items: Vec<String> = items.collect();
    if items.is_empty() {
        String::new()
    } else {
        format!(" ({})", items.join(", "))
    }
}
