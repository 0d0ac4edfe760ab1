//! Tells a rate that is only falling back after an incident from one that is still high.
//!
//! A share is taken over five minutes, so it stays high for that long after the last refusal. `check` keeps warning
//! meanwhile. A console says that the rate is recovering, but only if the newest responses show it.

use super::format_tenths_as_percent;
use crate::alarm::{Alarm, AlarmAssessment, AlarmThresholds, Consequence, Level};
use crate::rates::{ResponseCounts, ResponseCountsPerMinute, start_of_minute};
use crate::report::is_resume_attempt;
use crate::responses::{ErrorStatus, JudgedRate, QUIET_SAMPLE_SIZE};
use crate::snapshot::Snapshot;
use payments::time::{Instant, Seconds, format_hh_mm_dated_unless_today};

/// A rate whose share is still high over five minutes, although the newest responses are normal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoveringRate {
    pub status: ErrorStatus,
    pub sentence: String,
}

/// Returns the time at which an operator last resumed, escalated or acknowledged something. Each of these ends an alarm.
pub(in crate::alarm) fn last_finished_at(snapshot: &Snapshot) -> Option<Instant> {
    let logged = snapshot.log.value().into_iter().flatten();
    let resumes = logged
        .filter(|entry| is_resume_attempt(entry) && entry.result.as_deref() == Some("done"))
        .map(|entry| entry.at);
    let work = snapshot.details.work.of_last_day(snapshot.db_now);
    resumes.chain(work.map(|work| work.last_at)).max()
}

impl Alarm {
    /// Whether this is the alarm of a rate that was already high when a payment was finished at this time.
    pub fn is_rate_of_incident(&self, finished_at: Option<Instant>) -> bool {
        self.error_status().is_some() && self.since.is_some() && self.since <= finished_at
    }

    pub(in crate::alarm) fn drop_accepting_line(&mut self) {
        if let Some(Consequence::MayBeUsual { facts, .. }) = &mut self.consequence {
            let facts = std::mem::take(facts);
            self.consequence = (!facts.is_empty()).then_some(Consequence::Other(facts));
        }
    }
}

impl AlarmAssessment {
    /// Returns the assessment that a console shows. `cleared_at` is when it saw the last open payment end, which it also
    /// does when the service finishes them without an operator.
    pub(crate) fn for_console(
        mut self,
        snapshot: &Snapshot,
        normals: &AlarmThresholds,
        cleared_at: Option<Instant>,
    ) -> Self {
        self.finished_at = last_finished_at(snapshot).max(cleared_at);
        for alarm in &mut self.alarms {
            if alarm.is_rate_of_incident(self.finished_at) {
                alarm.drop_accepting_line();
            }
        }
        let recovering: Option<Vec<RecoveringRate>> = (self.alarms.iter())
            .map(|alarm| recovering_rate(alarm, snapshot, normals, self.finished_at?))
            .collect();
        // Beside any other alarm the incident is not over, so the rates stay alarms too.
        if let Some(recovering) = recovering {
            self.recovering = recovering;
            self.alarms.clear();
            self.level = Level::Ok;
        }
        self
    }
}

fn recovering_rate(
    alarm: &Alarm,
    snapshot: &Snapshot,
    normals: &AlarmThresholds,
    finished_at: Instant,
) -> Option<RecoveringRate> {
    if !alarm.is_rate_of_incident(Some(finished_at)) {
        return None;
    }
    let status = alarm.error_status()?;
    let rate = super::Rate::new(status, snapshot, normals)?;
    // A key that is refused again and again is a fault of its own, whatever the share is.
    if rate.describe_reused_key().is_some() || rate.minutes.read_until.is_some() {
        return None;
    }
    let trend = Trend {
        status,
        normals,
        finished_at,
        now: rate.minutes.judged_until(snapshot.db_now),
    };
    // The route whose rate is high, and all responses together, have to recover.
    trend.normal_since(rate.minutes)?;
    let (since, newest) = trend.normal_since(&rate.judged.minutes)?;
    Some(RecoveringRate {
        status,
        sentence: describe(&rate.judged, newest, since, snapshot.db_now)?,
    })
}

fn describe(
    rate: &JudgedRate<'_>,
    newest: ResponseCounts,
    since: Instant,
    now: Instant,
) -> Option<String> {
    Some(format!(
        "The rate of {} is recovering: {} since {}, but still {} {}.",
        rate.status.code(),
        format_tenths_as_percent(rate.status.share_of(newest)?),
        format_hh_mm_dated_unless_today(since, now),
        format_tenths_as_percent(rate.share()?),
        rate.describe_extent()
    ))
}

struct Trend<'n> {
    status: ErrorStatus,
    normals: &'n AlarmThresholds,
    finished_at: Instant,
    now: Instant,
}

impl Trend<'_> {
    /// Returns the start and the counts of the newest responses, if their share is normal and does not rise again. They
    /// cover a whole minute at least, because a few seconds may be normal by chance.
    fn normal_since(&self, minutes: &ResponseCountsPerMinute) -> Option<(Instant, ResponseCounts)> {
        let this_minute = start_of_minute(self.now);
        if self.is_raised(sum_from(minutes, this_minute))
            || self.is_raised(sum_from(minutes, self.finished_at))
        {
            return None;
        }
        let last_minute = Seconds(60).before(this_minute);
        let starts = minutes.iter().rev().map(|(start, _)| start);
        let (since, newest) = starts
            .filter(|start| *start <= last_minute)
            .map(|start| (start, sum_from(minutes, start)))
            .find(|(_, counts)| counts.requests >= QUIET_SAMPLE_SIZE)?;
        (!self.status.has_high_share(newest, self.normals)).then_some((since, newest))
    }

    /// A minute that has just begun has so few responses that a single error makes a high share.
    fn is_raised(&self, counts: ResponseCounts) -> bool {
        self.status.count_in(counts) > 1 && self.status.has_high_share(counts, self.normals)
    }
}

/// Sums the minutes that began at or after this time.
fn sum_from(minutes: &ResponseCountsPerMinute, from: Instant) -> ResponseCounts {
    let newer = minutes.iter().filter(|(start, _)| *start >= from);
    newer.fold(ResponseCounts::default(), |sum, (_, counts)| {
        sum.add_counts(counts)
    })
}
