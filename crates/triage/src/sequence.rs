//! Draws a timeline as a sequence diagram, with one lane for each client, pod, record, provider and
//! operator.
//!
//! Every arrow represents a real row, in time order. A lost response is drawn as lost, and the lane
//! of a dead worker ends.

mod entry;

use crate::lanes::{CaseTimeline, CaseTimelineEntry, TimelineLane};
use crate::page::MAX_SHOWN_TIMELINE_ENTRIES;
use chrono::TimeDelta;
use payments::time::Instant;
use payments::timeline::TimelineEntry;
use safetext::glyphs::Charset;
use safetext::wide::{
    Align, EndKeptOnTruncation, escaped_text_width, fit_to_width, truncate_to_width,
};
use std::cmp::Ordering;

/// The meaning of a part of the diagram, which decides its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiagramColourRole {
    Line,
    Plain,
    /// The colour for a refused request or a late response.
    Caution,
    /// This part of the diagram shows a failure, such as a lost response or a dead worker.
    Bad,
    /// The colour role of an event whose outcome is not known.
    Unknown,
    /// An operator's action.
    Person,
}

/// The lanes that an event of the sequence diagram connects, or the lane on which it happens.
#[derive(Debug, Clone, PartialEq, Eq)]
enum DiagramArrowOrMarker {
    Arrow(String, String),
    /// A response between two lanes that never reached its recipient.
    Lost(String, String),
    At(String),
    Dies(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct SequenceDiagramEvent {
    at: Instant,
    way: DiagramArrowOrMarker,
    words: String,
    tone: DiagramColourRole,
    times: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SequenceDiagram {
    lanes: Vec<String>,
    steps: Vec<SequenceDiagramEvent>,
    /// The timeline entries that have no time. They are listed below the diagram.
    notes: Vec<String>,
}

pub type DiagramRow = Vec<(DiagramColourRole, String)>;

/// The width of the time column to the left of the lanes.
const TIME_COLUMN_WIDTH: usize = 9;
const RECORD_LANE_NAME: &str = "record";
const CLIENT_LANE_NAME: &str = "client";
const SERVICE_LANE_NAME: &str = "service";
const PROVIDER_LANE_NAME: &str = "provider";

impl SequenceDiagram {
    /// Builds the diagram from an idempotency record's timeline. `deaths` has the time, name and cause of each worker
    /// that ended.
    pub fn from_timeline(
        entries: &[TimelineEntry],
        provider: &str,
        deaths: &[(Instant, String, String)],
    ) -> Self {
        let mut steps: Vec<SequenceDiagramEvent> = entries
            .iter()
            .map(|entry| SequenceDiagramEvent::of_entry(entry, provider))
            .collect();
        let lanes = ordered_lane_names(&steps, provider);
        for (at, who, how) in deaths.iter().filter(|(_, who, _)| lanes.contains(who)) {
            steps.push(SequenceDiagramEvent {
                at: *at,
                way: DiagramArrowOrMarker::Dies(who.clone()),
                words: how.clone(),
                tone: DiagramColourRole::Bad,
                times: 1,
            });
        }
        // Sort a request before its effects, which may have the same timestamp.
        let sent = |step: &SequenceDiagramEvent| matches!(&step.way, DiagramArrowOrMarker::Arrow(from, _) if from == CLIENT_LANE_NAME);
        steps.sort_by_key(|step| {
            if sent(step) {
                step.at - TimeDelta::milliseconds(20)
            } else {
                step.at
            }
        });
        Self {
            lanes,
            steps: collapse_repeated_diagram_events(steps),
            notes: Vec::new(),
        }
    }

    /// Builds the diagram from the timeline of a support case. Its rows name no pod, so one lane stands for the whole
    /// service.
    pub fn from_case_timeline(case: &CaseTimeline) -> Self {
        let words = |entry: &CaseTimelineEntry| {
            entry
                .reference
                .iter()
                .fold(entry.what.clone(), |what, id| format!("{what}  {id}"))
        };
        let step = |entry: &CaseTimelineEntry| {
            let (from, to) = match entry.lane {
                TimelineLane::Client => (CLIENT_LANE_NAME, SERVICE_LANE_NAME),
                TimelineLane::Api => (SERVICE_LANE_NAME, CLIENT_LANE_NAME),
                TimelineLane::Record => (RECORD_LANE_NAME, RECORD_LANE_NAME),
                TimelineLane::Provider => (PROVIDER_LANE_NAME, PROVIDER_LANE_NAME),
                TimelineLane::Webhook | TimelineLane::Settlement => {
                    (PROVIDER_LANE_NAME, RECORD_LANE_NAME)
                }
            };
            let way = if from == to {
                DiagramArrowOrMarker::At(to.into())
            } else {
                DiagramArrowOrMarker::Arrow(from.into(), to.into())
            };
            let tone = if entry.lane == TimelineLane::Provider {
                DiagramColourRole::Caution
            } else {
                DiagramColourRole::Plain
            };
            Some(SequenceDiagramEvent {
                at: entry.at?,
                way,
                words: words(entry),
                tone,
                times: 1,
            })
        };
        let shown = case.entries.iter().take(MAX_SHOWN_TIMELINE_ENTRIES);
        let steps: Vec<SequenceDiagramEvent> = shown.clone().filter_map(step).collect();
        let mut notes: Vec<String> = shown
            .filter(|entry| entry.at.is_none())
            .map(words)
            .collect();
        notes.extend(case.entries.get(MAX_SHOWN_TIMELINE_ENTRIES).map(|_| {
            format!(
                "and {} more entries",
                case.entries.len() - MAX_SHOWN_TIMELINE_ENTRIES
            )
        }));
        notes.extend(
            case.gaps
                .iter()
                .map(|(lane, gap)| format!("{}: {}", lane.as_str(), gap.as_str())),
        );
        Self {
            lanes: ordered_lane_names(&steps, PROVIDER_LANE_NAME),
            steps: collapse_repeated_diagram_events(steps),
            notes,
        }
    }

    /// Returns the time of the diagram's first event.
    pub fn start_time(&self) -> Option<Instant> {
        self.steps.first().map(|step| step.at)
    }

    /// Whether the lanes are wide enough for their labels.
    pub fn fits_in_width(&self, width: usize) -> bool {
        self.lanes.len() > 1 && width.saturating_sub(TIME_COLUMN_WIDTH) / self.lanes.len() >= 14
    }

    /// Draws the diagram at the given width: the names of the lanes, then a row for each event.
    pub fn draw(&self, width: usize, charset: Charset) -> Vec<DiagramRow> {
        let gap = width.saturating_sub(TIME_COLUMN_WIDTH) / self.lanes.len().max(1);
        let names: String = self
            .lanes
            .iter()
            .map(|lane| fit_to_width(lane, gap, Align::Left, EndKeptOnTruncation::Start, charset))
            .collect();
        let mut rows = vec![vec![
            (DiagramColourRole::Line, format!("{:>7}  ", "s")),
            (DiagramColourRole::Plain, names),
        ]];
        let start = self.start_time();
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
            let mut row = vec![(DiagramColourRole::Line, format!("{time:>7}  "))];
            row.extend(self.draw_event_row(step, gap, &dead, charset));
            rows.push(row);
            if let DiagramArrowOrMarker::Dies(who) = &step.way {
                dead.extend(self.lane_index(who));
            }
        }
        let note = |text| {
            vec![(
                DiagramColourRole::Line,
                truncate_to_width(
                    &format!("{:TIME_COLUMN_WIDTH$}{text}", ""),
                    width,
                    EndKeptOnTruncation::Start,
                    charset,
                ),
            )]
        };
        rows.into_iter()
            .chain(self.notes.iter().map(note))
            .collect()
    }

    fn lane_index(&self, lane: &str) -> Option<usize> {
        self.lanes.iter().position(|other| other == lane)
    }

    /// Draws the part of one diagram row between the text columns `from` and `to`, with a vertical line for each lane
    /// that is not in `dead`.
    fn draw_lifelines(
        &self,
        from: usize,
        to: usize,
        gap: usize,
        dead: &[usize],
    ) -> (DiagramColourRole, String) {
        let stands = |column: usize| {
            column.is_multiple_of(gap)
                && column / gap < self.lanes.len()
                && !dead.contains(&(column / gap))
        };
        (
            DiagramColourRole::Line,
            (from..to)
                .map(|column| if stands(column) { '│' } else { ' ' })
                .collect(),
        )
    }

    fn draw_event_row(
        &self,
        step: &SequenceDiagramEvent,
        gap: usize,
        dead: &[usize],
        charset: Charset,
    ) -> DiagramRow {
        // The repeat count is kept even when the label is truncated.
        let times = if step.times > 1 {
            format!("  ×{}", step.times)
        } else {
            String::new()
        };
        let cut = |room: usize| {
            format!(
                "{}{times}",
                truncate_to_width(
                    &step.words,
                    room.saturating_sub(escaped_text_width(&times, charset)),
                    EndKeptOnTruncation::Start,
                    charset
                )
            )
        };
        let all = self.lanes.len() * gap;
        let width = |text: &str| escaped_text_width(text, charset);
        let (from, to) = match &step.way {
            DiagramArrowOrMarker::Arrow(from, to) | DiagramArrowOrMarker::Lost(from, to) => {
                (from, to)
            }
            DiagramArrowOrMarker::At(lane) | DiagramArrowOrMarker::Dies(lane) => (lane, lane),
        };
        let [a, b] = [from, to].map(|lane| self.lane_index(lane).unwrap_or(0) * gap);
        let (left, right) = (a.min(b), a.max(b));
        let (start, dash, end) = match (&step.way, a.cmp(&b)) {
            (DiagramArrowOrMarker::Dies(_), _) => ("✗", "", ""),
            (_, Ordering::Equal) => ("●", "", ""),
            (DiagramArrowOrMarker::Lost(..), Ordering::Less) => ("├╌╌", "╌", "✗│"),
            (DiagramArrowOrMarker::Lost(..), Ordering::Greater) => ("│✗╌", "╌", "╌┤"),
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
        let after = self.draw_lifelines(x + width(&drawn), all, gap, dead);
        vec![
            self.draw_lifelines(0, x, gap, dead),
            (step.tone, drawn),
            after,
        ]
    }
}

/// Returns the diagram's lanes in the order in which a request passes them: client, workers, idempotency record,
/// provider, people.
fn ordered_lane_names(steps: &[SequenceDiagramEvent], provider: &str) -> Vec<String> {
    let mut lanes: Vec<String> = Vec::new();
    for step in steps {
        let named = match &step.way {
            DiagramArrowOrMarker::Arrow(from, to) | DiagramArrowOrMarker::Lost(from, to) => {
                vec![from, to]
            }
            DiagramArrowOrMarker::At(lane) | DiagramArrowOrMarker::Dies(lane) => vec![lane],
        };
        for name in named {
            if !lanes.contains(name) {
                lanes.push(name.clone());
            }
        }
    }
    let people: Vec<&str> = steps
        .iter()
        .filter(|step| step.tone == DiagramColourRole::Person)
        .filter_map(|step| match &step.way {
            DiagramArrowOrMarker::Arrow(from, _) => Some(from.as_str()),
            DiagramArrowOrMarker::Lost(..)
            | DiagramArrowOrMarker::At(_)
            | DiagramArrowOrMarker::Dies(_) => None,
        })
        .collect();
    let rank = |lane: &String| match lane.as_str() {
        CLIENT_LANE_NAME => 0,
        RECORD_LANE_NAME => 2,
        name if name == provider => 3,
        name if people.contains(&name) => 4,
        _ => 1,
    };
    lanes.sort_by(|a, b| (rank(a), a).cmp(&(rank(b), b)));
    lanes
}

/// Collapses consecutive repeats of a diagram event, or of a pair of events, into one occurrence with a repeat count.
fn collapse_repeated_diagram_events(steps: Vec<SequenceDiagramEvent>) -> Vec<SequenceDiagramEvent> {
    let mut kept: Vec<SequenceDiagramEvent> = Vec::new();
    let same =
        |a: &SequenceDiagramEvent, b: &SequenceDiagramEvent| a.way == b.way && a.words == b.words;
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
