//! Alarms for high shares of 409, 422 and 5xx, and for a key that gets 422 again and again.
//!
//! A warning suggests the line of `[normal]` that would accept the current rate. It suggests none if the rate may be the
//! sign of an incident: beside another alarm, while one key is refused repeatedly, or if payments were finished while the
//! rate was high.

use std::collections::BTreeMap;

use super::{Alarm, AlarmThresholds, Consequence, Level};
use crate::rates::ResponseCountsPerMinute;
use crate::responses::{ErrorStatus, HOUR, JudgedRate, RateVerdict, ResponseSample};
use crate::snapshot::{REJECTED_CLIENTS_WINDOW, RejectedClient, Snapshot};
use payments::ids::Scope;
use payments::time::{Instant, Seconds};

mod recovery;

pub use recovery::RecoveringRate;

/// One status, and all that its alarm is made from.
struct Rate<'s> {
    judged: JudgedRate<'s>,
    /// The counts of all routes.
    minutes: &'s ResponseCountsPerMinute,
    clients: &'s [RejectedClient],
    normals: &'s AlarmThresholds,
    now: Instant,
}

pub(super) fn rate_alarms(snapshot: &Snapshot, normals: &AlarmThresholds) -> Vec<Alarm> {
    let statuses = [
        ErrorStatus::Mismatch,
        ErrorStatus::Conflict,
        ErrorStatus::ServerError,
    ];
    let alarm = |status| Rate::new(status, snapshot, normals)?.alarm();
    statuses.into_iter().filter_map(alarm).collect()
}

/// Takes the line of `[normal]` out of a rate's alarm if something else is wrong, or was while that rate was high. The
/// line would then silence the sign of a real incident.
pub(super) fn withhold_accepting_lines(snapshot: &Snapshot, alarms: &mut [Alarm]) {
    let has_other_alarm = alarms.iter().any(|alarm| alarm.error_status().is_none());
    let finished_at = recovery::last_finished_at(snapshot);
    for alarm in alarms {
        if has_other_alarm || alarm.is_rate_of_incident(finished_at) {
            alarm.drop_accepting_line();
        }
    }
}

impl<'s> Rate<'s> {
    fn new(
        status: ErrorStatus,
        snapshot: &'s Snapshot,
        normals: &'s AlarmThresholds,
    ) -> Option<Self> {
        let minutes = snapshot.rates.value()?;
        Some(Self {
            judged: JudgedRate::new(status, minutes, normals, snapshot.db_now),
            minutes,
            clients: snapshot.offenders.value().map_or(&[], Vec::as_slice),
            normals,
            now: snapshot.db_now,
        })
    }

    fn alarm(&self) -> Option<Alarm> {
        let is_high = self.judged.verdict == RateVerdict::High;
        let reused_key = self.describe_reused_key();
        if !is_high && reused_key.is_none() {
            return None;
        }
        let code = self.judged.status.code();
        let count = self.judged.count();
        let share = self.judged.share()?;
        let since = self.start();
        // No line of `[normal]` accepts a key that is refused again and again.
        let may_be_usual = reused_key.is_none();
        let mut sentences = Vec::from_iter(reused_key.or_else(|| self.describe_main_client()));
        if since.is_some_and(|since| self.is_start_of_data(since)) {
            sentences.push("The rate is high as far back as it was read.".to_owned());
        }
        let facts = sentences.join(" ");
        let consequence = if may_be_usual {
            let advice = self.describe_accepting_line();
            Consequence::MayBeUsual { facts, advice }
        } else {
            Consequence::Other(facts)
        };
        let what = format!(
            "{count} requests {} ({code}, {} {})",
            self.fate(),
            format_tenths_as_percent(share),
            self.judged.describe_extent()
        );
        Some(Alarm {
            count,
            since,
            consequence: Some(consequence),
            ..Alarm::new(code, Level::Caution, what, self.next_step())
        })
    }

