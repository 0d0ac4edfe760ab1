//! Adds the HTTP response counts from an access log or Prometheus to a snapshot. They go into the
//! same fields as counts that are read from a database table.

use monitor::rates::{RecentResponseCounts, ResponseCountsPerMinute};
use monitor::remark::Remark;
use monitor::responses::reject_stopped_log;
use monitor::snapshot::{RejectedClient, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::record::Record;
use payments::time::{self, Instant};
use responses::{HttpResponseCounts, MISSING_VALUE_PLACEHOLDER};

/// The current HTTP response counts, or the reason why they are not known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResponseCountsReport {
    Known(Box<HttpResponseCounts>),
    /// The counts are not available. The text names the log or server, and the reason.
    NotKnown(String),
}

impl ResponseCountsReport {
    /// Writes the response rates and the clients with the most errors into the snapshot, replacing
    /// any that were read from the database.
    pub fn add_counts_to_snapshot(self, snapshot: &mut Snapshot) {
        let at = snapshot.db_now;
        snapshot
            .remarks
            .extend(self.unparsed_log_lines_warning().map(Remark::Other));
        snapshot
            .remarks
            .extend(self.short_time_window_warning(at).map(Remark::Other));
        match self {
            Self::Known(counts) => {
                let mut offenders = counts.offenders;
                let stuck = snapshot.stuck.value().map_or(&[][..], Vec::as_slice);
                for offender in &mut offenders {
                    fill_in_rejected_client_scope(offender, stuck);
                }
                snapshot.rates = DatabaseQueryOutcome::known(counts.rates, at);
                snapshot.offenders = DatabaseQueryOutcome::known(offenders, at);
                reject_stopped_log(snapshot);
            }
            Self::NotKnown(why) => {
                snapshot.rates = DatabaseQueryOutcome::not_known(&why);
                snapshot.offenders = DatabaseQueryOutcome::not_known(why);
            }
        }
    }

    /// Returns a remark with the number of log lines that could not be parsed, if there are any.
    pub fn unparsed_log_lines_warning(&self) -> Option<String> {
        let Self::Known(counts) = self else {
            return None;
        };
        let fault = counts.commonest_fault?;
        let lines = match counts.rates.origin.as_ref()?.lines?.unparsed {
            1 => "1 log line".to_owned(),
            many => format!("{many} log lines"),
        };
        Some(format!(
            "{lines} of the last hour could not be parsed; most often {fault}"
        ))
    }

    /// Returns a warning if the HTTP response counts cover less than the last five minutes.
    pub fn short_time_window_warning(&self, now: Instant) -> Option<String> {
        let Self::Known(counts) = self else {
            return None;
        };
        let window = counts.rates.recent_counts(now)?.window;
        let since = counts.rates.known_since?;
        (window < ResponseCountsPerMinute::RECENT_WINDOW).then(|| {
            format!(
                "The counts of 409 and 422 cover less than five minutes: the data begins at \
                 {}",
                time::format_time_of_day(since)
            )
        })
    }
}

/// Formats the recent response counts for the `check` and `doctor` commands.
pub fn describe_recent_counts(
    RecentResponseCounts {
        counts,
        window,
        until,
    }: RecentResponseCounts,
) -> String {
    let window = if window < ResponseCountsPerMinute::RECENT_WINDOW {
        format!("{} s", window.0)
    } else {
        time::format_duration_for_prose(window)
    };
    format!(
        "{} in the last {window}, of which {} were 409 and {} were 422, as of {}",
        counts.requests,
        counts.conflict,
        counts.mismatch,
        time::format_time_of_day(until)
    )
}

/// Fills in a rejected client's missing key scope, if exactly one stuck idempotency record has the same key.
fn fill_in_rejected_client_scope(offender: &mut RejectedClient, stuck: &[Record]) {
    let mut with_key = stuck
        .iter()
        .filter(|record| Some(&record.id.key) == offender.key.as_ref());
    if let (Some(only), None) = (with_key.next(), with_key.next())
        && offender.scope.as_str() == MISSING_VALUE_PLACEHOLDER
    {
        offender.scope = only.id.scope.clone();
    }
}
