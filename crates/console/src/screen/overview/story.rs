//! The Overview's summary: what is wrong, why, what to do, and the result of live reconciliation.

use super::next_step::next_step;
use super::{Item, Row, level_role};
use crate::place::ScreenId;
use crate::retry_text;
use crate::ui::{Line, Role};
use crate::world::World;
use crate::world::latest_poll::Freshness;
use crate::world::open_payments::Selection;
use monitor::alarm::{self, Alarm, Assessment, Level, MAY_BE_CHARGED, UNKNOWN_OUTCOME};
use monitor::approvals::waiting_sentence;
use monitor::cause::{self, Group};
use monitor::snapshot::{ChangeEvent, Signal, Snapshot};
use monitor::store_error::StoreError;
use monitor::survey::Split;
use monitor::trend::History;
use payments::rule::RuleReport;
use payments::text::glyphs::Charset;
use payments::time::{self, Instant, Now, Seconds, age, clock, spoken};

mod others;
mod states;

/// The maximum number of causes shown.
const CAUSES: usize = 3;
/// The maximum number of changes shown.
const CHANGES: usize = 3;
/// The maximum length of a badge, so that it can be read at a glance.
const BADGE: usize = 48;
/// The width of a label.
const LABEL: usize = 14;
/// The maximum length of a cause or a change.
const LONGEST: usize = 110;

/// Returns the items that Enter can open, in screen order.
pub fn items(world: &World) -> Vec<Item> {
    let Some(snapshot) = world.snapshot() else {
        return vec![];
    };
    let mut items = Vec::new();
    for item in rows(world, usize::MAX, Now(snapshot.db_now))
        .into_iter()
        .filter_map(|row| row.item)
    {
        if !items.contains(&item) {
            items.push(item);
        }
    }
    items
}

pub(super) fn item_of(alarm: &Alarm) -> Option<Item> {
    if let Some(rule) = &alarm.rule {
        return Some(Item::Rule(rule.clone()));
    }
    if alarm.is_waiting_for_service() {
        return Some(Item::Screen(ScreenId::LOG));
    }
    if alarm.is_settlement() {
        return Some(Item::Screen(ScreenId::SETTLEMENT));
    }
    let Some(signal) = alarm.signal else {
        return alarm
            .is_spike()
            .then_some(Item::Screen(ScreenId::CONFLICTS));
    };
    let screen = match signal {
        Signal::Stuck => ScreenId::STUCK,
        Signal::Unknown | Signal::Pending => ScreenId::UNKNOWN,
        Signal::Escalated => ScreenId::LOG,
        Signal::Outbox | Signal::Webhooks | Signal::Xmin => return None,
    };
    Some(Item::Screen(screen))
}

/// Returns all rows, wrapped to `width`.
pub fn rows(world: &World, width: usize, now: Now) -> Vec<Row> {
    let Some((snapshot, assessment)) = world.assessed() else {
        return nothing_yet(world);
    };
    let at = world.db_now(now);
    let old = instead(world, snapshot, now);
    let split = world.split();
    let mut story = Story {
        rows: Vec::new(),
        width,
    };
    match assessment.shown().first() {
        None => {
            story.calm(world, assessment, old);
            story.states(world, snapshot, &split);
        }
        Some(first) => {
            story.headline(&with_states(world, assessment, first, &split));
            story.facts(
                assessment,
                first,
                at,
                trend(world, first, at).filter(|_| old.is_none()),
            );
            if assessment.waiting.is_some() {
                story.states(world, snapshot, &split);
                story.why(world, snapshot, at);
            } else if !first.is_waiting_for_service() {
                story.before(first, snapshot);
            }
        }
    }
    let step = next_step(world, &split).filter(|_| old.is_none());
    if let Some(old) = old {
        story.labelled("DO", Line::plain(old), None);
    } else if let Some(step) = &step {
        story.labelled("DO", step.line(), step.item.as_ref());
        if let Some(off) =
            cause::recoverer_switched_off(snapshot).filter(|_| assessment.waiting.is_some())
        {
            let who = off.who.as_deref().unwrap_or("its owner");
            let then = format!("then ask {who} whether the recoverer can run again");
            story.labelled("", Line::plain(then), None);
        }
    }
    story.runbooks(world, assessment);
    let is_another_alarm = assessment.alarms.iter().any(Alarm::is_waiting_for_service);
    if let Some(remark) = alarm::decided::remark(snapshot, assessment).filter(|_| !is_another_alarm)
    {
        let line = Line::new(Role::Info, format!(" i {remark}. See tab ")).and(Role::Key, "8");
        story.wrapped(&line, 3, None);
    }
    story.others(world, snapshot, assessment);
    // A clean reconciliation is hidden when stale, and goes last so that it pushes no alarm off a
    // small screen.
    if old.is_none() {
        story.agreement(world, snapshot, &split, at);
    }
    story.set_aside(snapshot, &split);
    for remark in &snapshot.remarks {
        story.wrapped(&Line::new(Role::Info, format!(" i {remark}")), 3, None);
    }
    let is_next = step.is_some_and(|step| matches!(step.item, Some(Item::Approval(..))));
    if let Some(waits) = waiting_sentence(snapshot, at).filter(|_| !is_next) {
        story.push(
            Line::new(Role::Info, format!(" i {waits}. See tab ")).and(Role::Key, "8"),
            None,
        );
    }
    if let Some(line) = retry_text::overview_line(world, snapshot, now) {
        story.push(line, None);
    }
    story.rows
}

