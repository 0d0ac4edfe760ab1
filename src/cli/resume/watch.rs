//! Waits until the application has carried out the steps that were left to it.

use std::time::Duration;

use engine::act::session::OperatorSession;
use engine::clock;
use guard::record_history::RecordWithHistory;
use payments::ids::RecordId;
use payments::time::Seconds;

const RECORD_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reads the records again and again until `is_over` holds for each of them, or the time is over. Only the database is read.
///
/// A read that fails is tried again, so the caller reads the records once more to learn how they ended.
pub async fn poll_records_until_done(
    session: &OperatorSession,
    ids: &[&RecordId],
    limit: Seconds,
    is_over: impl Fn(&RecordWithHistory) -> bool,
) {
    let elapsed = clock::stopwatch();
    let mut open: Vec<RecordId> = ids.iter().copied().cloned().collect();
    while elapsed() < Duration::from_secs(limit.0) && !session.is_interrupted() {
        let mut read = session.read_records(&open).await.into_iter();
        open.retain(|_| {
            !read
                .next()
                .is_some_and(|record| record.is_ok_and(|record| is_over(&record)))
        });
        if open.is_empty() {
            return;
        }
        clock::sleep_for(RECORD_POLL_INTERVAL).await;
    }
}

pub fn has_no_pending_resume_decision(record: &RecordWithHistory) -> bool {
    let open = record.open_resume_request();
    !open.is_some_and(|request| request.waits_for_service() || request.is_retry_by_command())
}
