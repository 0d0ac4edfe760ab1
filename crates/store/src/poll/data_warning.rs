//! Data warnings that affect a whole snapshot: a lagging or promoted standby, a clock jump, or
//! hidden rows.
//!
//! They are checked in every poll, because each can change while a connection is open.

use std::sync::{LazyLock, Mutex};

use super::SharedPollingState;
use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::lock_ignoring_poison;
use crate::rows;
use crate::sql::reading::{
    SqlFitsCurrentTables, SqlParameter, StatementRequest, expect_single_row,
};
use mapping::named_query::NamedQuery;
use mapping::readiness;
use monitor::snapshot::DataWarning;
use monitor::store_error::StoreError;
use payments::time::{Instant, Seconds, age, format_duration, format_time_of_day};

/// The replication lag above which the data gets a warning.
pub const MAX_REPLICA_LAG: Seconds = Seconds(10);

/// The database's clock is considered to have jumped if it shifts by more than this relative to ours.
/// `CLOCK_JUMP_WARNING_DURATION` sets how long the warning is shown.
const CLOCK_JUMP_THRESHOLD: Seconds = Seconds(30);
const CLOCK_JUMP_WARNING_DURATION: Seconds = Seconds(600);

/// New payments are counted from this long before a standby's promotion, because the service's clock may be behind the
/// database's.
const STANDBY_PROMOTION_CLOCK_MARGIN: Seconds = Seconds(60);

/// Selects the server's state. `replayed_at` does not advance while nothing is written, so it shows replication lag
/// only when more was received than replayed, or when nothing is received at all. Every role can see the row of a
/// running WAL receiver.
static SERVER_STATUS_SQL: LazyLock<String> = LazyLock::new(|| {
    format!(
        "SELECT pg_catalog.now() AS now, pg_catalog.pg_is_in_recovery() AS standby, \
         pg_catalog.pg_last_xact_replay_timestamp() AS replayed_at, \
         coalesce(pg_catalog.pg_last_wal_replay_lsn() >= pg_catalog.pg_last_wal_receive_lsn(), false) \
         AND EXISTS (SELECT 1 FROM pg_catalog.pg_stat_wal_receiver) AS up_to_date, current_user::text AS login, ({}) AS hidden",
        readiness::row_security_tables_sql("$1", "'{}'")
    )
});

/// What the last poll found out about the database server's replication role, replication progress and clock.
#[derive(Default, Clone)]
pub(super) struct ServerReplicationAndClockState {
    role: ReplicationRole,
    /// The database's clock and our monotonic clock at the last poll of this connection.
    pub(super) clocks: Option<(Instant, tokio::time::Instant)>,
    /// The database's time before and after the last jump of its clock.
    jumped: Option<(Instant, Instant)>,
    /// The last time at which a poll saw that the standby had replayed everything it had received.
    up_to_date: Option<Instant>,
    /// The time of the last poll, and the time of the newest replayed change that it saw.
    last: Option<(Instant, Option<Instant>)>,
}

/// The replication role of the server at the last poll.
#[derive(Default, Clone, Copy)]
enum ReplicationRole {
    #[default]
    NotSeen,
    Standby,
    Primary,
    /// The server was promoted from standby at about the time `at`, and no payment has been made on it since. `copied`
    /// is the number of recent payments that it had one poll later, because the first poll may not see everything that
    /// was replayed.
    Promoted {
        at: Instant,
        copied: Option<i64>,
    },
}

/// The replication lag, and the warnings that a snapshot's data may be unreliable.
#[derive(Default)]
pub(super) struct DataWarnings {
    pub(super) behind: Seconds,
    pub(super) warnings: Vec<DataWarning>,
}

impl DataWarnings {
    fn add(&mut self, what: String, next: &str) {
        self.warnings.push(DataWarning {
            what,
            next: next.to_owned(),
        });
    }
}

struct ServerStatusRow {
    now: Instant,
    standby: bool,
    up_to_date: bool,
    replayed_at: Option<Instant>,
    /// The tables in which row-level security hides rows from the console's database role.
    hidden: Option<String>,
    login: String,
}

rows! { ServerStatusRow { now, standby, up_to_date, replayed_at, hidden, login } }

/// Returns the request for the server's state.
pub(crate) fn server_status_statement(bound: &DatabaseInspection) -> StatementRequest {
    StatementRequest::catalogue_query(
        &SERVER_STATUS_SQL,
        &[SqlParameter::Texts(bound.profile.tables.clone())],
    )
}

