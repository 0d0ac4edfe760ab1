//! The upper part: what is wrong in one sentence, why, what to do, and what the provider says.

use super::{Item, Row, level_role};
use crate::handed;
use crate::place::ScreenId;
use crate::screen::reconciliation;
use crate::signals::alarm::{self, Alarm, Assessment, Level};
use crate::signals::cause::{self, Group};
use crate::signals::trend::History;
use crate::ui::{Line, Role};
use crate::world::World;
use crate::world::marks::MOST;
use crate::world::picture::Freshness;
use guard::approval::waiting_sentence;
use guard::snapshot::{Signal, Snapshot};
use guard::store_error::StoreError;
use payments::rule::{RuleReport, RuleState};
use payments::text::glyphs::Charset;
use payments::text::wide::wrap;
use payments::time::{self, Instant, Now, Seconds, age, clock, spoken};

/// So many causes are named on the first screen.
const CAUSES: usize = 3;
/// So many other alarms.
const OTHERS: usize = 3;
/// A badge is read at a glance, or it is none.
const BADGE: usize = 48;
/// Columns of a label in front of its words.
const LABEL: usize = 13;

/// What can be opened from here, in its order on the screen.
pub fn items(world: &World) -> Vec<Item> {
    let Some(snapshot) = world.snapshot() else { return vec![] };
    let mut items: Vec<Item> =
        rows(world, usize::MAX, Now(snapshot.db_now)).into_iter().filter_map(|row| row.item).collect();
    items.dedup();
    items
}

/// The alarms that have no part of their own.
fn others(assessment: &Assessment) -> impl Iterator<Item = &Alarm> {
    let told = assessment.told().into_iter().skip(usize::from(assessment.waiting.is_some()));
    told.filter(|alarm| alarm.rule.as_ref().is_none_or(|rule| !rule.starts_with('P')))
}

/// What the provider's newest charges say about our books.
fn provider_rules(snapshot: &Snapshot) -> impl Iterator<Item = &RuleReport> {
    snapshot.rules.iter().filter(|report| report.rule.id.starts_with('P'))
}

fn item_of(alarm: &Alarm) -> Option<Item> {
    if let Some(rule) = &alarm.rule {
        return Some(Item::Rule(rule.clone()));
    }
    let screen = match alarm.signal? {
        Signal::Stuck => ScreenId::Stuck,
        Signal::Unknown | Signal::Pending => ScreenId::Unknown,
        Signal::HandedOver => ScreenId::Audit,
        Signal::Outbox | Signal::Webhooks | Signal::Xmin => return None,
    };
    Some(Item::Screen(screen))
}

/// Every row at a width.
pub fn rows(world: &World, width: usize, now: Now) -> Vec<Row> {
    let Some(snapshot) = world.snapshot() else { return nothing_yet(world) };
    let at = world.db_now(now);
    let assessment = alarm::assess(snapshot, &world.setup.normals);
    let old = instead(world, snapshot, now);
    let mut story = Story { rows: Vec::new(), width };
    match assessment.told().first() {
        None => story.calm(world, &assessment, old),
        Some(first) => {
            story.headline(first);
            story.facts(world, &assessment, first, old.is_none().then_some(at).ok_or(at));
        }
    }
    if assessment.waiting.is_some() {
        story.why(world, snapshot, at);
    }
    match (old, assessment.told().first()) {
        (Some(old), _) => story.labelled("DO", Line::plain(old), None),
        (None, Some(first)) if assessment.waiting.is_some() => story.ask(world, snapshot, first),
        (None, Some(first)) => story.labelled("DO", Line::plain(first.next.clone()), None),
        (None, None) => {}
    }
    story.provider(world, snapshot, at);
    story.others(&assessment, snapshot);
    if let Some(guesses) = &snapshot.not_confirmed {
        story.push(Line::new(Role::Info, format!(" i {guesses}")), None);
    }
    if let Some(waits) = waiting_sentence(snapshot, at) {
        story.push(Line::new(Role::Info, format!(" i {waits}: ")).and(Role::Key, "8"), None);
    }
    if let Some(line) = handed::overview_line(world, snapshot, now) {
        story.push(line, None);
    }
    story.rows
}

