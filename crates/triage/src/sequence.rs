//! Draws a timeline as a sequence diagram, with one lane for each client, pod, record, provider and
//! operator.
//!
//! Every arrow represents a real row, in time order. A lost response is drawn as lost, and the lane
//! of a dead worker ends.

use crate::lanes::{Entry, Lane, Lanes};
use crate::page::SHOWN;
use chrono::TimeDelta;
use payments::text::glyphs::Charset;
use payments::text::wide::{Align, Keep, columns, cut, fit};
use payments::time::Instant;
use payments::timeline::TimelineEntry;
use std::cmp::Ordering;

/// The meaning of a part of the diagram, which decides its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    Line,
    Plain,
    /// A refused request or a late response.
    Caution,
    /// A lost response or a dead worker.
    Bad,
    /// Not known.
    Unknown,
    /// An operator's action.
    Person,
}

/// The lanes that a step connects, or the lane on which it happens.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Way {
    Arrow(String, String),
    /// A response that did not arrive.
    Lost(String, String),
    At(String),
    Dies(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Step {
    at: Instant,
    way: Way,
    words: String,
    tone: Tone,
    times: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sequence {
    lanes: Vec<String>,
    steps: Vec<Step>,
    /// Entries without a time, which are listed below the lanes.
    notes: Vec<String>,
}

pub type Drawn = Vec<(Tone, String)>;

/// The width of the time column to the left of the lanes.
const TIME: usize = 9;
const RECORD: &str = "record";
const CLIENT: &str = "client";
const SERVICE: &str = "service";
const PROVIDER: &str = "provider";

impl Sequence {
    /// Builds the diagram from a record's timeline. `deaths` has the time, name and cause of each
    /// worker that ended.
    pub fn from_timeline(
        entries: &[TimelineEntry],
        provider: &str,
        deaths: &[(Instant, String, String)],
    ) -> Self {
        let mut steps: Vec<Step> = entries
            .iter()
            .map(|entry| step(entry, entries, provider))
            .collect();
        let lanes = lanes(&steps, provider);
        for (at, who, how) in deaths.iter().filter(|(_, who, _)| lanes.contains(who)) {
            steps.push(Step {
                at: *at,
                way: Way::Dies(who.clone()),
                words: how.clone(),
                tone: Tone::Bad,
                times: 1,
            });
        }
        // Sort a request before its effects, which may have the same timestamp.
        let sent = |step: &Step| matches!(&step.way, Way::Arrow(from, _) if from == CLIENT);
        steps.sort_by_key(|step| {
            if sent(step) {
                step.at - TimeDelta::milliseconds(20)
            } else {
                step.at
            }
        });
        Self {
            lanes,
            steps: folded(steps),
            notes: Vec::new(),
        }
    }

    /// Reads the timeline of a case. Its rows name no pod: one lane stands for the service.
    pub fn from_lanes(case: &Lanes) -> Self {
        let words = |entry: &Entry| {
            entry
                .reference
                .iter()
                .fold(entry.what.clone(), |what, id| format!("{what}  {id}"))
        };
        let step = |entry: &Entry| {
            let (from, to) = match entry.lane {
                Lane::Client => (CLIENT, SERVICE),
                Lane::Api => (SERVICE, CLIENT),
                Lane::Record => (RECORD, RECORD),
                Lane::Provider => (PROVIDER, PROVIDER),
                Lane::Webhook | Lane::Settlement => (PROVIDER, RECORD),
            };
            let way = if from == to {
                Way::At(to.into())
            } else {
                Way::Arrow(from.into(), to.into())
            };
            let tone = if entry.lane == Lane::Provider {
                Tone::Caution
            } else {
                Tone::Plain
            };
            Some(Step {
                at: entry.at?,
                way,
                words: words(entry),
                tone,
                times: 1,
            })
        };
        let shown = case.entries.iter().take(SHOWN);
        let steps: Vec<Step> = shown.clone().filter_map(step).collect();
        let mut notes: Vec<String> = shown
            .filter(|entry| entry.at.is_none())
            .map(words)
            .collect();
        notes.extend(
            case.entries
                .get(SHOWN)
                .map(|_| format!("and {} more entries", case.entries.len() - SHOWN)),
        );
        notes.extend(
            case.gaps
                .iter()
                .map(|(lane, gap)| format!("{}: {}", lane.as_str(), gap.as_str())),
        );
        Self {
            lanes: lanes(&steps, PROVIDER),
            steps: folded(steps),
            notes,
        }
    }

    /// Returns the time of the first step.
    pub fn start(&self) -> Option<Instant> {
        self.steps.first().map(|step| step.at)
    }

    /// Whether the lanes are wide enough for their labels.
    pub fn fits(&self, width: usize) -> bool {
        self.lanes.len() > 1 && width.saturating_sub(TIME) / self.lanes.len() >= 14
    }

    /// Draws it at a width: the names of the lanes, then a row for each step.
    pub fn draw(&self, width: usize, charset: Charset) -> Vec<Drawn> {
        let gap = width.saturating_sub(TIME) / self.lanes.len().max(1);
        let names: String = self
            .lanes
            .iter()
            .map(|lane| fit(lane, gap, Align::Left, Keep::Start, charset))
            .collect();
        let mut rows = vec![vec![
            (Tone::Line, format!("{:>7}  ", "s")),
            (Tone::Plain, names),
        ]];
        let start = self.start();
        let mut dead: Vec<usize> = Vec::new();
        let mut last = String::new();
        for step in &self.steps {
            let passed = start.map_or(0, |start| {
                step.at.signed_duration_since(start).num_milliseconds() / 100
            });
            let mut time = match u64::try_from(passed).unwrap_or(0) {
                tenths @ ..6_000 => format!("{}.{}", tenths / 10, tenths % 10),
                tenths => payments::time::format_duration(payments::time::Seconds(tenths / 10)),
            };
            if time == last {
                time.clear();
            } else {
                last.clone_from(&time);
            }
            let mut row = vec![(Tone::Line, format!("{time:>7}  "))];
            row.extend(self.row(step, gap, &dead, charset));
            rows.push(row);
            if let Way::Dies(who) = &step.way {
                dead.extend(self.place(who));
            }
        }
        let note = |text| {
            vec![(
                Tone::Line,
                cut(&format!("{:TIME$}{text}", ""), width, Keep::Start, charset),
            )]
        };
        rows.into_iter()
            .chain(self.notes.iter().map(note))
            .collect()
    }

    fn place(&self, lane: &str) -> Option<usize> {
        self.lanes.iter().position(|other| other == lane)
    }

    /// The lines of the lanes from one column to another.
    fn lines(&self, from: usize, to: usize, gap: usize, dead: &[usize]) -> (Tone, String) {
        let stands = |column: usize| {
            column.is_multiple_of(gap)
                && column / gap < self.lanes.len()
                && !dead.contains(&(column / gap))
        };
        (
            Tone::Line,
            (from..to)
                .map(|column| if stands(column) { '│' } else { ' ' })
                .collect(),
        )
    }

    fn row(&self, step: &Step, gap: usize, dead: &[usize], charset: Charset) -> Drawn {
        // The repeat count is kept even when the label is truncated.
        let times = if step.times > 1 {
            format!("  ×{}", step.times)
        } else {
            String::new()
        };
        let cut = |room: usize| {
            format!(
                "{}{times}",
                cut(
                    &step.words,
                    room.saturating_sub(columns(&times, charset)),
                    Keep::Start,
                    charset
                )
            )
        };
        let all = self.lanes.len() * gap;
        let width = |text: &str| columns(text, charset);
        let (from, to) = match &step.way {
            Way::Arrow(from, to) | Way::Lost(from, to) => (from, to),
            Way::At(lane) | Way::Dies(lane) => (lane, lane),
        };
        let [a, b] = [from, to].map(|lane| self.place(lane).unwrap_or(0) * gap);
        let (left, right) = (a.min(b), a.max(b));
        let (start, dash, end) = match (&step.way, a.cmp(&b)) {
            (Way::Dies(_), _) => ("✗", "", ""),
            (_, Ordering::Equal) => ("●", "", ""),
            (Way::Lost(..), Ordering::Less) => ("├╌╌", "╌", "✗│"),
            (Way::Lost(..), Ordering::Greater) => ("│✗╌", "╌", "╌┤"),
            (_, Ordering::Less) => ("├──", "─", "▶│"),
            (_, Ordering::Greater) => ("│◀─", "─", "─┤"),
        };
        // The label goes on the arrow if it fits, otherwise after it, otherwise before it.
        let (on, behind, before) = (
            (right - left).saturating_sub(6),
            all.saturating_sub(right + 2),
            left.saturating_sub(1),
        );
        let text = cut(on.max(behind).max(before));
        let bare = format!("{start}{}{end}", dash.repeat(on + 2));
        let (x, drawn) = match width(&text) {
            needs if needs <= on => (
                left,
                format!("{start} {text} {}{end}", dash.repeat(on - needs)),
            ),
            needs if needs <= behind => (left, format!("{bare} {text}")),
            needs => (before.saturating_sub(needs), format!("{text} {bare}")),
        };
        let after = self.lines(x + width(&drawn), all, gap, dead);
        vec![self.lines(0, x, gap, dead), (step.tone, drawn), after]
    }
}

/// The lanes in the order of a request: client, workers, record, provider, people.
fn lanes(steps: &[Step], provider: &str) -> Vec<String> {
    let mut lanes: Vec<String> = Vec::new();
    for step in steps {
        let named = match &step.way {
            Way::Arrow(from, to) | Way::Lost(from, to) => vec![from, to],
            Way::At(lane) | Way::Dies(lane) => vec![lane],
        };
        for name in named {
            if !lanes.contains(name) {
                lanes.push(name.clone());
            }
        }
    }
    let people: Vec<&str> = steps
        .iter()
        .filter(|step| step.tone == Tone::Person)
        .filter_map(|step| match &step.way {
            Way::Arrow(from, _) => Some(from.as_str()),
            Way::Lost(..) | Way::At(_) | Way::Dies(_) => None,
        })
        .collect();
    let rank = |lane: &String| match lane.as_str() {
        CLIENT => 0,
        RECORD => 2,
        name if name == provider => 3,
        name if people.contains(&name) => 4,
        _ => 1,
    };
    lanes.sort_by(|a, b| (rank(a), a).cmp(&(rank(b), b)));
    lanes
}

/// Converts one timeline entry to a step of the diagram.
fn step(entry: &TimelineEntry, all: &[TimelineEntry], provider: &str) -> Step {
    let parts: Vec<&str> = entry
        .detail
        .as_deref()
        .unwrap_or_default()
        .split(", ")
        .collect();
    let by = parts
        .iter()
        .find_map(|part| part.strip_prefix("by "))
        .map(str::to_owned);
    let money = entry
        .money
        .as_ref()
        .map_or_else(String::new, |money| format!(" {money}"));
    let what = entry.what.as_str();
    let bad = entry.is_error();
    let (way, words, tone) = match entry.lane.as_str() {
        "client" => {
            let words = format!("{}{money}", what.trim_start_matches("sent "));
            let way = match received(entry, all) {
                Some(pod) => Way::Arrow(CLIENT.to_owned(), pod),
                None => Way::At(CLIENT.to_owned()),
            };
            (way, words, Tone::Plain)
        }
        "api" => {
            let code = what.trim_start_matches("answered ");
            let tone = if code.starts_with('2') {
                Tone::Plain
            } else {
                Tone::Caution
            };
            (
                Way::Arrow(
                    worker(entry).unwrap_or_else(|| "API".to_owned()),
                    CLIENT.to_owned(),
                ),
                code.to_owned(),
                tone,
            )
        }
        "provider" if what.ends_with(" sent") => {
            let pod = parts
                .last()
                .filter(|_| parts.len() > 2)
                .map_or_else(|| "API".to_owned(), ToString::to_string);
            let key = parts
                .iter()
                .find(|part| part.starts_with("key "))
                .map_or_else(String::new, |key| format!(", {key}"));
            (
                Way::Arrow(pod, provider.to_owned()),
                format!("{}{key}", what.trim_end_matches(" sent")),
                Tone::Plain,
            )
        }
        "provider" => {
            let sent = all.iter().rev().find(|other| {
                other.lane == "provider" && other.what.ends_with(" sent") && other.at <= entry.at
            });
            let pod = sent
                .and_then(|sent| sent.detail.as_deref()?.rsplit(", ").next())
                .unwrap_or("API")
                .to_owned();
            let way = if bad { Way::Lost } else { Way::Arrow };
            (
                way(provider.to_owned(), pod),
                what.to_owned(),
                if bad { Tone::Bad } else { Tone::Plain },
            )
        }
        "webhook" | "settlement" => (
            Way::Arrow(provider.to_owned(), RECORD.to_owned()),
            format!("{what}{money}"),
            Tone::Plain,
        ),
        "operator" => (
            Way::Arrow(
                by.unwrap_or_else(|| "operator".to_owned()),
                RECORD.to_owned(),
            ),
            what.to_owned(),
            Tone::Person,
        ),
        _ => {
            let unknown = what.ends_with("unknown");
            let tone = if unknown {
                Tone::Unknown
            } else if what.starts_with("lease ended") {
                Tone::Caution
            } else {
                Tone::Plain
            };
            match by {
                Some(by) => {
                    let what = what.replace("lease taken", "lease");
                    (
                        Way::Arrow(by, RECORD.to_owned()),
                        format!("{what}{money}"),
                        tone,
                    )
                }
                None => (Way::At(RECORD.to_owned()), format!("{what}{money}"), tone),
            }
        }
    };
    Step {
        at: entry.at,
        way,
        words,
        tone,
        times: 1,
    }
}

/// Returns the pod that received a request, by finding the response whose duration matches. `None`
/// unless exactly one pod matches.
fn received(entry: &TimelineEntry, all: &[TimelineEntry]) -> Option<String> {
    let is_answer = |other: &&TimelineEntry| {
        let took = other
            .detail
            .as_deref()
            .unwrap_or_default()
            .split(", ")
            .find_map(|part| part.strip_suffix(" ms"));
        let took: Option<i64> = took.and_then(|ms| ms.parse().ok());
        let passed = other.at.signed_duration_since(entry.at).num_milliseconds();
        other.lane == "api" && took.is_some_and(|took| took.abs_diff(passed) <= 1)
    };
    let mut pods: Vec<String> = all.iter().filter(is_answer).filter_map(worker).collect();
    pods.dedup();
    pods.pop().filter(|_| pods.is_empty())
}

/// Returns the pod that a response names first.
fn worker(entry: &TimelineEntry) -> Option<String> {
    let first = entry.detail.as_deref()?.split(", ").next()?;
    (!first.is_empty() && !first.contains(' ')).then(|| first.to_owned())
}

/// Collapses repeats of one or two steps, and counts them.
fn folded(steps: Vec<Step>) -> Vec<Step> {
    let mut kept: Vec<Step> = Vec::new();
    let same = |a: &Step, b: &Step| a.way == b.way && a.words == b.words;
    for step in steps {
        kept.push(step);
        let repeated = match kept.as_slice() {
            [.., a, again] if same(a, again) => 1,
            [.., a, b, a_again, b_again] if same(a, a_again) && same(b, b_again) => 2,
            _ => 0,
        };
        let again = kept.split_off(kept.len() - repeated);
        for (earlier, again) in kept.iter_mut().rev().zip(again.iter().rev()) {
            earlier.times = earlier.times.saturating_add(again.times);
        }
    }
    kept
}
