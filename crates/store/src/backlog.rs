//! Reads the lists of stuck and unknown records in full, and the requests for approval, for the command line.

use super::connect::Asking;
use super::postgres::PgStore;
use super::question::Question;
use super::reading::{Given, Reading};
use guard::approval::ApprovalRequest;
use guard::log::LogEntry;
use monitor::backlog::{Backlog, List, MOST_ROWS, has_unknown_outcome};
use monitor::store_error::StoreError;
use payments::time::Seconds;

/// The number of log rows that are searched for records with recent activity.
const LOG_ROWS: i64 = 2_000;

/// The number of requests for approval that are read, newest first.
const APPROVALS: i64 = 2_000;

impl PgStore {
    /// Reads everything that is stuck or has an unknown outcome, in one transaction.
    pub async fn backlog(&self) -> Result<Backlog, StoreError> {
        let bound = self.bound().await?;
        let work = async |reading: &mut Reading| {
            let mut asking = Asking {
                bound: &bound,
                reading,
            };
            read(&mut asking, self.options.policy.stuck_after).await
        };
        self.at_desk(self.options.audit_within, "reading the lists", work)
            .await
    }

    /// Reads the last day's requests for approval, newest first.
    pub async fn approval_requests(&self) -> Result<Vec<ApprovalRequest>, StoreError> {
        let given = [Given::Int(APPROVALS)];
        Ok(self.ask(Question::Approvals, &given).await?.0)
    }
}

async fn read(asking: &mut Asking<'_>, stuck_after: Seconds) -> Result<Backlog, StoreError> {
    let at = asking.reading.now;
    let given = [Given::int(stuck_after.0), Given::int(MOST_ROWS)];
    let stuck = asking.ask(Question::Stuck, &given).await;
    // Without a comparison with the provider, no open payment is left out.
    let given = [
        Given::int(MOST_ROWS),
        Given::int(stuck_after.0),
        Given::json(&()),
    ];
    let unfinished = asking.ask(Question::Unknown, &given).await;
    let unknown = unfinished
        .map(|rows| List::of(rows, |record| has_unknown_outcome(record, stuck_after, at)));
    let log: Vec<LogEntry> = asking.any(Question::Log, &[Given::Int(LOG_ROWS)]).await?;
    Ok(Backlog {
        stuck: asking.answer(stuck.map(|rows| List::of(rows, |_| true))),
        unknown: asking.answer(unknown),
        recently_logged: log.into_iter().filter_map(|entry| entry.target).collect(),
        at,
    })
}