/// Queries the server's state. A failure of that query is a data warning too.
pub(super) async fn read_data_warnings(
    shared_state: &Mutex<SharedPollingState>,
    asking: &mut QueryTransaction<'_>,
) -> DataWarnings {
    detect_clock_jump(&mut lock_ignoring_poison(shared_state), asking.reading.now);
    let role = lock_ignoring_poison(shared_state).server.role;
    if let ReplicationRole::Promoted { at, .. } = role
        && let Ok(made) = asking
            .run_query(
                NamedQuery::Made,
                &[SqlParameter::At(STANDBY_PROMOTION_CLOCK_MARGIN.before(at))],
            )
            .await
            .and_then(expect_single_row)
    {
        lock_ignoring_poison(shared_state).server.role =
            role.settle_promotion_by_payment_count(made);
    }
    if matches!(role, ReplicationRole::Primary) && asking.bound.was_standby() {
        // The server was a standby when it was inspected. Inspect it again, so that actions become available.
        asking.reading.fit = SqlFitsCurrentTables::InDoubt;
    }
    fetch_and_check_server_status(shared_state, asking, |seen| {
        lock_ignoring_poison(shared_state)
            .server
            .update_and_collect_warnings(seen)
    })
    .await
}

/// Returns the data warnings, such as replication lag, for a read that is made outside the regular database poll. The
/// server state that the polls track is left unchanged.
pub(crate) async fn data_warnings_between_polls(
    shared_state: &Mutex<SharedPollingState>,
    asking: &mut QueryTransaction<'_>,
) -> Vec<String> {
    let judge = |seen: &ServerStatusRow| {
        // The check runs on a copy, and leaves out the warning about a clock jump.
        ServerReplicationAndClockState {
            jumped: None,
            ..lock_ignoring_poison(shared_state).server.clone()
        }
        .update_and_collect_warnings(seen)
    };
    fetch_and_check_server_status(shared_state, asking, judge)
        .await
        .warnings
        .into_iter()
        .map(|warning| warning.what)
        .collect()
}

async fn fetch_and_check_server_status(
    shared_state: &Mutex<SharedPollingState>,
    asking: &mut QueryTransaction<'_>,
    judge: impl Fn(&ServerStatusRow) -> DataWarnings,
) -> DataWarnings {
    let request = server_status_statement(asking.bound);
    let mut seen = asking
        .reading
        .fetch::<ServerStatusRow>(&request)
        .await
        .and_then(expect_single_row);
    if matches!(&seen, Ok(one) if one.standby && !one.up_to_date)
        && lock_ignoring_poison(shared_state)
            .server
            .up_to_date
            .is_none()
    {
        // WAL is replayed a moment after it is received, so a single reading cannot distinguish
        // that from replication lag.
        seen = asking
            .reading
            .fetch::<ServerStatusRow>(&request)
            .await
            .and_then(expect_single_row);
    }
    match seen {
        Ok(seen) => judge(&seen),
        Err(why) => {
            let what = format!("Whether this data is current and complete is NOT KNOWN: {why}.");
            let mut warnings = DataWarnings::default();
            warnings.add(what, "Run: unstuck doctor");
            warnings
        }
    }
}

/// Detects a jump of the database's clock. The request rates follow that clock and would skip rows after a jump, so they
/// are restarted.
fn detect_clock_jump(shared_state: &mut SharedPollingState, now: Instant) {
    let expected = shared_state
        .server
        .clocks
        .map(|(theirs, ours)| Seconds(ours.elapsed().as_secs()).after(theirs));
    if let Some(expected) = expected
        .filter(|expected| age(*expected, now).max(age(now, *expected)) > CLOCK_JUMP_THRESHOLD)
    {
        shared_state.clear_server_specific_state();
        shared_state.server.jumped = Some((expected, now));
    }
    shared_state.server.clocks = Some((now, crate::monotonic_now()));
}

impl ReplicationRole {
    fn settle_promotion_by_payment_count(self, made: i64) -> Self {
        match self {
            Self::Promoted { at, copied: None } => Self::Promoted {
                at,
                copied: Some(made),
            },
            Self::Promoted {
                copied: Some(copied),
                ..
            } if made > copied => Self::Primary,
            Self::NotSeen | Self::Standby | Self::Primary | Self::Promoted { .. } => self,
        }
    }
}

impl ServerReplicationAndClockState {
    fn update_and_collect_warnings(&mut self, look: &ServerStatusRow) -> DataWarnings {
        self.role = match (self.role, look.standby) {
            (_, true) => ReplicationRole::Standby,
            (ReplicationRole::Standby, false) => ReplicationRole::Promoted {
                at: look.now,
                copied: None,
            },
            (ReplicationRole::NotSeen, false) => ReplicationRole::Primary,
            (known @ (ReplicationRole::Primary | ReplicationRole::Promoted { .. }), false) => known,
        };
        let mut found = DataWarnings::default();
        match self.role {
            ReplicationRole::Standby => self.check_replication_lag(look, &mut found),
            ReplicationRole::Promoted { at, .. } => found.add(
                format!(
                    "Whether your service writes to this server is NOT KNOWN: this standby \
                     was promoted at {}.",
                    format_time_of_day(at)
                ),
                "This warning ends when new payments arrive in this database. If none do, \
                 find out where the service writes.",
            ),
            ReplicationRole::NotSeen | ReplicationRole::Primary => {}
        }
        if let Some((from, to)) = self
            .jumped
            .filter(|(_, to)| look.now < CLOCK_JUMP_WARNING_DURATION.after(*to))
        {
            let way = if to < from {
                "back"
            } else {
                "ahead, or this machine was suspended"
            };
            let by = format_duration(age(from, to).max(age(to, from)));
            found.add(
                format!(
                    "Ages and lease expiry times are NOT KNOWN: the database's clock jumped {by} \
                 {way}."
                ),
                "Compare the clocks with unstuck doctor before anybody makes a change.",
            );
        }
        if let Some(tables) = &look.hidden {
            found.add(
                format!(
                    "All counts are NOT KNOWN: row security hides rows of {tables} from this role."
                ),
                &format!(
                    "For each of these tables, have an administrator run: CREATE POLICY \"unstuck_{0}\" ON name FOR SELECT TO \
                     \"{0}\" USING (true)",
                    look.login.replace('"', "\"\"")
                ),
            );
        }
        found
    }

