//! The PostgreSQL store: its connections and the state that they share.
//!
//! Polls, interactive reads and background work each have their own connection, and every guarded
//! call opens a new one. None waits for another while the server has free connections.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::Instant;

use super::act::cut_off::CutOff;
use super::connect::{self, Asking, Bound, Standing};
use super::known::KnownOperations;
use super::options::{Lifetime, StoreOptions};
use super::poll::{self, PollState, SharedState};
use super::reading::{Ahead, Fit, Given, Plans, Reading, Request, Then};
use super::rewinding::Rewound;
use super::rows::Field;
use super::{clock, locked};
use guard::server::ServerFacts;
use mapping::named_query::NamedQuery;
use monitor::snapshot::{Attention, Snapshot};
use monitor::store_error::StoreError;

/// PostgreSQL behind the query contract. Connects when it is first asked, and again when it lost the server.
pub struct PgStore {
    pub(super) options: StoreOptions,
    pub(super) shared_state: std::sync::Mutex<SharedState>,
    pub(super) cut_off: std::sync::Mutex<VecDeque<CutOff>>,
    pub(super) background_connection: Mutex<Option<Reading>>,
    pub(super) operations: std::sync::Mutex<KnownOperations>,
    pub(super) rewound: std::sync::Mutex<Box<Rewound>>,
    /// Signals each change or acknowledgement that was sent from here.
    pub(super) writes: watch::Sender<()>,
    /// Held during an inspection, so that tasks which need one at the same time share it.
    inspecting: Mutex<()>,
    /// How the last poll ended.
    polls: watch::Sender<Option<Result<(), StoreError>>>,
    bound: std::sync::Mutex<Option<Known>>,
    polling: Mutex<Option<(Reading, PollState)>>,
    interactive_connection: Mutex<Option<Reading>>,
}

