//! Background work, one task at a time: loading the hour of requests before startup, and checking
//! older rows against the rules.
//!
//! It has its own connection, so polls never wait for it. All consoles of a database together spend
//! one hundredth of the time on older rows. Each rule reports how far back it has been checked.

use std::time::Duration;

use super::connect::{Asking, Bound, Standing};
use super::poll::rates::{back_fill, give_up_back_fill, wants_back_fill};
use super::poll::rules;
use super::postgres::PgStore;
use super::reading::{Ahead, Plans, Reading, only};
use super::{clock, locked};
use monitor::snapshot::Attention;
use monitor::store_error::StoreError;

/// On Citus even an empty slice takes longer than a slice should on one server, so slices would never grow. They may take this many
/// times as long there.
const LONGER_ON_CITUS: f64 = 20.0;

/// The length of one batch of checks on older rows, and the timeout of one statement in it.
const SITTING: Duration = Duration::from_millis(50);
const SLICES_WITHIN: Duration = Duration::from_secs(5);

/// After each batch, checks of older rows pause this many times as long, which limits them to one
/// per cent of one processor.
const BUDGET: u32 = 100;

/// After connecting, older rows are checked for this long in longer batches without a pause,
/// because a user who opens a console wants to see recent violations.
const AT_ONCE: Duration = Duration::from_secs(1);
const FIRST_SITTINGS: Duration = Duration::from_millis(250);

const SHORT_REST: Duration = Duration::from_millis(50);

/// Counts the connected consoles. Each has one session for polls and one for background work,
/// except that a distant console has only one and counts as half. Opening many sessions can slow
/// other consoles down, but cannot stop them.
const CONSOLES: &str = "SELECT (pg_catalog.count(*) + 1) / 2 AS consoles FROM pg_catalog.pg_stat_activity \
    WHERE application_name = 'unstuck' AND datname = pg_catalog.current_database()";
const MOST_CONSOLES: u32 = 20;

/// The result of one step of background work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Background {
    /// One step was done. The next may follow after this pause, which leaves the server time for
    /// other clients.
    Worked { rest: Duration },
    /// Nothing is due: come back after the next poll.
    Idle,
}

impl PgStore {
    /// Runs the next background step that is due. One task should call this in a loop.
    ///
    /// # Errors
    /// The database went away, or a piece could not be read; what that means for the screen is already
    /// in the next snapshot.
    pub async fn run_background(&self) -> Result<Background, StoreError> {
        let Some((looked, bound)) = self.known() else {
            return Ok(Background::Idle);
        };
        let mut line = self.background_connection.lock().await;
        if let Some(spare) = line.take_if(|_| self.attention() == Attention::Distant) {
            spare.close().await;
        }
        if let Err(why) = self.close_cut_off(&bound.facts.role).await {
            tracing::warn!(%why, "an interrupted action could not be closed in the audit log yet");
        }
        let age = clock().duration_since(looked);
        let due = match bound.standing {
            Standing::Whole => false,
            Standing::Glanced => {
                self.bound().await?;
                return Ok(Background::Worked { rest: SHORT_REST });
            }
            Standing::CutShort => age >= self.options.look_again,
            Standing::Unfit => age >= self.options.look_again.saturating_mul(6),
        };
        if due {
            self.inspect().await?;
            return Ok(Background::Worked { rest: SHORT_REST });
        }
        if wants_back_fill(&locked(&self.shared_state)) {
            return self.one_slice(&mut line, &bound).await;
        }
        self.some_slices(&mut line, &bound).await
    }

    /// A distant database is polled so seldom that one connection serves both.
    async fn read_in_background<T>(
        &self,
        kept: &mut Option<Reading>,
        time: Duration,
        what: &str,
        work: impl AsyncFnOnce(&mut Reading) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        if self.attention() != Attention::Distant {
            return self
                .read(kept, Plans::Kept, time, what, Ahead::default(), work)
                .await;
        }
        let lost = || {
            Err(StoreError::Unreachable {
                why: "the connection was lost".to_owned(),
            })
        };
        self.between_polls(time, what, work)
            .await
            .unwrap_or_else(lost)
    }

    async fn one_slice(
        &self,
        kept: &mut Option<Reading>,
        bound: &Bound,
    ) -> Result<Background, StoreError> {
        let work = async |reading: &mut Reading| {
            back_fill(&mut Asking { bound, reading }, &self.shared_state).await
        };
        match self
            .read_in_background(
                kept,
                self.options.read_within,
                "reading the last hour of requests",
                work,
            )
            .await
        {
            Ok(()) => Ok(Background::Worked { rest: SHORT_REST }),
            Err(error @ (StoreError::TimedOut { .. } | StoreError::Unreachable { .. })) => {
                Err(error)
            }
            Err(error) => {
                give_up_back_fill(&mut locked(&self.shared_state));
                Err(error)
            }
        }
    }

    /// Checks a few slices of older rows for the rules that are next in turn, in one transaction.
    async fn some_slices(
        &self,
        kept: &mut Option<Reading>,
        bound: &Bound,
    ) -> Result<Background, StoreError> {
        let next = || {
            locked(&self.shared_state)
                .rules
                .next_slice(&bound.profile.rules, &self.options)
        };
        if next().is_none() {
            return Ok(Background::Idle);
        }
        let time = self.options.audit_within.min(SLICES_WITHIN);
        let at_once = AT_ONCE.saturating_sub(locked(&self.shared_state).rules.spent);
        let work = async |reading: &mut Reading| {
            let began = clock();
            let spent_before = reading.spent;
            let mut failed_for = Duration::ZERO;
            let consoles: i64 = only(reading.own(CONSOLES, &[]).await?)?;
            while clock().duration_since(began) < at_once.clamp(SITTING, FIRST_SITTINGS) {
                let Some((file, slice)) = next() else { break };
                let before = reading.spent;
                let asked = clock();
                let now = reading.now;
                let found =
                    rules::ask(file, slice.stretch(), &self.options.policy.rules, reading).await;
                reading.lost()?;
                let found = found.map_err(|why| {
                    format!(
                        "older rows could not be checked against rule {}: {why}",
                        file.rule.id
                    )
                });
                // The server's own time leaves out the network. A query that failed has none.
                let mut took = match found {
                    Ok(_) => reading.spent.saturating_sub(before),
                    Err(_) => clock().duration_since(asked),
                };
                failed_for += if found.is_ok() { Duration::ZERO } else { took };
                if found.is_ok() && bound.schema.is_distributed() {
                    took = took.div_f64(LONGER_ON_CITUS);
                }
                let cache = &mut locked(&self.shared_state).rules;
                cache.count_slice(file, took);
                cache.entry(file).sliced(slice, found, now, took);
            }
            Ok((
                u32::try_from(consoles).unwrap_or(u32::MAX),
                reading.spent.saturating_sub(spent_before) + failed_for,
            ))
        };
        let (consoles, took) = self
            .read_in_background(kept, time, "checking older rows", work)
            .await?;
        locked(&self.shared_state).rules.spent += took;
        let shares = consoles.clamp(1, MOST_CONSOLES).saturating_mul(BUDGET);
        Ok(Background::Worked {
            rest: took
                .saturating_sub(at_once)
                .saturating_mul(shares)
                .max(SHORT_REST),
        })
    }
}
