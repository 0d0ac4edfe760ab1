//! The table of signals with their normal values and recent history, and the providers.

use ratatui::layout::Rect;

use super::axis::TimeAxis;
use super::style_for_alarm_level;
use crate::data::ConsoleData;
use crate::ui::widgets::spark::sparkline_text;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::alarm::{self, Level};
use monitor::snapshot::{Signal, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::rates::{ResponseCounts, ResponseCountsPerMinute};
use payments::rule::{RuleReport, RuleState};
use payments::text::wide::{Align, EndKeptOnTruncation, fit_to_width};
use payments::time::{Seconds, age, format_duration};

/// The number of bars in the sparkline that shows a monitored signal's recent history.
const SPARKLINE_BAR_COUNT: usize = 8;
/// An open transaction is shown from this age on, because it slows down polls.
const LONG_OPEN_TRANSACTION_THRESHOLD: Seconds = Seconds(60);

pub fn draw_metrics_table(
    data: &ConsoleData,
    snapshot: &Snapshot,
    axis: TimeAxis,
    canvas: &mut Canvas<'_>,
    area: Rect,
) {
    let charset = canvas.charset();
    let head = format!(
        "   {:<17}{:>7}  {:>7}   last {}",
        "SIGNAL",
        "now",
        "normal",
        axis.duration_label()
    );
    let mut lines = vec![Line::new(StyleRole::Dim, head)];
    for row in all_metric_rows(data, snapshot, axis) {
        let role = style_for_alarm_level(row.level);
        let sign = if row.level == Level::Ok {
            "  "
        } else {
            row.level.line_marker()
        };
        let name = fit_to_width(
            row.name,
            17,
            Align::Left,
            EndKeptOnTruncation::Start,
            charset,
        );
        let bars = if row.bars.is_empty() {
            String::new()
        } else {
            sparkline_text(
                &row.bars,
                SPARKLINE_BAR_COUNT,
                row.full,
                data.setup.look.glyphs,
            )
        };
        let quiet = if row.level == Level::Ok {
            StyleRole::Dim
        } else {
            role
        };
        lines.push(
            Line::new(role, format!("{sign} {name}{:>7}", row.now))
                .append_styled(StyleRole::Dim, format!("  {:>7}   ", row.normal))
                .append_styled(quiet, bars),
        );
    }
    let providers = provider_table_lines(snapshot);
    let room = usize::from(area.height).saturating_sub(lines.len() + 1);
    if !providers.is_empty() && room > providers.len() {
        lines.push(Line::empty());
        lines.extend(providers);
    }
    canvas.draw_lines(area, &lines);
}

struct MetricTableRow {
    level: Level,
    name: &'static str,
    now: String,
    normal: String,
    bars: Vec<Option<u64>>,
    /// The smallest value that a full-height bar of the sparkline can stand for.
    full: u64,
}

impl MetricTableRow {
    fn with_unknown_value(name: &'static str) -> Self {
        Self {
            level: Level::NotKnown,
            name,
            now: "?".into(),
            normal: String::new(),
            bars: Vec::new(),
            full: 0,
        }
    }
}

fn all_metric_rows(data: &ConsoleData, snapshot: &Snapshot, axis: TimeAxis) -> Vec<MetricTableRow> {
    let names = [
        (Signal::Stuck, "stuck"),
        (Signal::Unknown, "unknown outcome"),
        (Signal::Pending, "pending too long"),
        (Signal::Outbox, "outbox backlog"),
        (Signal::Webhooks, "webhook backlog"),
        (Signal::Escalated, "escalated"),
        (Signal::Xmin, "open transaction"),
    ];
    let mut rows: Vec<MetricTableRow> = names
        .into_iter()
        .filter_map(|(signal, name)| metric_row_for_signal(data, snapshot, axis, signal, name))
        .collect();
    match &snapshot.rates {
        DatabaseQueryOutcome::Known { value, .. } => {
            rows.extend(http_error_rate_rows(data, value, axis));
        }
        DatabaseQueryOutcome::NotKnown { .. } => {
            rows.push(MetricTableRow::with_unknown_value("responses"));
        }
        DatabaseQueryOutcome::Off { .. } => {}
    }
    rows.push(rule_violation_table_row(&snapshot.rules));
    rows
}

/// Returns the Overview's table row for a monitored signal, such as the number of stuck records. Returns `None` if the
/// table mapping does not supply the signal, or if it is a secondary signal whose count is zero.
fn metric_row_for_signal(
    data: &ConsoleData,
    snapshot: &Snapshot,
    axis: TimeAxis,
    signal: Signal,
    name: &'static str,
) -> Option<MetricTableRow> {
    if snapshot.signals_off.contains_key(&signal) {
        return None;
    }
    // A count of zero is not trusted while rows may be hidden or stale.
    let counted = snapshot
        .signal_count(signal)
        .filter(|pulse| pulse.count.lower_bound() > 0 || snapshot.warnings.is_empty());
    let Some(pulse) = counted else {
        return (signal != Signal::Xmin).then(|| MetricTableRow::with_unknown_value(name));
    };
    let main = matches!(signal, Signal::Stuck | Signal::Unknown);
    let mut now = pulse.count.format_compact();
    if signal == Signal::Xmin {
        let old = pulse
            .oldest
            .map(|start| age(start, snapshot.db_now))
            .filter(|old| *old >= LONG_OPEN_TRANSACTION_THRESHOLD)?;
        now = format_duration(old);
    } else if !main && pulse.count.lower_bound() == 0 {
        return None;
    }
    let records: Vec<_> = match signal {
        Signal::Stuck => snapshot.stuck.value().into_iter().flatten().collect(),
        // On a team's own tables, every open payment that is late.
        Signal::Unknown if snapshot.signals_off.contains_key(&Signal::Pending) => data
            .unresolved_records()
            .into_iter()
            .filter(|record| record.payment_status.is_some())
            .collect(),
        Signal::Unknown => {
            let unknown = data.unresolved_records().into_iter();
            unknown
                .filter(|record| {
                    record.payment_status == Some(payments::payment::PaymentStatus::Unknown)
                })
                .collect()
        }
        Signal::Pending | Signal::Outbox | Signal::Webhooks | Signal::Escalated | Signal::Xmin => {
            Vec::new()
        }
    };
    let whole =
        u64::try_from(records.len()).is_ok_and(|listed| listed >= pulse.count.lower_bound());
    let bars = if main && whole {
        axis.cumulative_record_counts(&records, None, SPARKLINE_BAR_COUNT)
    } else {
        Vec::new()
    };
    let normal = data.setup.normals.get(signal.as_str()).map_or_else(
        || if main { "0".into() } else { String::new() },
        ToString::to_string,
    );
    Some(MetricTableRow {
        level: alarm::signal_alarm_level(pulse, &data.setup.normals),
        name,
        now,
        normal,
        bars,
        full: 4,
    })
}

fn http_error_rate_rows(
    data: &ConsoleData,
    rates: &ResponseCountsPerMinute,
    axis: TimeAxis,
) -> Vec<MetricTableRow> {
    type ResponseCountSelector = fn(ResponseCounts) -> u64;
    let kinds: [(&'static str, &str, ResponseCountSelector); 3] = [
        ("409 key in use", "409", |minute| minute.conflict),
        ("422 other content", "422", |minute| minute.mismatch),
        ("503 try again", "503", |minute| minute.unavailable),
    ];
    let sum = rates.sum_within_window(Seconds(300), axis.to);
    let mut rows: Vec<MetricTableRow> = kinds
        .into_iter()
        .map(|(name, word, pick)| {
            let share = sum.per_mille_of_requests(pick(sum));
            let normal = data.setup.normals.get(word).copied();
            let level = if normal.is_some_and(|normal| share > Some(normal)) {
                Level::Caution
            } else {
                Level::Ok
            };
            let bars = axis.response_counts_by_bucket(rates, SPARKLINE_BAR_COUNT, |minute| {
                minute.per_mille_of_requests(pick(minute)).unwrap_or(0)
            });
            // The scale goes up to at least 2 %, so that a low rate does not look alarming.
            MetricTableRow {
                level,
                name,
                now: share.map_or_else(|| "none".to_owned(), format_tenths_as_percent),
                normal: normal.map_or_else(String::new, |normal| {
                    format!("<{}", format_tenths_as_percent(normal))
                }),
                bars,
                full: 20,
            }
        })
        .collect();
    let requests =
        axis.response_counts_by_bucket(rates, SPARKLINE_BAR_COUNT, |minute| minute.requests);
    // Show the last complete minute. It is not known if it began before the source was read.
    let whole = Seconds(120).before(axis.to);
    let known = rates.known_since.is_some_and(|since| since <= whole);
    let last = rates
        .per_minute_series(2, axis.to, |minute| minute.requests)
        .first()
        .copied()
        .flatten()
        .filter(|_| known);
    let normal = data
        .setup
        .normals
        .get("answers")
        .map_or_else(String::new, ToString::to_string);
    let now = last.map_or_else(|| "?".into(), |last| last.to_string());
    rows.push(MetricTableRow {
        level: Level::Ok,
        name: "responses/min",
        now,
        normal,
        bars: requests,
        full: 1,
    });
    rows
}

fn rule_violation_table_row(reports: &[RuleReport]) -> MetricTableRow {
    let count = |wanted: fn(&RuleState) -> bool| {
        reports
            .iter()
            .filter(|report| wanted(&report.state))
            .count()
    };
    let (broken, unjudged) = (
        count(|state| matches!(state, RuleState::Violated { .. })),
        count(|state| matches!(state, RuleState::NotKnown { .. })),
    );
    let asked = count(|state| !matches!(state, RuleState::Off { .. }));
    let level = match (broken, unjudged) {
        (0, 0) if asked > 0 => Level::Ok,
        (0, _) => return MetricTableRow::with_unknown_value("rules violated"),
        _ => Level::Critical,
    };
    let normal = format!("of {asked}");
    MetricTableRow {
        level,
        name: "rules violated",
        now: broken.to_string(),
        normal,
        bars: Vec::new(),
        full: 0,
    }
}

fn format_tenths_as_percent(tenths: u64) -> String {
    format!("{}.{}%", tenths / 10, tenths % 10)
}

fn provider_table_lines(snapshot: &Snapshot) -> Vec<Line> {
    let Some(providers) = snapshot
        .providers
        .value()
        .filter(|all| all.len() > 1 || all.iter().any(|one| one.timeouts > 0))
    else {
        return vec![];
    };
    let head = format!(
        "   {:<17}{:>7}  {:>7}   p95",
        "PROVIDER", "calls", "timeout"
    );
    let mut lines = vec![Line::new(StyleRole::Dim, head)];
    lines.extend(providers.iter().map(|provider| {
        let p95 = provider
            .p95_ms
            .map_or_else(|| "not known".into(), |ms| format!("{ms} ms"));
        let name = fit_to_width(
            provider.provider.as_str(),
            17,
            Align::Left,
            EndKeptOnTruncation::Start,
            payments::text::glyphs::Charset::Unicode,
        );
        let late = if provider.timeouts > 0 {
            StyleRole::Caution
        } else {
            StyleRole::Normal
        };
        let sign = if provider.timeouts > 0 { " !" } else { "  " };
        Line::new(late, format!("{sign} "))
            .append_plain(format!("{name}{:>7}", provider.calls))
            .append_styled(late, format!("  {:>7}", provider.timeouts))
            .append_plain(format!("   {p95}"))
    }));
    lines
}
