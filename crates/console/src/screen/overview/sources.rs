//! The panel that says where the numbers come from, and how each source is doing.

use crate::data::ConsoleData;
use crate::screen::level::signed;
use crate::ui::{Line, StyleRole};
use monitor::alarm::{AlarmThresholds, Level, format_tenths_as_percent, signal_alarm_level};
use monitor::checking::FirstRead;
use monitor::responses::{ErrorStatus, JudgedRate, RateVerdict};
use monitor::snapshot::{ProviderHealth, Signal, Snapshot};
use payments::time::{Seconds, age, format_duration_for_prose, format_time_of_day};
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary};

/// An open transaction is shown from this age on, beside unresolved payments, which it may explain.
const LONG_TRANSACTION: Seconds = Seconds(60);

struct Source<'s> {
    level: Level,
    name: &'s str,
    state: String,
}

impl<'s> Source<'s> {
    fn new(level: Level, name: &'s str, state: impl Into<String>) -> Self {
        Self {
            level,
            name,
            state: state.into(),
        }
    }
}

/// Returns one line for each source, the worst first. None is better than `least`.
pub fn lines(data: &ConsoleData, snapshot: &Snapshot, least: Level) -> Vec<Line> {
    let mut all = vec![database(snapshot)];
    if !data.unresolved_records().is_empty() {
        all.extend(long_transaction(snapshot));
    }
    all.extend(
        snapshot
            .live
            .iter()
            .map(|summary| comparison(summary, snapshot)),
    );
    all.extend(snapshot.providers.value().into_iter().flatten().map(calls));
    all.extend(responses(data, snapshot));
    all.extend(backlog(data, snapshot, Signal::Webhooks, "not applied"));
    all.extend(backlog(data, snapshot, Signal::Outbox, "not published"));
    all.sort_by_key(|source| std::cmp::Reverse(source.level));
    all.into_iter()
        .map(|source| {
            signed(source.level.max(least), format!("{:<9} ", source.name))
                .append_styled(StyleRole::Dim, source.state)
        })
        .collect()
}

fn database(snapshot: &Snapshot) -> Source<'_> {
    let (level, state) = match (
        snapshot.warnings.first(),
        snapshot.signals.not_known_reason(),
    ) {
        (Some(warning), _) => (Level::NotKnown, warning.what.clone()),
        (None, Some(why)) => (Level::NotKnown, why.to_owned()),
        _ if snapshot.behind > Seconds(0) => (
            Level::Ok,
            format!(
                "standby, {} behind",
                format_duration_for_prose(snapshot.behind)
            ),
        ),
        _ => (Level::Ok, format!("polled in {} ms", snapshot.cost.millis)),
    };
    Source::new(level, "database", state)
}

fn long_transaction(snapshot: &Snapshot) -> Option<Source<'_>> {
    let open_for = age(
        snapshot.signal_count(Signal::Xmin)?.oldest?,
        snapshot.db_now,
    );
    let state = format!("open transaction, {}", format_duration_for_prose(open_for));
    (open_for >= LONG_TRANSACTION).then(|| Source::new(Level::Caution, "database", state))
}

fn comparison<'s>(summary: &'s LiveReconciliationSummary, snapshot: &Snapshot) -> Source<'s> {
    let (level, state) = match (
        &summary.status,
        summary.describe_compared_period(snapshot.db_now),
    ) {
        (
            LiveReconciliationStatus::NotKnown { why } | LiveReconciliationStatus::Partial { why },
            _,
        ) => (Level::NotKnown, why.clone()),
        (LiveReconciliationStatus::NotStarted, _) | (_, None) => {
            (Level::NotKnown, "checking".to_owned())
        }
        (_, Some(period)) if summary.expires_at.is_some_and(|at| at < snapshot.db_now) => {
            (Level::NotKnown, period)
        }
        (_, Some(period)) => (Level::Ok, period),
    };
    Source::new(level, summary.provider.as_str(), state)
}

