//! The table of signals with their normal values and recent history, the providers, and this
//! console's database load.

use ratatui::layout::Rect;

use super::axis::Axis;
use super::level_role;
use crate::ui::layout::{bottom, top};
use crate::ui::widgets::spark::bars;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use monitor::alarm::{self, Level};
use monitor::snapshot::{Signal, Snapshot};
use payments::answer::Answer;
use payments::rates::{Minute, Rates};
use payments::rule::{RuleReport, RuleState};
use payments::text::wide::{Align, Keep, fit};
use payments::time::{Seconds, age, format_duration};

/// The number of bars in a signal's history.
const BARS: usize = 8;
/// An open transaction is shown from this age on, because it slows down polls.
const OLD_TRANSACTION: Seconds = Seconds(60);

pub fn view(world: &World, snapshot: &Snapshot, axis: Axis, canvas: &mut Canvas<'_>, area: Rect) {
    let charset = canvas.charset();
    let head = format!(
        "   {:<17}{:>7}  {:>7}   last {}",
        "SIGNAL",
        "now",
        "normal",
        axis.label()
    );
    let mut lines = vec![Line::new(Role::Dim, head)];
    for row in rows(world, snapshot, axis) {
        let role = level_role(row.level);
        let sign = if row.level == Level::Ok {
            "  "
        } else {
            row.level.sign()
        };
        let name = fit(row.name, 17, Align::Left, Keep::Start, charset);
        let bars = if row.bars.is_empty() {
            String::new()
        } else {
            bars(&row.bars, BARS, row.full, world.setup.look.glyphs)
        };
        let quiet = if row.level == Level::Ok {
            Role::Dim
        } else {
            role
        };
        lines.push(
            Line::new(role, format!("{sign} {name}{:>7}", row.now))
                .and(Role::Dim, format!("  {:>7}   ", row.normal))
                .and(quiet, bars),
        );
    }
    let providers = providers(snapshot);
    let room = usize::from(area.height).saturating_sub(lines.len() + 1);
    if !providers.is_empty() && room > providers.len() {
        lines.push(Line::empty());
        lines.extend(providers);
    }
    let cost = console(world, snapshot);
    let (upper, last) = bottom(area, u16::try_from(cost.len()).unwrap_or(1));
    if lines.len() < usize::from(upper.height) {
        canvas.lines(last, &cost);
        canvas.lines(upper, &lines);
    } else {
        canvas.lines(top(area, area.height).0, &lines);
    }
}

struct Row {
    level: Level,
    name: &'static str,
    now: String,
    normal: String,
    bars: Vec<Option<u64>>,
    /// The minimum value of a full bar.
    full: u64,
}

