//! Background work, one task at a time: scanning for the working set, loading the hour of requests
//! before startup, and checking older rows against the rules.
//!
//! It has its own connection, so polls never wait for it. All consoles of a database together spend
//! one hundredth of the time on older rows. Each rule reports how far back it has been checked.

use std::time::Duration;

use super::poll::rates::{
    abandon_request_rate_back_fill, back_fill_request_count_batch, needs_request_rate_back_fill,
};
use super::poll::rules::{self, OlderRowsRangeToCheck, RuleRound};
use crate::inspect::connect::{DatabaseInspection, InspectionStatus, QueryTransaction};
use crate::options::StoreClientKind;
use crate::postgres::PgStore;
use crate::rows::Field;
use crate::sql::reading::{
    PrefetchRequests, QueryPlanCaching, ReadOnlyConnection, SqlParameter, expect_single_row,
};
use crate::{lock_ignoring_poison, monotonic_now};
use mapping::named_query::NamedQuery;
use monitor::snapshot::OperatorAttentionLevel;
use monitor::store_error::StoreError;
use payments::time::Seconds;

/// On Citus, checking a rule on one time range of older rows may take this many times as long. Even an empty range
/// takes longer there than the target for one server, so the ranges would otherwise never grow.
const CITUS_RULE_CHECK_TIME_FACTOR: f64 = 20.0;

/// The time allotted to one batch of background rule checks on older rows. `RULE_CHECK_BATCH_TIMEOUT` limits how long the SQL
/// statements of a batch may run.
const RULE_BATCH_DURATION: Duration = Duration::from_millis(50);
const RULE_CHECK_BATCH_TIMEOUT: Duration = Duration::from_secs(5);

/// After each batch, checks of older rows pause this many times as long, which limits them to one
/// per cent of one processor.
const RULE_CHECK_PAUSE_TO_WORK_RATIO: u32 = 100;

/// After connecting, older rows are checked for this long in longer batches without a pause,
/// because a user who opens a console wants to see recent violations.
const STARTUP_RULE_CHECK_DURATION: Duration = Duration::from_millis(500);
const STARTUP_RULE_BATCH_DURATION: Duration = Duration::from_millis(250);

/// The shortest pause between two checks of older rows that scan a table.
const SHORTEST_SWEEP_PAUSE: Seconds = Seconds(2);

const SHORT_BACKGROUND_PAUSE: Duration = Duration::from_millis(50);

/// The SQL that counts the consoles connected to the database. Each console has one session for polls and one for
/// background work, but one that is not showing this database has only one session and counts as half. Opening many
/// sessions can slow other consoles down, but cannot stop them.
const COUNT_CONSOLES_SQL: &str = "SELECT (pg_catalog.count(*) + 1) / 2 AS consoles FROM pg_catalog.pg_stat_activity \
    WHERE application_name = 'unstuck' AND datname = pg_catalog.current_database()";
const MAX_COUNTED_CONSOLES: u32 = 20;

/// Says whether a background task was run, and when the next one may start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackgroundWorkOutcome {
    /// One background task was done. The next may follow after this pause, which leaves the server time for other
    /// clients.
    Worked { rest: Duration },
    /// No background work is due until after the next poll.
    Idle,
}

impl PgStore {
    /// Whether a signal has no result until the next background step, which should therefore not wait for a pause.
    pub fn has_urgent_background_task(&self) -> bool {
        let Some((looked, bound)) = self.cached_database_inspection() else {
            return false;
        };
        if bound.standing == InspectionStatus::CutShort
            && monotonic_now() >= looked + self.options.look_again
        {
            return true;
        }
        let shared = lock_ignoring_poison(&self.shared_state);
        shared.scans.is_due(&bound)
            || needs_request_rate_back_fill(&shared)
            || shared
                .rules
                .has_urgent_check(&bound.profile.rules, &self.options)
    }