fn nothing_yet(world: &World) -> Vec<Row> {
    let unfit = matches!(world.picture.errors.back().map(|last| &last.why), Some(StoreError::CannotAnswer { .. }));
    let next =
        if unfit { "leave with q, and run: unstuck init" } else { "wait for the first answer, or run: unstuck doctor" };
    let badge = Line::new(Role::BadgeUnknown, " ? NOT KNOWN ").then("   No picture of the database yet.");
    [badge, Line::empty(), Line::new(Role::Heading, "DO   ").then(next)].map(|line| Row { line, item: None }).into()
}

/// What to do about an old picture, before anything it shows.
fn instead(world: &World, snapshot: &Snapshot, now: Now) -> Option<&'static str> {
    match world.freshness(now) {
        Freshness::Lost(_) => Some("check the database first; the console reconnects by itself (r = now)."),
        Freshness::Stale(_) if snapshot.behind > Seconds(0) => {
            Some("ask the primary: this standby is behind, the numbers are old.")
        }
        Freshness::Stale(_) => Some("wait for the next poll; the numbers are old."),
        Freshness::Paused(_) => Some("p for now; this picture is held."),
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

    /// Words behind a heading; what does not fit goes on below them.
    fn labelled(&mut self, label: &str, words: Line, item: Option<&Item>) {
        let line = Line::new(Role::Heading, format!("{label:<5}")).join(words);
        let rows = line.wrap(self.width.saturating_sub(3), 5, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| Row { line, item: item.cloned() }));
    }

    fn heading(&mut self, words: &str, more: &str) {
        if self.rows.len() > 1 {
            self.push(Line::empty(), None);
        }
        self.push(Line::new(Role::Heading, words).and(Role::Dim, format!("   {more}")), None);
    }

    fn headline(&mut self, first: &Alarm) {
        let (badge, role) = match first.level {
            Level::Critical => ("!!", Role::BadgeCritical),
            Level::Caution => (" !", Role::BadgeCaution),
            // It says NOT KNOWN itself.
            Level::NotKnown | Level::Ok => return self.alarm(first.level, &first.sentence(), "", None),
        };
        let short = first.what.chars().count() <= BADGE;
        let what = if short { first.what.to_uppercase() } else { first.level.word().to_owned() };
        let words = if short { first.means.clone() } else { first.sentence() };
        let line = Line::new(role, format!(" {badge} {what} ")).then("   ").and(Role::Heading, words);
        let rows = line.wrap(self.width.saturating_sub(3), 4, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| Row { line, item: None }));
    }

    /// Money, since when, and whether it grows: of an old picture only the first two.
    fn facts(&mut self, world: &World, assessment: &Assessment, first: &Alarm, at: Result<Instant, Instant>) {
        let (Ok(moment) | Err(moment)) = at;
        let mut line = Line::plain("    ");
        let money = if assessment.waiting.is_some() { assessment.at_risk.to_string() } else { first.money.to_string() };
        let mut parts = vec![Line::plain(money.replace(" + ", " · "))];
        if let Some(since) = first.since {
            let when = if age(since, moment) < Seconds(3_600) { clock(since) } else { time::since(since, moment) };
            parts.push(Line::new(Role::Dim, "since ").then(format!("{when} ({})", spoken(age(since, moment)))));
        }
        parts.extend(at.ok().and_then(|at| trend(world, first, at)).map(Line::plain));
        parts.retain(|part| !part.words().is_empty());
        let length: usize = parts.iter().map(|part| part.words().chars().count()).sum();
        let room = self.width.saturating_sub(length + 8);
        let gap = " ".repeat((room / parts.len().max(1)).clamp(3, 6));
        for (place, part) in parts.into_iter().enumerate() {
            line = if place == 0 { line.join(part) } else { line.then(gap.clone()).join(part) };
        }
        let rows = line.wrap(self.width.saturating_sub(3), 4, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| Row { line, item: None }));
    }

    fn calm(&mut self, world: &World, assessment: &Assessment, old: Option<&str>) {
        let calm = &assessment.calm;
        let line = match old {
            // Good news does not keep: of an old picture it says nothing about now.
            Some(_) => Line::new(Role::BadgeUnknown, " ? NOT KNOWN ")
                .then(format!("   what is now. At {}: {calm}", world.picture.as_of())),
            None => Line::new(Role::Good, "ok   ").and(Role::Heading, calm.clone()),
        };
        let rows = line.wrap(self.width.saturating_sub(3), 5, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| Row { line, item: None }));
    }

    fn why(&mut self, world: &World, snapshot: &Snapshot, at: Instant) {
        let groups = world.causes();
        let Some(first) = groups.first() else { return };
        self.heading("WHY", "");
        let digits = first.records.len().to_string().len().max(2);
        for (place, group) in groups.iter().take(CAUSES).enumerate() {
            self.cause(group, digits);
            if place == 0 {
                self.around(group, snapshot, at);
            }
        }
        if groups.len() > CAUSES {
            let rest: usize = groups.iter().skip(CAUSES).map(|group| group.records.len()).sum();
            self.push(
                Line::new(Role::Dim, format!("{rest:>digits$} more with {} other causes", groups.len() - CAUSES)),
                None,
            );
        }
    }

    fn cause(&mut self, group: &Group, digits: usize) {
        let count = group.records.len();
        let noun = if count == 1 { "payment " } else { "payments" };
        let line = Line::new(Role::Heading, format!("{count:>digits$} {noun}   ")).then(group.why.clone());
        let rows = line.wrap(self.width.saturating_sub(3), digits + 12, Charset::Unicode);
        let item = Item::Cause(group.why.clone());
        self.rows.extend(rows.into_iter().map(|line| Row { line, item: Some(item.clone()) }));
    }

    /// What changed just before the first of a group, and why nobody recovers it.
    fn around(&mut self, group: &Group, snapshot: &Snapshot, at: Instant) {
        let mut said = Vec::new();
        if let Some((change, earlier)) = cause::changed_before(group, snapshot) {
            let earlier =
                if earlier.0 == 0 { "just before".to_owned() } else { format!("{} earlier", spoken(earlier)) };
            said.push((earlier, format!("{} {}", change.kind, change.what)));
        }
        if let Some(off) = cause::no_recovery(snapshot) {
            let who = off.who.as_ref().map_or_else(String::new, |who| format!(" by {who}"));
            said.push(("no recovery".to_owned(), format!("{}{who}, {}", off.what, time::since(off.at, at))));
        }
        for (label, words) in said {
            let words = wrap(&words, self.width.saturating_sub(LABEL + 10).max(20), Charset::Unicode);
            for (place, words) in words.into_iter().enumerate() {
                let label = if place == 0 { label.as_str() } else { "" };
                self.push(Line::new(Role::Dim, format!("     {label:<LABEL$} ")).then(words), None);
            }
        }
    }

    /// The next step for what waits: the provider knows what happened.
    fn ask(&mut self, world: &World, snapshot: &Snapshot, first: &Alarm) {
        let waiting = cause::waiting(snapshot, world.setup.context.policy.stuck_after);
        if waiting.is_empty() || world.setup.context.terms.is_empty() {
            self.labelled("DO", Line::plain(first.next.clone()), None);
            return;
        }
        let mut providers: Vec<&str> =
            waiting.iter().filter_map(|record| Some(record.provider.as_ref()?.as_str())).collect();
        providers.sort_unstable();
        providers.dedup();
        let whom = match providers.as_slice() {
            [one] => one,
            [] | [..] => "the providers",
        };
        let whom_about = match waiting.len() {
            1 => format!("ask {whom} about it"),
            all @ 2..=MOST => format!("ask {whom} about all {all}"),
            all => format!("ask {whom} about the {MOST} oldest of {all}"),
        };
        let mut line =
            Line::new(Role::Key, "L").then(format!("  {whom_about}")).and(Role::Dim, " (reads only, charges nothing)");
        if cause::no_recovery(snapshot).is_some() {
            line = line.and(Role::Dim, "   then ").then("turn the recoverer on again");
        }
        self.labelled("DO", line, None);
    }

    fn provider(&mut self, world: &World, snapshot: &Snapshot, at: Instant) {
        let mut reports = provider_rules(snapshot).peekable();
        let Some(first) = reports.peek() else { return };
        let read = match &first.state {
            RuleState::Holds { checked_at, .. } | RuleState::Violated { checked_at, .. } => {
                format!("charges of the last hour, read {} ago", spoken(age(*checked_at, at)))
            }
            RuleState::NotKnown { .. } | RuleState::Off { .. } => String::new(),
        };
        let mut names = world.setup.context.terms.keys();
        let title = match (names.next(), names.next()) {
            (Some(one), None) => format!("{} SAYS", one.as_str().to_uppercase()),
            _ => "THE PROVIDERS SAY".to_owned(),
        };
        self.heading(&title, &read);
        let mut agrees = true;
        for report in reports {
            match &report.state {
                RuleState::Violated { .. } => {
                    agrees = false;
                    let (what, means) = alarm::told(report);
                    let money = if means.is_empty() { report.money().to_string() } else { means };
                    self.alarm(Level::Critical, &what, &money, Some(&Item::Rule(report.rule.id.clone())));
                }
                RuleState::NotKnown { why } => {
                    if std::mem::take(&mut agrees) {
                        self.alarm(Level::NotKnown, "NOT KNOWN", why, None);
                    }
                }
                RuleState::Holds { .. } | RuleState::Off { .. } => {}
            }
        }
        if agrees {
            self.push(Line::plain("   no charge older than 30 s was missing from our books"), None);
        }
    }

    fn others(&mut self, assessment: &Assessment, snapshot: &Snapshot) {
        let first_is_told = usize::from(assessment.waiting.is_none());
        let others: Vec<&Alarm> = others(assessment).skip(first_is_told).collect();
        let old = reconciliation::old_breaks(snapshot).map_or(0, |(count, _)| count);
        if others.is_empty() && old == 0 {
            return;
        }
        self.heading("ALSO", "");
        for alarm in others.iter().take(OTHERS) {
            let money = if alarm.means.is_empty() { alarm.money.to_string() } else { alarm.means.clone() };
            self.alarm(alarm.level, &alarm.what, &money, item_of(alarm).as_ref());
        }
        if let Some(more) = others.len().checked_sub(OTHERS).filter(|more| *more > 0) {
            self.push(Line::new(Role::Dim, format!("   and {more} more")), None);
        }
        if old > 0 {
            let what = format!("{old} settlement mismatch{} older than a day", if old == 1 { "" } else { "es" });
            self.alarm(Level::Caution, &what, "", Some(&Item::Screen(ScreenId::Reconciliation)));
        }
    }

    fn alarm(&mut self, level: Level, what: &str, more: &str, item: Option<&Item>) {
        let line = Line::new(level_role(level), format!("{} {what}", level.sign())).then(format!("   {more}"));
        let rows = line.wrap(self.width.saturating_sub(3), 3, Charset::Unicode);
        self.rows.extend(rows.into_iter().map(|line| Row { line, item: item.cloned() }));
    }
}

/// Whether it grows or falls, with a number and a window; nothing when that is not known.
fn trend(world: &World, first: &Alarm, at: Instant) -> Option<String> {
    let signal = first.signal.filter(|signal| matches!(signal, Signal::Stuck | Signal::Unknown))?;
    if let Some((peak_at, peak)) = world.histories.get(&signal).and_then(History::fell_from) {
        return Some(format!("down from {peak} at {}", clock(peak_at)));
    }
    let snapshot = world.snapshot()?;
    let waiting = cause::waiting(snapshot, world.setup.context.policy.stuck_after);
    let counted = snapshot.pulse_of(signal)?.count.least();
    if u64::try_from(waiting.len()).is_ok_and(|listed| listed < counted) {
        return None;
    }
    let (window, words) = match age(first.since?, at).0 {
        0..=300 => (Seconds(60), "minute"),
        301..=7_200 => (Seconds(600), "10 min"),
        _ => (Seconds(3_600), "hour"),
    };
    let new = waiting.iter().filter(|record| record.created_at > window.before(at)).count();
    Some(if new == 0 {
        format!("none began in the last {words}")
    } else {
        format!("{new} of them in the last {words}")
    })
}