impl Row {
    fn not_known(name: &'static str) -> Self {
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

fn rows(world: &World, snapshot: &Snapshot, axis: Axis) -> Vec<Row> {
    let names = [
        (Signal::Stuck, "stuck"),
        (Signal::Unknown, "unknown outcome"),
        (Signal::Pending, "pending too long"),
        (Signal::Outbox, "outbox backlog"),
        (Signal::Webhooks, "webhook backlog"),
        (Signal::Escalated, "escalated"),
        (Signal::Xmin, "open transaction"),
    ];
    let mut rows: Vec<Row> = names
        .into_iter()
        .filter_map(|(signal, name)| pulse(world, snapshot, axis, signal, name))
        .collect();
    match &snapshot.rates {
        Answer::Known { value, .. } => rows.extend(rates(world, value, axis)),
        Answer::NotKnown { .. } => rows.push(Row::not_known("responses")),
        Answer::Off { .. } => {}
    }
    rows.push(rules(&snapshot.rules));
    rows
}

/// Returns a signal's row, or `None` if the signal is not mapped or is a secondary signal at zero.
fn pulse(
    world: &World,
    snapshot: &Snapshot,
    axis: Axis,
    signal: Signal,
    name: &'static str,
) -> Option<Row> {
    if snapshot.signals_off.contains_key(&signal) {
        return None;
    }
    // A count of zero is not trusted while rows may be hidden or stale.
    let counted = snapshot
        .signal_count(signal)
        .filter(|pulse| pulse.count.least() > 0 || snapshot.warnings.is_empty());
    let Some(pulse) = counted else {
        return (signal != Signal::Xmin).then(|| Row::not_known(name));
    };
    let main = matches!(signal, Signal::Stuck | Signal::Unknown);
    let mut now = pulse.count.short();
    if signal == Signal::Xmin {
        let old = pulse
            .oldest
            .map(|start| age(start, snapshot.db_now))
            .filter(|old| *old >= OLD_TRANSACTION)?;
        now = format_duration(old);
    } else if !main && pulse.count.least() == 0 {
        return None;
    }
    let records: Vec<_> = match signal {
        Signal::Stuck => snapshot.stuck.value().into_iter().flatten().collect(),
        // On a team's own tables, every open payment that is late.
        Signal::Unknown if snapshot.signals_off.contains_key(&Signal::Pending) => world
            .waiting()
            .into_iter()
            .filter(|record| record.payment_status.is_some())
            .collect(),
        Signal::Unknown => {
            let unknown = world.waiting().into_iter();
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
    let whole = u64::try_from(records.len()).is_ok_and(|listed| listed >= pulse.count.least());
    let bars = if main && whole {
        axis.began(&records, None, BARS)
    } else {
        Vec::new()
    };
    let normal = world.setup.normals.get(signal.as_str()).map_or_else(
        || if main { "0".into() } else { String::new() },
        ToString::to_string,
    );
    Some(Row {
        level: alarm::level_of(pulse, &world.setup.normals),
        name,
        now,
        normal,
        bars,
        full: 4,
    })
}

fn rates(world: &World, rates: &Rates, axis: Axis) -> Vec<Row> {
    type Pick = fn(Minute) -> u64;
    let kinds: [(&'static str, &str, Pick); 3] = [
        ("409 key in use", "409", |minute| minute.conflict),
        ("422 other content", "422", |minute| minute.mismatch),
        ("503 try again", "503", |minute| minute.unavailable),
    ];
    let sum = rates.over(Seconds(300), axis.to);
    let mut rows: Vec<Row> = kinds
        .into_iter()
        .map(|(name, word, pick)| {
            let share = sum.share(pick(sum));
            let normal = world.setup.normals.get(word).copied();
            let level = if normal.is_some_and(|normal| share > Some(normal)) {
                Level::Caution
            } else {
                Level::Ok
            };
            let bars = axis.per_minute(rates, BARS, |minute| {
                minute.share(pick(minute)).unwrap_or(0)
            });
            // The scale goes up to at least 2 %, so that a low rate does not look alarming.
            Row {
                level,
                name,
                now: share.map_or_else(|| "none".to_owned(), percent),
                normal: normal.map_or_else(String::new, |normal| format!("<{}", percent(normal))),
                bars,
                full: 20,
            }
        })
        .collect();
    let requests = axis.per_minute(rates, BARS, |minute| minute.requests);
    // Show the last complete minute. It is not known if it began before the source was read.
    let whole = Seconds(120).before(axis.to);
    let known = rates.known_since.is_some_and(|since| since <= whole);
    let last = rates
        .series(2, axis.to, |minute| minute.requests)
        .first()
        .copied()
        .flatten()
        .filter(|_| known);
    let normal = world
        .setup
        .normals
        .get("answers")
        .map_or_else(String::new, ToString::to_string);
    let now = last.map_or_else(|| "?".into(), |last| last.to_string());
    rows.push(Row {
        level: Level::Ok,
        name: "responses/min",
        now,
        normal,
        bars: requests,
        full: 1,
    });
    rows
}

fn rules(reports: &[RuleReport]) -> Row {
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
        (0, _) => return Row::not_known("rules violated"),
        _ => Level::Critical,
    };
    let normal = format!("of {asked}");
    Row {
        level,
        name: "rules violated",
        now: broken.to_string(),
        normal,
        bars: Vec::new(),
        full: 0,
    }
}

fn percent(tenths: u64) -> String {
    format!("{}.{}%", tenths / 10, tenths % 10)
}

fn providers(snapshot: &Snapshot) -> Vec<Line> {
    let Some(providers) = snapshot
        .providers
        .value()
        .filter(|providers| !providers.is_empty())
    else {
        return vec![];
    };
    let head = format!(
        "   {:<17}{:>7}  {:>7}   p95",
        "PROVIDER", "calls", "timeout"
    );
    let mut lines = vec![Line::new(Role::Dim, head)];
    lines.extend(providers.iter().map(|provider| {
        let p95 = provider
            .p95_ms
            .map_or_else(|| "not known".into(), |ms| format!("{ms} ms"));
        let name = fit(
            provider.provider.as_str(),
            17,
            Align::Left,
            Keep::Start,
            payments::text::glyphs::Charset::Unicode,
        );
        let late = if provider.timeouts > 0 {
            Role::Caution
        } else {
            Role::Normal
        };
        let sign = if provider.timeouts > 0 { " !" } else { "  " };
        Line::new(late, format!("{sign} "))
            .then(format!("{name}{:>7}", provider.calls))
            .and(late, format!("  {:>7}", provider.timeouts))
            .then(format!("   {p95}"))
    }));
    lines
}

/// Describes this console's load on the database, and any excess privileges.
fn console(world: &World, snapshot: &Snapshot) -> Vec<Line> {
    let cost = snapshot.cost;
    let poll = format!(
        "   this console: {} queries, {} ms every {} s",
        cost.queries, cost.millis, world.setup.poll_every.0
    );
    let mut lines = vec![Line::new(Role::Dim, poll)];
    let excess = world
        .facts
        .as_ref()
        .and_then(|facts| facts.excess_rights.value())
        .filter(|excess| !excess.is_empty());
    if let Some(excess) = excess {
        lines.push(Line::new(
            Role::Caution,
            format!(
                " ! the role has more privileges than it needs: {}",
                excess.join(", ")
            ),
        ));
    }
    lines
}