    /// Runs the next background step that is due. One task should call this in a loop.
    ///
    /// # Errors
    /// The database went away, or a piece could not be read; what that means for the screen is already
    /// in the next snapshot.
    pub async fn run_next_background_task(&self) -> Result<BackgroundWorkOutcome, StoreError> {
        let Some((looked, bound)) = self.cached_database_inspection() else {
            return Ok(BackgroundWorkOutcome::Idle);
        };
        let mut line = self.background_connection.lock().await;
        if let Some(spare) =
            line.take_if(|_| self.current_operator_attention() == OperatorAttentionLevel::Distant)
        {
            spare.close().await;
        }
        let is_console = self.options.lifetime == StoreClientKind::Console;
        if is_console
            && lock_ignoring_poison(&self.shared_state)
                .scans
                .is_due(&bound)
        {
            Box::pin(self.scan_and_check_rules(&mut line, &bound)).await?;
            return Ok(BackgroundWorkOutcome::Worked {
                rest: SHORT_BACKGROUND_PAUSE,
            });
        }
        if let Err(why) = self.resolve_interrupted_call(&bound.info.role).await {
            tracing::warn!(%why, "an interrupted action could not be closed in the audit log yet");
        }
        let age = monotonic_now().duration_since(looked);
        let due = match bound.standing {
            InspectionStatus::Whole => false,
            InspectionStatus::Glanced => {
                self.complete_inspection().await?;
                return Ok(BackgroundWorkOutcome::Worked {
                    rest: SHORT_BACKGROUND_PAUSE,
                });
            }
            InspectionStatus::CutShort => age >= self.options.look_again,
            InspectionStatus::Unfit => age >= self.options.look_again.saturating_mul(6),
        };
        if due {
            self.inspect_database().await?;
            return Ok(BackgroundWorkOutcome::Worked {
                rest: SHORT_BACKGROUND_PAUSE,
            });
        }
        if needs_request_rate_back_fill(&lock_ignoring_poison(&self.shared_state)) {
            return self.back_fill_request_rates(&mut line, &bound).await;
        }
        self.check_rules_on_older_rows(&mut line, &bound).await
    }

    async fn scan_and_check_rules(
        &self,
        kept: &mut Option<ReadOnlyConnection>,
        bound: &DatabaseInspection,
    ) -> Result<(), StoreError> {
        let time = self.options.audit_within;
        let scan = async |reading: &mut ReadOnlyConnection| {
            self.scan_tables(&mut QueryTransaction { bound, reading })
                .await
        };
        self.keep_scan(Box::pin(self.read_in_background(
            kept,
            time,
            "scanning the tables",
            scan,
        )))
        .await;
        let check = async |reading: &mut ReadOnlyConnection| {
            let before = reading.spent;
            let asking = &mut QueryTransaction { bound, reading };
            let policy = &self.options.policy.rules;
            rules::check_rules_on_newest_rows(
                policy,
                asking,
                &self.shared_state,
                RuleRound::AfterScan,
            )
            .await;
            Ok(asking.reading.spent.saturating_sub(before))
        };
        let took = self
            .read_in_background(kept, time, "checking the rules", check)
            .await?;
        lock_ignoring_poison(&self.shared_state)
            .scans
            .add_cost(took);
        self.scan_results.send_replace(());
        Ok(())
    }

    /// Runs a read on the background connection. A database that is not on the screen is polled so seldom that its
    /// polling connection is used instead.
    async fn read_in_background<T>(
        &self,
        kept: &mut Option<ReadOnlyConnection>,
        time: Duration,
        what: &str,
        work: impl AsyncFnOnce(&mut ReadOnlyConnection) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let time = self.read_timeout(time);
        let ahead = PrefetchRequests::default().by_key(self.working_set());
        if self.current_operator_attention() != OperatorAttentionLevel::Distant {
            return self
                .run_read_transaction(kept, QueryPlanCaching::Kept, time, what, ahead, work)
                .await;
        }
        let lost = || {
            Err(StoreError::Unreachable {
                why: "the connection was lost".to_owned(),
            })
        };
        self.read_on_polling_connection(time, what, ahead, work)
            .await
            .unwrap_or_else(lost)
    }

    pub(crate) async fn run_background_query<T: Field>(
        &self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        let work = async |asking: &mut QueryTransaction<'_>| asking.run_query(query, given).await;
        self.run_background_queries(query.as_str(), work).await
    }

    /// Runs a query on a connection that is open anyway: the background one of a console, or that of a command.
    pub(crate) async fn run_beside_polls<T: Field>(
        &self,
        query: NamedQuery,
        given: &[SqlParameter],
    ) -> Result<Vec<T>, StoreError> {
        self.get_or_inspect_database()
            .await?
            .profile
            .query_statement(query)?;
        if self.options.lifetime == StoreClientKind::Console {
            return Box::pin(self.run_background_query(query, given)).await;
        }
        let (found, _) = Box::pin(self.run_interactive_query(query, given)).await?;
        Ok(found)
    }