/// Brings the alarm about stuck payments up to date with what the provider has said about them.
fn with_states(world: &World, assessment: &Assessment, alarm: &Alarm, split: &Split) -> Alarm {
    let mut alarm = alarm.clone();
    if assessment.waiting.is_none() {
        return alarm;
    }
    if !split.shares.is_empty() || !world.has_records() {
        alarm.what = alarm.what.replace(&format!(" or {UNKNOWN_OUTCOME}"), "");
        alarm.what = alarm.what.replace(UNKNOWN_OUTCOME, "stuck");
    }
    if split.shares.keys().any(|state| state.is_charged()) {
        alarm.consequence = alarm
            .consequence
            .replace(MAY_BE_CHARGED, "Customers were charged.");
    }
    alarm
}

fn nothing_yet(world: &World) -> Vec<Row> {
    let unfit = matches!(
        world.latest_poll.errors.back().map(|last| &last.why),
        Some(StoreError::CannotAnswer { .. })
    );
    let next = if unfit {
        "press q to quit, then run: unstuck init"
    } else {
        "wait for the first poll, or run: unstuck doctor"
    };
    let badge =
        Line::new(Role::BadgeUnknown, " ? NOT KNOWN ").then("   No data from the database yet.");
    [
        badge,
        Line::empty(),
        Line::new(Role::Heading, "DO   ").then(next),
    ]
    .map(|line| Row { line, item: None })
    .into()
}

/// Returns the advice for a stale snapshot, which replaces the advice of its alarms.
fn instead(world: &World, snapshot: &Snapshot, now: Now) -> Option<&'static str> {
    match world.freshness(now) {
        Freshness::Lost(_) => {
            Some("check the database first. The console keeps reconnecting; press r to try now.")
        }
        Freshness::Stale(_) if snapshot.behind > Seconds(0) => {
            Some("connect to the primary. This standby is lagging, so the numbers are old.")
        }
        Freshness::Stale(_) => Some("wait for the next poll; the numbers are old."),
        Freshness::Paused(_) => Some("the display is paused. Press p to return to live data."),
        Freshness::Waiting | Freshness::Fresh(_) | Freshness::Ageing(_) => None,
    }
}

struct Story {
    rows: Vec<Row>,
    width: usize,
}

impl Story {
    fn push(&mut self, line: Line, item: Option<Item>) {
        self.rows.push(Row { line, item });
    }