/// The service's own calls to a provider. The provider's name already stands for the comparison of its charges.
fn calls(health: &ProviderHealth) -> Source<'_> {
    let all = format!("{} {} calls", health.calls, health.provider);
    let (level, calls) = match (health.timeouts, health.errors) {
        (0, 0) => (Level::Ok, all),
        (timeouts, 0) => (Level::Caution, format!("{timeouts} of {all} timed out")),
        (timeouts, errors) => (
            Level::Caution,
            format!("{} of {all} failed", timeouts.saturating_add(errors)),
        ),
    };
    let p95 = health.p95_ms.map_or_default(|ms| format!(", p95 {ms} ms"));
    Source::new(level, "service", calls + &p95)
}

fn responses(data: &ConsoleData, snapshot: &Snapshot) -> Vec<Source<'static>> {
    if snapshot.checking.contains(&FirstRead::Responses) {
        return vec![Source::new(Level::NotKnown, "responses", "checking")];
    }
    let Some(rates) = snapshot.rates.value() else {
        return Vec::from_iter(
            snapshot
                .rates
                .not_known_reason()
                .map(|why| Source::new(Level::NotKnown, "responses", why)),
        );
    };
    let normals = &data.setup.normals;
    // The last complete minute is not known if it began before the source was read.
    let until = rates.judged_until(snapshot.db_now);
    let is_read = rates
        .known_since
        .is_some_and(|since| since <= Seconds(120).before(snapshot.db_now));
    let mut all = vec![match rates
        .per_minute_series(2, until, |minute| minute.requests)
        .first()
    {
        Some(Some(count)) if is_read => {
            let normal = normals
                .get("answers")
                .map_or_default(|normal| format!(", normal {normal}"));
            let as_of = if age(until, snapshot.db_now) > Seconds(60) {
                format!(" as of {}", format_time_of_day(until))
            } else {
                String::new()
            };
            Source::new(
                Level::Ok,
                "responses",
                format!("{count}/min{as_of}{normal}"),
            )
        }
        Some(_) | None => Source::new(Level::NotKnown, "responses", "no whole minute read yet"),
    }];
    all.extend(server_errors(
        &JudgedRate::new(ErrorStatus::ServerError, rates, normals, snapshot.db_now),
        normals,
    ));
    all
}

fn server_errors(rate: &JudgedRate<'_>, normals: &AlarmThresholds) -> Option<Source<'static>> {
    let counts = rate.sample.counts;
    let share = rate.share().filter(|share| *share > 0)?;
    let unavailable = counts.per_mille_of_requests(counts.unavailable)?;
    let mut state = format!("{} are 5xx", format_tenths_as_percent(share));
    let level = match rate.verdict {
        _ if normals
            .get("503")
            .is_some_and(|normal| unavailable > *normal) =>
        {
            Level::Caution
        }
        RateVerdict::High => Level::Caution,
        RateVerdict::Good => Level::Ok,
        RateVerdict::TooFew => {
            state.push_str(", too few to judge");
            Level::NotKnown
        }
    };
    Some(Source::new(level, "responses", state))
}

fn backlog(
    data: &ConsoleData,
    snapshot: &Snapshot,
    signal: Signal,
    what: &str,
) -> Option<Source<'static>> {
    if snapshot.signals_off.contains_key(&signal) {
        return None;
    }
    Some(match snapshot.signal_count(signal) {
        Some(counted) if counted.count.lower_bound() > 0 => Source::new(
            signal_alarm_level(counted, &data.setup.normals),
            signal.as_str(),
            format!("{} {what}", counted.count),
        ),
        Some(_) if snapshot.warnings.is_empty() => {
            Source::new(Level::Ok, signal.as_str(), "no backlog")
        }
        Some(_) | None => Source::new(Level::NotKnown, signal.as_str(), "NOT KNOWN"),
    })
}