    /// Runs several queries in one transaction of the background connection.
    pub(crate) async fn run_background_queries<T>(
        &self,
        what: &str,
        work: impl AsyncFnOnce(&mut QueryTransaction<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let mut line = self.background_connection.lock().await;
        let work = async |reading: &mut ReadOnlyConnection| {
            work(&mut QueryTransaction {
                bound: &bound,
                reading,
            })
            .await
        };
        self.read_in_background(&mut line, self.options.read_within, what, work)
            .await
    }

    async fn back_fill_request_rates(
        &self,
        kept: &mut Option<ReadOnlyConnection>,
        bound: &DatabaseInspection,
    ) -> Result<BackgroundWorkOutcome, StoreError> {
        let work = async |reading: &mut ReadOnlyConnection| {
            back_fill_request_count_batch(
                &mut QueryTransaction { bound, reading },
                &self.shared_state,
            )
            .await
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
            Ok(()) => Ok(BackgroundWorkOutcome::Worked {
                rest: SHORT_BACKGROUND_PAUSE,
            }),
            Err(error @ (StoreError::TimedOut { .. } | StoreError::Unreachable { .. })) => {
                Err(error)
            }
            Err(error) => {
                abandon_request_rate_back_fill(&mut lock_ignoring_poison(&self.shared_state));
                Err(error)
            }
        }
    }

    /// Checks a few time ranges of older rows against the rules whose turn it is, in one transaction.
    async fn check_rules_on_older_rows(
        &self,
        kept: &mut Option<ReadOnlyConnection>,
        bound: &DatabaseInspection,
    ) -> Result<BackgroundWorkOutcome, StoreError> {
        let next = || {
            lock_ignoring_poison(&self.shared_state)
                .rules
                .next_rule_check_on_older_rows(&bound.profile.rules, &self.options)
        };
        if next().is_none() {
            return Ok(BackgroundWorkOutcome::Idle);
        }
        let time = self.options.audit_within.min(RULE_CHECK_BATCH_TIMEOUT);
        let at_once = STARTUP_RULE_CHECK_DURATION
            .saturating_sub(lock_ignoring_poison(&self.shared_state).rules.spent);
        let work = async |reading: &mut ReadOnlyConnection| {
            let began = monotonic_now();
            let spent_before = reading.spent;
            let consoles: i64 =
                expect_single_row(reading.query_catalogue(COUNT_CONSOLES_SQL, &[]).await?)?;
            let mut spent = reading.spent.saturating_sub(spent_before);
            let shares = u32::try_from(consoles)
                .unwrap_or(u32::MAX)
                .clamp(1, MAX_COUNTED_CONSOLES)
                * RULE_CHECK_PAUSE_TO_WORK_RATIO;
            while monotonic_now().duration_since(began)
                < at_once.clamp(RULE_BATCH_DURATION, STARTUP_RULE_BATCH_DURATION)
            {
                let Some((file, slice)) = next() else { break };
                let before = reading.spent;
                let asked = monotonic_now();
                let now = reading.now;
                let found = rules::fetch_rule_violations(
                    file,
                    slice.time_range(),
                    &self.options.policy.rules,
                    reading,
                )
                .await;
                reading.ensure_not_lost()?;
                let found = found.map_err(|why| {
                    format!(
                        "older rows could not be checked against rule {}: {why}",
                        file.rule.id
                    )
                });
                // The server's own time leaves out the network. A query that failed has none.
                let mut took = match found {
                    Ok(_) => reading.spent.saturating_sub(before),
                    Err(_) => monotonic_now().duration_since(asked),
                };
                let cache = &mut lock_ignoring_poison(&self.shared_state).rules;
                let is_sweep = file.checked.can_read_by_key()
                    && matches!(slice, OlderRowsRangeToCheck::Further(_));
                if is_sweep && self.options.lifetime == StoreClientKind::Console {
                    // Its long pause must not hold up the checks that show a repair.
                    let pause = Seconds((took * shares).as_secs()).max(SHORTEST_SWEEP_PAUSE);
                    cache.pause_sweeps(pause.after(now));
                } else {
                    spent += took;
                }
                if found.is_ok() && bound.schema.is_citus_coordinator() {
                    took = took.div_f64(CITUS_RULE_CHECK_TIME_FACTOR);
                }
                cache.record_recheck_time(file, took);
                cache
                    .rule_state_mut(file)
                    .record_older_rows_result(slice, found, now, took);
            }
            Ok((shares, spent))
        };
        let (shares, took) = self
            .read_in_background(kept, time, "checking older rows", work)
            .await?;
        lock_ignoring_poison(&self.shared_state).rules.spent += took;
        Ok(BackgroundWorkOutcome::Worked {
            rest: took
                .saturating_sub(at_once)
                .saturating_mul(shares)
                .max(SHORT_BACKGROUND_PAUSE),
        })
    }
}