/// The cached result of the last inspection.
struct Known {
    looked: Instant,
    bound: Arc<Bound>,
    /// Whether a poll has used this inspection. If so, a lost connection requires a new one.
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
    /// A store that has not connected yet: the screen can be drawn first.
    pub fn new(options: StoreOptions) -> Self {
        Self {
            options,
            shared_state: std::sync::Mutex::default(),
            cut_off: std::sync::Mutex::default(),
            background_connection: Mutex::default(),
            operations: std::sync::Mutex::default(),
            rewound: std::sync::Mutex::default(),
            writes: watch::Sender::default(),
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
    pub async fn connect(&self) -> Result<ServerFacts, StoreError> {
        Ok(Box::pin(self.inspect()).await?.facts.clone())
    }

    /// Returns the facts of the last inspection, and inspects the database if there was none.
    pub async fn inspected(&self) -> Result<ServerFacts, StoreError> {
        Ok(self.bound().await?.facts.clone())
    }

    /// What was learned on the last connect; `None` before the first.
    pub fn facts(&self) -> Option<ServerFacts> {
        let (_, bound) = self.known()?;
        (bound.standing != Standing::Glanced).then(|| bound.facts.clone())
    }

    pub fn attention(&self) -> Attention {
        locked(&self.shared_state).attention
    }

    /// Returns what it was before.
    pub fn set_attention(&self, attention: Attention) -> Attention {
        std::mem::replace(&mut locked(&self.shared_state).attention, attention)
    }

    /// Inspects the database again, and replaces the cached result on success.
    pub(super) async fn inspect(&self) -> Result<Arc<Bound>, StoreError> {
        let (mut line, time) = (None, self.options.connect_within.saturating_mul(3));
        let look = async |reading: &mut Reading| {
            let bound = connect::inspect(&self.options, reading).await;
            // This inspection itself reports any statement that does not match the tables.
            reading.fit = Fit::Fine;
            bound
        };
        let bound = self
            .read(
                &mut line,
                Plans::AsNeeded,
                time,
                "inspecting the database",
                connect::first_requests(),
                look,
            )
            .await;
        // A command goes on to read at once, so it keeps the connection.
        if self.options.lifetime == Lifetime::Command
            && let Ok(mut interactive_connection) = self.interactive_connection.try_lock()
            && interactive_connection.is_none()
        {
            *interactive_connection = line.take();
        }
        if let Some(line) = line {
            line.close().await;
        }
        Ok(self.learn(bound?))
    }

    fn learn(&self, bound: Bound) -> Arc<Bound> {
        let bound = Arc::new(bound);
        *locked(&self.bound) = Some(Known {
            looked: clock(),
            bound: Arc::clone(&bound),
            used: false,
        });
        bound
    }

    /// Returns the cached inspection and its time.
    pub(super) fn known(&self) -> Option<(Instant, Arc<Bound>)> {
        locked(&self.bound)
            .as_ref()
            .map(|known| (known.looked, Arc::clone(&known.bound)))
    }

    /// Returns the cached inspection, or inspects the database if there is none.
    pub(super) async fn bound(&self) -> Result<Arc<Bound>, StoreError> {
        let inspected = || {
            let (_, bound) = self.known()?;
            (bound.standing != Standing::Glanced).then_some(bound)
        };
        if let Some(bound) = inspected() {
            return Ok(bound);
        }
        let _inspecting = self.inspecting.lock().await;
        match inspected() {
            Some(bound) => Ok(bound),
            None => Box::pin(self.inspect()).await,
        }
    }

    /// Returns the inspection for a new polling connection. Tables, privileges and even the server
    /// may have changed after a lost connection, so a cached inspection is reused only if no poll
    /// has used it.
    async fn bound_anew(&self, line: &mut Reading) -> Result<Arc<Bound>, StoreError> {
        if let Some(known) = locked(&self.bound).as_ref().filter(|known| !known.used) {
            return Ok(Arc::clone(&known.bound));
        }
        let look = async |reading: &mut Reading| connect::glance(&self.options, reading).await;
        Ok(self.learn(
            line.read(
                &self.options,
                self.options.connect_within,
                "inspecting the database",
                connect::first_requests(),
                look,
            )
            .await?,
        ))
    }

    /// Returns the connection if it can be kept. After a statement no longer matches the tables,
    /// the next query inspects the database again and reports what is wrong. This happens at most
    /// every few seconds.
    fn kept(&self, line: Reading) -> Option<Reading> {
        let mut known = locked(&self.bound);
        let is_old =
            |known: &Known| clock().duration_since(known.looked) >= self.options.look_again;
        if line.fit == Fit::InDoubt && known.as_ref().is_none_or(is_old) {
            *known = None;
            return None;
        }
        line.lost().is_ok().then_some(line)
    }

    /// Polls once: one read-only transaction.
    pub async fn poll(&self) -> Result<Snapshot, StoreError> {
        self.poll_rows(poll::Rows::FirstPage).await
    }

    /// Polls once, and lists every stuck and unknown record. It may take as long as an audit.
    pub async fn poll_all_rows(&self) -> Result<Snapshot, StoreError> {
        self.poll_rows(poll::Rows::All).await
    }

    async fn poll_rows(&self, rows: poll::Rows) -> Result<Snapshot, StoreError> {
        let polled = self.poll_on_own_line(rows).await;
        self.polls
            .send_replace(Some(polled.as_ref().map(drop).map_err(Clone::clone)));
        polled
    }

    /// Ends as soon as the polls get an answer.
    pub fn answered(&self) -> impl Future<Output = ()> {
        self.last_poll(|last| last.as_ref().ok().copied())
    }

    /// Ends as soon as the polls get none, for work that must not wait for such a database.
    pub fn failure(&self) -> impl Future<Output = StoreError> {
        self.last_poll(|last| last.clone().err())
    }

    async fn last_poll<T>(&self, wanted: fn(&Result<(), StoreError>) -> Option<T>) -> T {
        let mut polls = self.polls.subscribe();
        loop {
            if let Some(found) = polls.borrow_and_update().as_ref().and_then(wanted) {
                return found;
            }
            // The sender lives as long as the store.
            let _ = polls.changed().await;
        }
    }

    async fn poll_on_own_line(&self, rows: poll::Rows) -> Result<Snapshot, StoreError> {
        let mut polling = self.polling.lock().await;
        let (mut line, mut state, bound) =
            if let Some(((line, state), (_, bound))) = polling.take().zip(self.known()) {
                (line, state, bound)
            } else {
                let mut line = Reading::open(&self.options, Plans::Kept).await?;
                let bound = self.bound_anew(&mut line).await?;
                locked(&self.shared_state).begin_again();
                (line, PollState::default(), bound)
            };
        if let Some(known) = locked(&self.bound).as_mut() {
            known.used = true;
        }
        let start = poll::Start::new(&self.options, &state, &self.shared_state, rows);
        let ahead = start.requests(&bound);
        let work = async |reading: &mut Reading| {
            Ok(Box::pin(poll::poll(
                &self.options,
                &mut state,
                &self.shared_state,
                &mut Asking {
                    bound: &bound,
                    reading,
                },
                start,
            ))
            .await)
        };
        let timeout = match rows {
            poll::Rows::FirstPage => self.options.poll_within,
            poll::Rows::All => self.options.audit_within,
        };
        let polled = line
            .read(&self.options, timeout, "polling", ahead, work)
            .await;
        *polling = self.kept(line).map(|line| (line, state));
        polled
    }

    /// Reads on the kept connection, or on a new one. If the server has no free connection, the
    /// polling connection is borrowed.
    pub(super) async fn read<T>(
        &self,
        kept: &mut Option<Reading>,
        plans: Plans,
        time: Duration,
        what: &str,
        ahead: Ahead,
        work: impl AsyncFnOnce(&mut Reading) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let opened = if let Some(line) = kept.take() {
            Ok(line)
        } else {
            Reading::open(&self.options, plans).await
        };
        match opened {
            Ok(mut line) => {
                let read = line.read(&self.options, time, what, ahead, work).await;
                *kept = self.kept(line);
                read
            }
            Err(why @ StoreError::Unreachable { .. }) => self
                .between_polls(time, what, work)
                .await
                .unwrap_or(Err(why)),
            Err(why) => Err(why),
        }
    }

    /// Reads on the connection of the polls; `None` while they have none.
    pub(super) async fn between_polls<T>(
        &self,
        time: Duration,
        what: &str,
        work: impl AsyncFnOnce(&mut Reading) -> Result<T, StoreError>,
    ) -> Option<Result<T, StoreError>> {
        let mut polling = self.polling.lock().await;
        let (mut line, state) = polling.take()?;
        let read = line
            .read(&self.options, time, what, Ahead::default(), work)
            .await;
        *polling = self.kept(line).map(|line| (line, state));
        Some(read)
    }

    /// Runs a read that the user requested.
    pub async fn read_interactive<T>(
        &self,
        time: Duration,
        what: &str,
        work: impl AsyncFnOnce(&mut Reading) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.read_interactive_with(time, what, Ahead::default(), work)
            .await
    }

    /// Reads for a person, and sends `ahead` with the start of the transaction. A connection that
    /// has died since its last use is replaced.
    pub(super) async fn read_interactive_with<T>(
        &self,
        time: Duration,
        what: &str,
        ahead: Ahead,
        work: impl AsyncFnOnce(&mut Reading) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let mut interactive_connection = self.interactive_connection.lock().await;
        if let Some(mut line) = interactive_connection.take()
            && line.is_alive().await
        {
            match line.begin(&self.options, time, what, &ahead).await {
                Ok(()) => {
                    let read = line.finish(&self.options, what, work).await;
                    *interactive_connection = self.kept(line);
                    return read;
                }
                Err(StoreError::Unreachable { .. }) => {}
                Err(why) => return Err(why),
            }
        }
        Box::pin(self.read(
            &mut interactive_connection,
            Plans::AsNeeded,
            time,
            what,
            ahead,
            work,
        ))
        .await
    }

    /// Runs one interactive query. Returns its rows and the database's time.
    pub(super) async fn ask<T: Field>(
        &self,
        query: NamedQuery,
        given: &[Given],
    ) -> Result<Rows<T>, StoreError> {
        let bound = self.bound().await?;
        let checked = bound.profile.query(query)?;
        let time = if query.is_long() {
            self.options.audit_within
        } else {
            self.options.read_within
        };
        let request = Request::rows(checked, given);
        let ahead = Ahead::new([request.clone()], Then::Commit);
        let ask = async |reading: &mut Reading| Ok((reading.fetch(&request).await?, reading.now));
        self.read_interactive_with(time, query.as_str(), ahead, ask)
            .await
    }

    /// Changes whenever a change or an acknowledgement is sent through this store.
    pub fn watch_writes(&self) -> watch::Receiver<()> {
        self.writes.subscribe()
    }
}

type Rows<T> = (Vec<T>, payments::time::Instant);