    /// Adds a line, wrapped with this indent.
    fn wrapped(&mut self, line: &Line, indent: usize, item: Option<&Item>) {
        let rows = line.wrap(self.width.saturating_sub(3), indent, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| Row {
            line,
            item: item.cloned(),
        }));
    }

    fn labelled(&mut self, label: &str, words: Line, item: Option<&Item>) {
        self.wrapped(
            &Line::new(Role::Heading, format!("{label:<5}")).join(words),
            5,
            item,
        );
    }

    fn heading(&mut self, words: &str, more: &str) {
        self.push(Line::empty(), None);
        self.push(
            Line::new(Role::Heading, words).and(Role::Dim, format!("   {more}")),
            None,
        );
    }

    fn headline(&mut self, first: &Alarm) {
        let (badge, role) = match first.level {
            Level::Critical => ("!!", Role::BadgeCritical),
            Level::Caution => (" !", Role::BadgeCaution),
            // The sentence already says NOT KNOWN.
            Level::NotKnown | Level::Ok => {
                return self.alarm(first.level, &first.sentence(), "", None);
            }
        };
        let short = first.what.chars().count() <= BADGE;
        let what = if short {
            first.what.to_uppercase()
        } else {
            first.level.as_str().to_owned()
        };
        let words = if short {
            first.consequence.clone()
        } else {
            first.sentence()
        };
        let line = Line::new(role, format!(" {badge} {what} "))
            .then("   ")
            .and(Role::Heading, words);
        self.wrapped(&line, 4, None);
    }

    /// Adds the amount, the start time and the trend. A part that does not fit moves to the next
    /// row as a whole.
    fn facts(
        &mut self,
        assessment: &Assessment,
        first: &Alarm,
        at: Instant,
        trend: Option<String>,
    ) {
        let money = if assessment.waiting.is_some() {
            assessment.at_risk.to_string()
        } else {
            first.money.to_string()
        };
        let money =
            (!first.consequence.contains(&money)).then(|| Line::plain(money.replace(" + ", " · ")));
        let since = first.since.map(|since| {
            let is_exact = age(since, at) < Seconds(3_600) && !first.is_spike();
            let when = if is_exact {
                clock(since)
            } else {
                time::since(since, at)
            };
            Line::new(Role::Dim, "since ").then(format!("{when} ({})", spoken(age(since, at))))
        });
        let mut row = Line::empty();
        for part in [money, since, trend.map(Line::plain)].into_iter().flatten() {
            let taken = row.width(Charset::Unicode);
            if taken > 0 && taken + part.width(Charset::Unicode) + 7 > self.width {
                self.wrapped(&std::mem::take(&mut row), 4, None);
            }
            row = row.then("    ").join(part);
        }
        self.wrapped(&row, 4, None);
    }

    fn calm(&mut self, world: &World, assessment: &Assessment, old: Option<&str>) {
        let calm = &assessment.all_clear;
        let line = match old {
            // A stale snapshot without alarms says nothing about the present.
            Some(_) => Line::new(Role::BadgeUnknown, " ? NOT KNOWN ").then(format!(
                "   The data is not current. At {}: {calm}",
                world.latest_poll.as_of()
            )),
            None => Line::new(Role::Good, "ok   ").and(Role::Heading, calm.clone()),
        };
        self.wrapped(&line, 5, None);
    }

    fn why(&mut self, world: &World, snapshot: &Snapshot, at: Instant) {
        let groups = world.causes();
        let Some(first) = groups.first() else { return };
        self.heading("WHY", "");
        let digits = first.count().len().max(2);
        for (place, group) in groups.iter().take(CAUSES).enumerate() {
            self.cause(group, digits);
            if place == 0 {
                self.changes(
                    &cause::changed_before(group.since, snapshot),
                    Some(group.since),
                );
            }
        }
        if groups.len() > CAUSES {
            let rest: usize = groups
                .iter()
                .skip(CAUSES)
                .map(|group| group.records.len())
                .sum();
            self.push(
                Line::new(
                    Role::Dim,
                    format!(
                        "{rest:>digits$} more with {} other causes",
                        groups.len() - CAUSES
                    ),
                ),
                None,
            );
        }
        if let Some(off) = cause::recoverer_switched_off(snapshot) {
            self.aside(
                "no recovery",
                &format!("{} ({})", off.what, time::since(off.at, at)),
            );
        }
    }

    fn cause(&mut self, group: &Group, digits: usize) {
        let count = group.count();
        let noun = if count == "1" { "payment " } else { "payments" };
        let line = Line::new(Role::Heading, format!("{count:>digits$} {noun}   "))
            .then(shortened(&group.why));
        let item = Item::Payments(Selection::Cause(group.why.clone()));
        self.wrapped(&line, digits + 12, Some(&item));
    }

    /// Adds the changes before an alarm that has no waiting payments. A spike's start is known to
    /// the minute, and a charge's time to the second.
    fn before(&mut self, first: &Alarm, snapshot: &Snapshot) {
        let Some(since) = first.since else { return };
        let changes = cause::changed_before(
            Seconds(if first.is_spike() { 60 } else { 1 }).after(since),
            snapshot,
        );
        self.heading(
            "WHY",
            if changes.is_empty() {
                cause::NO_CAUSE
            } else {
                "no proven cause; these are the known facts:"
            },
        );
        let broken = snapshot
            .rules
            .iter()
            .filter(|report| Some(&report.rule.id) == first.rule.as_ref());
        if let Some(oldest) = broken
            .flat_map(RuleReport::breaches)
            .min_by_key(|breach| breach.at)
        {
            self.aside("oldest case", &oldest.detail);
        }
        self.changes(&changes, Some(since).filter(|_| !first.is_spike()));
    }

    fn changes(&mut self, changes: &[&ChangeEvent], since: Option<Instant>) {
        for change in changes.iter().take(CHANGES) {
            let when = match since.map(|since| age(change.at, since)) {
                Some(Seconds(0)) => "just before".to_owned(),
                Some(earlier) => format!("{} earlier", spoken(earlier)),
                None => clock(change.at),
            };
            self.aside(&when, &format!("{} {}", change.kind, change.what));
        }
        if changes.len() > CHANGES {
            self.aside(
                "",
                &format!("and {} earlier changes", changes.len() - CHANGES),
            );
        }
    }

    fn aside(&mut self, label: &str, words: &str) {
        let words = shortened(words);
        self.wrapped(
            &Line::new(Role::Dim, format!("     {label:<LABEL$} ")).then(words),
            LABEL + 6,
            None,
        );
    }

    /// The team's runbooks for the alarms, the worst first.
    fn runbooks(&mut self, world: &World, assessment: &Assessment) {
        let mut texts: Vec<&String> = assessment
            .alarms
            .iter()
            .filter_map(|alarm| world.setup.team.runbooks.get(&alarm.key))
            .collect();
        texts.dedup();
        for text in texts.into_iter().take(2) {
            self.labelled("", Line::new(Role::Dim, "runbook ").then(text), None);
        }
    }

    fn alarm(&mut self, level: Level, what: &str, more: &str, item: Option<&Item>) {
        let line = Line::new(level_role(level), format!("{} {what}", level.sign()))
            .then(format!("   {more}"));
        self.wrapped(&line, 3, item);
    }
}

