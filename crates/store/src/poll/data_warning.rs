//! Data warnings that affect a whole snapshot: a lagging or promoted standby, a clock jump, or
//! hidden rows.
//!
//! They are checked in every poll, because each can change while a connection is open.

use std::sync::{LazyLock, Mutex};

use super::SharedState;
use crate::connect::{Asking, Bound};
use crate::locked;
use crate::reading::{Fit, Given, Request, only};
use crate::rows;
use mapping::named_query::NamedQuery;
use mapping::readiness;
use monitor::snapshot::DataWarning;
use monitor::store_error::StoreError;
use payments::time::{Instant, Seconds, age, clock, format_duration};

/// The replication lag above which the data gets a warning.
pub const MOST_REPLICA_LAG: Seconds = Seconds(10);

/// The database's clock has jumped if it moves by more than `JUMP` relative to ours. The warning is
/// shown for `JUMP_REPORTED_FOR`.
const JUMP: Seconds = Seconds(30);
const JUMP_REPORTED_FOR: Seconds = Seconds(600);

/// Payments are counted from this long before a promotion, because the service's clock may be
/// behind the database's.
const COUNTED_BACK: Seconds = Seconds(60);

/// `replayed_at` stands still while nothing is written, so it tells of a delay only when more was received than
/// replayed, or when nothing is received at all. Everybody sees the row of a running WAL receiver.
static SERVER: LazyLock<String> = LazyLock::new(|| {
    format!(
        "SELECT pg_catalog.now() AS now, pg_catalog.pg_is_in_recovery() AS standby, \
         pg_catalog.pg_last_xact_replay_timestamp() AS replayed_at, \
         coalesce(pg_catalog.pg_last_wal_replay_lsn() >= pg_catalog.pg_last_wal_receive_lsn(), false) \
         AND EXISTS (SELECT 1 FROM pg_catalog.pg_stat_wal_receiver) AS up_to_date, ({}) AS hidden",
        readiness::hidden_tables("$1", "'{}'")
    )
});

/// The server's state as of the last poll.
#[derive(Default, Clone)]
pub(super) struct Server {
    role: Role,
    /// The database's clock and our steady one at the last poll of this connection.
    pub(super) clocks: Option<(Instant, tokio::time::Instant)>,
    /// From when to when the database's clock jumped last.
    jumped: Option<(Instant, Instant)>,
    /// When everything received was replayed, as far as a poll saw it.
    up_to_date: Option<Instant>,
    /// When the last poll looked, and the newest change it saw replayed.
    last: Option<(Instant, Option<Instant>)>,
}

/// What the server was at the last poll.
#[derive(Default, Clone, Copy)]
enum Role {
    #[default]
    NotSeen,
    Standby,
    Primary,
    /// The server was a standby, and no payment was made on it since it was promoted at about this time.
    /// `copied`: how many young ones it had at the next poll. The first may not see all that was replayed.
    Promoted {
        at: Instant,
        copied: Option<i64>,
    },
}

/// The replication lag and the data warnings.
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

struct Look {
    now: Instant,
    standby: bool,
    up_to_date: bool,
    replayed_at: Option<Instant>,
    /// The tables of which row security hides rows from our role.
    hidden: Option<String>,
}

rows! { Look { now, standby, up_to_date, replayed_at, hidden } }

/// Returns the request for the server's state.
pub(crate) fn request(bound: &Bound) -> Request {
    Request::own(&SERVER, &[Given::Texts(bound.profile.tables.clone())])
}

/// Queries the server's state. A failure of that query is a data warning too.
pub(super) async fn read(
    shared_state: &Mutex<SharedState>,
    asking: &mut Asking<'_>,
) -> DataWarnings {
    notice_jump(&mut locked(shared_state), asking.reading.now);
    let role = locked(shared_state).server.role;
    if let Role::Promoted { at, .. } = role
        && let Ok(made) = asking
            .ask(NamedQuery::Made, &[Given::At(COUNTED_BACK.before(at))])
            .await
            .and_then(only)
    {
        locked(shared_state).server.role = role.with_payments(made);
    }
    if matches!(role, Role::Primary) && asking.bound.was_standby() {
        // Inspect the database again, so that actions become available.
        asking.reading.fit = Fit::InDoubt;
    }
    ask(shared_state, asking, |seen| {
        locked(shared_state).server.judge(seen)
    })
    .await
}

/// Returns the warnings that apply to rows read between two polls, without changing the stored
/// state.
pub(crate) async fn about_rows(
    shared_state: &Mutex<SharedState>,
    asking: &mut Asking<'_>,
) -> Vec<String> {
    let judge = |seen: &Look| {
        Server {
            jumped: None,
            ..locked(shared_state).server.clone()
        }
        .judge(seen)
    };
    ask(shared_state, asking, judge)
        .await
        .warnings
        .into_iter()
        .map(|warning| warning.what)
        .collect()
}