    fn describe_accepting_line(&self) -> String {
        let status = self.judged.status;
        let all = ResponseSample::new(self.minutes, self.now);
        let share = status.share_of(all.counts).unwrap_or(0);
        // A rate varies, so the line leaves room for a fifth more.
        let accepted = (share + share / 5 + 1).next_multiple_of(10).min(1_000);
        let code = status.code();
        let line = format!("If this rate is usual, set {code} = {accepted} in [normal]");
        if self.is_about_payments() {
            return format!("{line}.");
        }
        let setting = match &self.minutes.origin {
            Some(origin) if origin.lines.is_some() => "`paths` in [responses]",
            Some(_) => "the query",
            None => "`only` in the mapping",
        };
        format!(
            "{line}, which is a share of all routes. To judge only your payment routes, name them in {setting}."
        )
    }

    /// Whether the team has said that these are payment requests. Elsewhere a 409 or a 422 need not be about a key.
    fn is_about_payments(&self) -> bool {
        self.judged.route.is_none()
            && (self.minutes.origin.is_none() || self.minutes.routes.is_empty())
    }

    fn fate(&self) -> &'static str {
        match self.judged.status {
            ErrorStatus::Conflict | ErrorStatus::Mismatch if !self.is_about_payments() => "refused",
            ErrorStatus::Conflict => "refused because their key is still in use",
            ErrorStatus::Mismatch => "refused because their key was reused with another payload",
            ErrorStatus::ServerError => "failed with a server error",
        }
    }

    fn next_step(&self) -> &'static str {
        match self.judged.status {
            ErrorStatus::Conflict | ErrorStatus::Mismatch if !self.is_about_payments() => {
                "Tab 4 shows the routes and clients that are refused."
            }
            ErrorStatus::Conflict => {
                "Tab 4 shows which clients retry which keys. Do not touch records whose lease is still active."
            }
            ErrorStatus::Mismatch => {
                "Tab 4 shows the client. Ask its team to use a new key for each payment. If rule I15 is \
                 violated too, the fault is in the service."
            }
            ErrorStatus::ServerError => {
                "Read the service's error log. A request that failed may still have been charged."
            }
        }
    }

    fn recent_clients(&self) -> impl Iterator<Item = &RejectedClient> {
        self.clients
            .iter()
            .filter(|client| client.last_at >= self.judged.sample.since)
    }

    fn describe_reused_key(&self) -> Option<String> {
        if self.judged.status != ErrorStatus::Mismatch
            || self.judged.sample.counts.mismatch < RejectedClient::REUSED_KEY_MISMATCHES
        {
            return None;
        }
        let client = self
            .recent_clients()
            .filter(|client| client.has_reused_key())
            .max_by_key(|client| client.mismatches)?;
        Some(match client.name() {
            Some(name) => format!("One key of {name} was refused repeatedly."),
            None => "One key was refused repeatedly.".to_owned(),
        })
    }

    /// Names the client that got more than half of all these refusals.
    fn describe_main_client(&self) -> Option<String> {
        let mut listed: u64 = 0;
        let mut by_name: BTreeMap<&Scope, u64> = BTreeMap::new();
        for client in self.clients {
            listed = listed.saturating_add(client.count(self.judged.status));
            if let Some(name) = client.name() {
                let sum = by_name.entry(name).or_default();
                *sum = sum.saturating_add(client.count(self.judged.status));
            }
        }
        // A replaced query may list only a part of the refusals.
        let counted = self
            .minutes
            .sum_within_window(REJECTED_CLIENTS_WINDOW, self.now);
        let all = listed.max(self.judged.status.count_in(counted));
        let (name, count) = by_name.into_iter().max_by_key(|(_, count)| *count)?;
        let is_still_refused = self
            .recent_clients()
            .any(|client| client.scope == *name && client.count(self.judged.status) > 0);
        (is_still_refused && count > all / 2)
            .then(|| format!("Client {name} got {count} of the last {all}."))
    }

    /// Returns the first minute of the newest run of minutes with a high share.
    fn start(&self) -> Option<Instant> {
        let mut start = None;
        for (minute, counts) in self.judged.minutes.iter().rev() {
            if self.judged.status.has_high_share(counts, self.normals) {
                start = Some(minute);
            } else if counts.requests > 0 && minute < self.judged.sample.since {
                break;
            }
        }
        start
    }

    fn is_start_of_data(&self, minute: Instant) -> bool {
        let oldest = self.minutes.known_since.max(Some(HOUR.before(self.now)));
        Some(Seconds(60).before(minute)) < oldest
    }
}

pub fn format_tenths_as_percent(tenths: u64) -> String {
    format!("{}.{}%", tenths / 10, tenths % 10)
}