    fn check_replication_lag(&mut self, look: &ServerStatusRow, found: &mut DataWarnings) {
        // A standby that has replayed all it received may still receive late. That shows when a change was replayed
        // after the last poll, but made long before it.
        let before = self.last.replace((look.now, look.replayed_at));
        let came_late = before
            .zip(look.replayed_at)
            .is_some_and(|((polled, newest), replayed)| {
                Some(replayed) > newest && age(replayed, polled) > MAX_REPLICA_LAG
            });
        if look.up_to_date && !came_late {
            self.up_to_date = Some(look.now);
            return;
        }
        let next = "Connect to the primary, or find out why replication is behind.";
        // The last replayed change may be old only because nothing was written since. In that case,
        // use the time at which a poll last saw the standby up to date.
        let seen_up_to_date = if came_late { None } else { self.up_to_date };
        let Some(known) = look.replayed_at.max(seen_up_to_date) else {
            let what = "The age of this data is NOT KNOWN: this standby has not replayed any changes \
             yet.";
            return found.add(what.to_owned(), next);
        };
        found.behind = age(known, look.now);
        if found.behind > MAX_REPLICA_LAG {
            let what = format!(
                "Changes in the last {} are NOT KNOWN: this standby shows the primary's data \
                 as of {}.",
                format_duration(found.behind),
                format_time_of_day(known)
            );
            found.add(what, next);
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    fn instant_at_second(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    /// Returns the status of a standby server that replayed its last change at second 0 of the test clock.
    fn sample_standby_status(now: i64, up_to_date: bool) -> ServerStatusRow {
        ServerStatusRow {
            now: instant_at_second(now),
            standby: true,
            up_to_date,
            replayed_at: Some(instant_at_second(0)),
            hidden: None,
            login: String::new(),
        }
    }

    #[test]
    fn standby_lag_counts_unreplayed_wal_but_not_idle_time() {
        let mut server = ServerReplicationAndClockState::default();
        let quiet = server.update_and_collect_warnings(&sample_standby_status(3_600, true));
        assert_eq!(
            (quiet.behind, quiet.warnings.len()),
            (Seconds(0), 0),
            "nothing was written for an hour"
        );
        let just = server.update_and_collect_warnings(&sample_standby_status(3_602, false));
        assert_eq!((just.behind, just.warnings.len()), (Seconds(2), 0));
        let late = server.update_and_collect_warnings(&sample_standby_status(3_631, false));
        assert_eq!((late.behind, late.warnings.len()), (Seconds(31), 1));
        let slow = ServerStatusRow {
            replayed_at: Some(instant_at_second(3_640)),
            ..sample_standby_status(3_680, true)
        };
        assert_eq!(
            server
                .update_and_collect_warnings(&sample_standby_status(3_670, true))
                .behind,
            Seconds(0)
        );
        assert_eq!(
            server.update_and_collect_warnings(&slow).behind,
            Seconds(40),
            "all that came was replayed, and it came late"
        );
        // A console that was just opened has only the server's word.
        assert_eq!(
            ServerReplicationAndClockState::default()
                .update_and_collect_warnings(&sample_standby_status(31, false))
                .behind,
            Seconds(31)
        );
    }

    #[test]
    fn standby_promotion_is_reported_until_new_primary_has_a_payment() {
        let primary = |now: i64| ServerStatusRow {
            standby: false,
            ..sample_standby_status(now, false)
        };
        let mut server = ServerReplicationAndClockState::default();
        assert!(
            server
                .update_and_collect_warnings(&primary(1))
                .warnings
                .is_empty(),
            "it always was one, as far as we know"
        );
        server.update_and_collect_warnings(&sample_standby_status(2, true));
        server.update_and_collect_warnings(&primary(3));
        for now in [5, 30, 4_000] {
            server.role = server.role.settle_promotion_by_payment_count(7);
            assert!(
                server.update_and_collect_warnings(&primary(now)).warnings[0]
                    .what
                    .contains("promoted at")
            );
        }
        server.role = server.role.settle_promotion_by_payment_count(8);
        assert!(
            server
                .update_and_collect_warnings(&primary(4_002))
                .warnings
                .is_empty()
        );
    }
}