async fn ask(
    shared_state: &Mutex<SharedState>,
    asking: &mut Asking<'_>,
    judge: impl Fn(&Look) -> DataWarnings,
) -> DataWarnings {
    let request = request(asking.bound);
    let mut seen = asking.reading.fetch::<Look>(&request).await.and_then(only);
    if matches!(&seen, Ok(one) if one.standby && !one.up_to_date)
        && locked(shared_state).server.up_to_date.is_none()
    {
        // WAL is replayed a moment after it is received, so a single reading cannot distinguish
        // that from replication lag.
        seen = asking.reading.fetch::<Look>(&request).await.and_then(only);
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

/// Windows and rates go by the database's clock: after a jump they would skip rows, so they begin again.
fn notice_jump(shared_state: &mut SharedState, now: Instant) {
    let expected = shared_state
        .server
        .clocks
        .map(|(theirs, ours)| Seconds(ours.elapsed().as_secs()).after(theirs));
    if let Some(expected) =
        expected.filter(|expected| age(*expected, now).max(age(now, *expected)) > JUMP)
    {
        shared_state.begin_again();
        shared_state.server.jumped = Some((expected, now));
    }
    shared_state.server.clocks = Some((now, crate::clock()));
}

impl Role {
    fn with_payments(self, made: i64) -> Self {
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

impl Server {
    fn judge(&mut self, look: &Look) -> DataWarnings {
        self.role = match (self.role, look.standby) {
            (_, true) => Role::Standby,
            (Role::Standby, false) => Role::Promoted {
                at: look.now,
                copied: None,
            },
            (Role::NotSeen, false) => Role::Primary,
            (known @ (Role::Primary | Role::Promoted { .. }), false) => known,
        };
        let mut found = DataWarnings::default();
        match self.role {
            Role::Standby => self.delay(look, &mut found),
            Role::Promoted { at, .. } => found.add(
                format!(
                    "Whether your service writes to this server is NOT KNOWN: this standby \
                     was promoted at {}.",
                    clock(at)
                ),
                "This warning ends when new payments arrive in this database. If none do, \
                 find out where the service writes.",
            ),
            Role::NotSeen | Role::Primary => {}
        }
        if let Some((from, to)) = self
            .jumped
            .filter(|(_, to)| look.now < JUMP_REPORTED_FOR.after(*to))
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
                "For each of these tables, have an administrator run: CREATE POLICY unstuck ON name TO \
                 unstuck_reader, unstuck_books USING (true)",
            );
        }
        found
    }

    fn delay(&mut self, look: &Look, found: &mut DataWarnings) {
        // A change that was replayed after the last poll but made long before it shows replication
        // lag.
        let before = self.last.replace((look.now, look.replayed_at));
        let slow = before
            .zip(look.replayed_at)
            .is_some_and(|((polled, newest), replayed)| {
                Some(replayed) > newest && age(replayed, polled) > MOST_REPLICA_LAG
            });
        if look.up_to_date && !slow {
            self.up_to_date = Some(look.now);
            return;
        }
        let next = "Connect to the primary, or find out why replication is behind.";
        // The last replayed change may be old only because nothing was written since. In that case,
        // use the time at which a poll last saw the standby up to date.
        let Some(known) = look.replayed_at.max(self.up_to_date.filter(|_| !slow)) else {
            let what = "The age of this data is NOT KNOWN: this standby has not replayed any changes \
             yet.";
            return found.add(what.to_owned(), next);
        };
        found.behind = age(known, look.now);
        if found.behind > MOST_REPLICA_LAG {
            let what = format!(
                "Changes in the last {} are NOT KNOWN: this standby shows the primary's data \
                 as of {}.",
                format_duration(found.behind),
                clock(known)
            );
            found.add(what, next);
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::DateTime;

    use super::*;

    fn at(second: i64) -> Instant {
        DateTime::from_timestamp(1_800_000_000 + second, 0).unwrap()
    }

    /// A standby that replayed its last change at second 0.
    fn standby(now: i64, up_to_date: bool) -> Look {
        Look {
            now: at(now),
            standby: true,
            up_to_date,
            replayed_at: Some(at(0)),
            hidden: None,
        }
    }

    #[test]
    fn a_standby_is_behind_by_what_it_did_not_replay_and_not_by_silence() {
        let mut server = Server::default();
        let quiet = server.judge(&standby(3_600, true));
        assert_eq!(
            (quiet.behind, quiet.warnings.len()),
            (Seconds(0), 0),
            "nothing was written for an hour"
        );
        let just = server.judge(&standby(3_602, false));
        assert_eq!((just.behind, just.warnings.len()), (Seconds(2), 0));
        let late = server.judge(&standby(3_631, false));
        assert_eq!((late.behind, late.warnings.len()), (Seconds(31), 1));
        let slow = Look {
            replayed_at: Some(at(3_640)),
            ..standby(3_680, true)
        };
        assert_eq!(server.judge(&standby(3_670, true)).behind, Seconds(0));
        assert_eq!(
            server.judge(&slow).behind,
            Seconds(40),
            "all that came was replayed, and it came late"
        );
        // A console that was just opened has only the server's word.
        assert_eq!(
            Server::default().judge(&standby(31, false)).behind,
            Seconds(31)
        );
    }

    #[test]
    fn a_promotion_is_reported_until_a_payment_is_made_there() {
        let primary = |now: i64| Look {
            standby: false,
            ..standby(now, false)
        };
        let mut server = Server::default();
        assert!(
            server.judge(&primary(1)).warnings.is_empty(),
            "it always was one, as far as we know"
        );
        server.judge(&standby(2, true));
        server.judge(&primary(3));
        for now in [5, 30, 4_000] {
            server.role = server.role.with_payments(7);
            assert!(
                server.judge(&primary(now)).warnings[0]
                    .what
                    .contains("promoted at")
            );
        }
        server.role = server.role.with_payments(8);
        assert!(server.judge(&primary(4_002)).warnings.is_empty());
    }
}
