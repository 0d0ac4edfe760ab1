//! Background work, one task at a time: scanning for the working set, completing the inspection, and
//! loading the hour of requests before startup.
//!
//! It has its own connection, so polls never wait for it. A console's rules use that connection too.

use std::time::Duration;

use crate::connect::{DatabaseInspection, InspectionStatus, QueryTransaction};
use crate::lock_ignoring_poison;
use crate::monotonic_now;
use crate::options::StoreClientKind;
use crate::poll::rates::{
    abandon_request_rate_back_fill, back_fill_request_count_batch, needs_request_rate_back_fill,
};
use crate::poll::scan::scan_tables;
use crate::postgres::PgStore;
use crate::rows::Field;
use crate::sql::reading::{PrefetchRequests, QueryPlanCaching, ReadOnlyConnection, SqlParameter};
use mapping::named_query::NamedQuery;
use monitor::snapshot::OperatorAttentionLevel;
use monitor::store_error::StoreError;

const SHORT_BACKGROUND_PAUSE: Duration = Duration::from_millis(50);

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
        shared.scans.is_due(&bound) || needs_request_rate_back_fill(&shared)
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
            Box::pin(self.scan_in_background(&mut line, &bound)).await;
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
        Ok(BackgroundWorkOutcome::Idle)
    }

    async fn scan_in_background(
        &self,
        kept: &mut Option<ReadOnlyConnection>,
        bound: &DatabaseInspection,
    ) {
        let time = self.options.audit_within;
        let scan = async |reading: &mut ReadOnlyConnection| {
            scan_tables(
                &self.options,
                &self.shared_state,
                &mut QueryTransaction { bound, reading },
            )
            .await
        };
        self.keep_scan(Box::pin(self.read_in_background(
            kept,
            time,
            "scanning the tables",
            scan,
        )))
        .await;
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
        self.run_background_queries_within(self.options.read_within, what, work)
            .await
    }

    pub(super) async fn run_background_queries_within<T>(
        &self,
        time: Duration,
        what: &str,
        work: impl AsyncFnOnce(&mut QueryTransaction<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let mut line = self.background_connection.lock().await;
        if let Some(kept) = line.as_mut()
            && !kept.is_alive().await
        {
            *line = None;
        }
        let work = async |reading: &mut ReadOnlyConnection| {
            work(&mut QueryTransaction {
                bound: &bound,
                reading,
            })
            .await
        };
        self.read_in_background(&mut line, time, what, work).await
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
}