/// Truncates text from the database, so that it cannot push the next step off the screen.
fn shortened(text: &str) -> String {
    text.chars()
        .take(LONGEST)
        .chain(text.chars().nth(LONGEST).map(|_| '…'))
        .collect()
}

/// Describes whether the count is rising or falling, or returns `None` if that is not known.
fn trend(world: &World, first: &Alarm, at: Instant) -> Option<String> {
    let signal = first
        .signal
        .filter(|signal| matches!(signal, Signal::Stuck | Signal::Unknown))?;
    if let Some((peak_at, peak)) = world.histories.get(&signal).and_then(History::fell_from) {
        // The headline may count both signals together, so the peak says which one it is of.
        let counted = if signal == Signal::Stuck || !world.has_records() {
            "stuck"
        } else {
            "unknown"
        };
        return Some(format!("down from {peak} {counted} at {}", clock(peak_at)));
    }
    let snapshot = world.snapshot()?;
    let waiting = world.waiting();
    let counted = snapshot.signal_count(signal)?.count.least();
    if u64::try_from(waiting.len()).is_ok_and(|listed| listed < counted) {
        return None;
    }
    let (window, words) = match age(first.since?, at).0 {
        0..=300 => (Seconds(60), "minute"),
        301..=7_200 => (Seconds(600), "10 min"),
        _ => (Seconds(3_600), "hour"),
    };
    let new = waiting
        .iter()
        .filter(|record| record.created_at > window.before(at))
        .count();
    Some(if new == 0 {
        format!("none began in the last {words}")
    } else {
        format!("{new} of them in the last {words}")
    })
}
