//! Scans the tables for the working set, and decides when that is repeated.
//!
//! A console scans beside its polls, and a command before its poll.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use mapping::Relation;
use mapping::working_set::{Rows, Search};
use monitor::checking::SCANNING_TABLES;
use monitor::store_error::StoreError;
use payments::time::{Instant, Seconds};
use tokio::time::Instant as Moment;

use super::{OpenRows, SharedPollingState};
use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::monotonic_now;
use crate::options::{StoreClientKind, StoreOptions};
use crate::sql::reading::{LONG_READ_TIMEOUT, SqlParameter};
use crate::sql::working_set::table::{LAST_CHANGES, MAX_ROWS, NEWEST_PERIOD, ScannedTable};
use crate::sql::working_set::{WorkingSet, find_keys};

/// A scan is followed by a pause of this many times its duration.
const PAUSE_TO_WORK_RATIO: u32 = 50;
const SHORTEST_PAUSE: Duration = Duration::from_secs(20);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(2);
/// The same ratio after a failure or a request, which must not keep the server scanning all the time.
const HURRIED_PAUSE_RATIO: u32 = 3;

/// How far back changed records are kept, and how much further back than their period the newest payments.
const MARGIN: Seconds = Seconds(2 * 3_600);

/// The most open rows of a table that every poll reads again. More are counted once, with the scan.
const MAX_POLLED_ROWS: usize = 800;

pub(crate) struct Scan {
    /// The database's clock when the scan began.
    pub at: Instant,
    pub keys: Arc<WorkingSet>,
    /// The counts and lists, if a poll cannot afford them: there are too many open rows, or no index finds a record's payments.
    pub open_rows: Option<OpenRows>,
}

#[derive(Clone, Copy)]
struct Schedule {
    earliest: Moment,
    due: Moment,
    latest: Moment,
}

#[derive(Default)]
pub(crate) struct Scans {
    last: Option<Result<Arc<Scan>, StoreError>>,
    schedule: Option<Schedule>,
    pub is_requested: bool,
}

impl Scans {
    pub fn is_due(&self, bound: &DatabaseInspection) -> bool {
        let now = monotonic_now();
        bound.is_scanned()
            && self.schedule.is_none_or(|schedule| {
                now >= schedule.earliest
                    && (self.is_requested || now >= schedule.due.min(schedule.latest))
            })
    }

    pub fn request(&mut self) {
        self.is_requested = true;
    }

    pub fn awaits_first(&self, bound: &DatabaseInspection) -> bool {
        bound.is_scanned() && self.last.is_none()
    }

    /// Returns the last scan, or why nothing is known about the rows that it should have found.
    pub fn current(&self) -> Result<Arc<Scan>, String> {
        let scan = match &self.last {
            Some(Ok(scan)) => scan,
            Some(Err(error)) => return Err(error.to_string()),
            None => return Err(SCANNING_TABLES.to_owned()),
        };
        if let Some(schedule) = self.schedule
            && monotonic_now() > schedule.latest.max(schedule.earliest) + LONG_READ_TIMEOUT
        {
            return Err("the next scan of the tables is overdue".to_owned());
        }
        Ok(Arc::clone(scan))
    }

    pub fn record(&mut self, scan: Result<Scan, StoreError>, began: Moment, stuck_after: Seconds) {
        let now = monotonic_now();
        let took = now.duration_since(began);
        let pause = match scan {
            Ok(_) => SHORTEST_PAUSE.max(took * PAUSE_TO_WORK_RATIO),
            Err(_) => PAUSE_AFTER_FAILURE,
        };
        let latest = began.checked_add(Duration::from_secs(stuck_after.0));
        self.schedule = Some(Schedule {
            earliest: now + took * HURRIED_PAUSE_RATIO,
            due: now + pause,
            latest: latest.unwrap_or(now + pause),
        });
        self.last = Some(scan.map(Arc::new));
    }
}

impl DatabaseInspection {
    pub(crate) fn is_scanned(&self) -> bool {
        !self.profile.keys.scans.is_empty()
    }

    pub(crate) fn finds_open_rows_by_scan(&self) -> bool {
        let mut relations = self.profile.keys.scans.keys();
        relations.any(|relation| self.schema.reads_by_key(*relation, Search::Open))
    }
}

pub(crate) async fn scan_tables(
    options: &StoreOptions,
    shared_state: &Mutex<SharedPollingState>,
    asking: &mut QueryTransaction<'_>,
) -> Result<Scan, StoreError> {
    let at = asking.reading.now;
    let mut tables = BTreeMap::new();
    let schema = &asking.bound.schema;
    let mut is_too_slow_for_polls = schema.reads_by_key(Relation::Payments, Search::Link);
    for (relation, statement) in &asking.bound.profile.keys.scans {
        let mut back = MARGIN;
        if *relation == Relation::Payments {
            back.0 += NEWEST_PERIOD.0;
        }
        let given = [
            SqlParameter::int(back.0),
            SqlParameter::int(MAX_ROWS),
            SqlParameter::int(LAST_CHANGES.0),
        ];
        let rows = find_keys(asking.reading, statement, &given).await?;
        let mut table = ScannedTable::new(rows, at, back);
        if schema.reads_by_key(*relation, Search::Open) {
            let open = table.keys(Rows::Open, None);
            is_too_slow_for_polls |= open.is_none_or(|keys| keys.len() > MAX_POLLED_ROWS);
        } else {
            table.has_all_open = false;
        }
        tables.insert(*relation, table);
    }
    let keys = Arc::new(WorkingSet::Scanned(tables));
    let mut open_rows = None;
    if is_too_slow_for_polls && options.lifetime == StoreClientKind::Console {
        asking.reading.working_set = Some(Arc::clone(&keys));
        let reading = OpenRows::read(options, shared_state, asking);
        open_rows = Some(Box::pin(reading).await?);
    }
    Ok(Scan {
        at,
        keys,
        open_rows,
    })
}
