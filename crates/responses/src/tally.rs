//! Counts the lines of a log for the last hour, in bounded memory.

use std::collections::BTreeMap;

use monitor::snapshot::Offender;
use payments::ids::{Key, Scope};
use payments::rates::{LineCounts, Minute, Origin, Rates, minute_of};
use payments::time::{self, Instant, Seconds};

use crate::filter::Filter;
use crate::line::{Entry, Fault, Parser, Response};
use crate::split::RawLine;
use crate::{ABSENT, Counts, HOUR, OFFENDERS_WINDOW};

/// The most offenders kept for one minute. Further ones are added up in one row.
const OFFENDERS_PER_MINUTE: usize = 500;

/// After this many unreadable lines in a row, an empty window counts as an error and not as a lack
/// of traffic.
const UNREADABLE_IN_A_ROW: u64 = 20;

/// The options for reading a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogOptions {
    pub parser: Parser,
    pub filter: Filter,
    pub key_in_use: crate::KeyInUse,
    /// A log whose newest response is older than this is taken to be no longer written.
    pub max_silence: Seconds,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            parser: Parser::default(),
            filter: Filter::default(),
            key_in_use: crate::KeyInUse::default(),
            max_silence: HOUR,
        }
    }
}

/// Why the lines that were read give no counts. The text follows the name of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoCounts {
    #[error("has no complete line yet")]
    Empty,
    #[error("has no line that could be parsed as a response ({lines} read). Most often, {fault}")]
    NothingParsed { lines: u64, fault: Fault },
    #[error(
        "ends in {lines} lines that could not be parsed as a response. In the last of them, \
     {fault}"
    )]
    StoppedParsing { lines: u64, fault: Fault },
    #[error(
        "has no response newer than {}. If the service is that quiet, raise `max_silence` in \
         [responses]",
        time::spoken(*.0)
    )]
    Stale(Seconds),
}

#[derive(Debug, Default)]
struct Lines {
    counts: LineCounts,
    faults: BTreeMap<Fault, u64>,
}

impl Lines {
    fn add(&mut self, more: &Self) {
        self.counts.counted += more.counts.counted;
        self.counts.filtered += more.counts.filtered;
        self.counts.other += more.counts.other;
        self.counts.unparsed += more.counts.unparsed;
        for (fault, count) in &more.faults {
            *self.faults.entry(*fault).or_default() += count;
        }
    }

    fn commonest_fault(&self) -> Option<Fault> {
        let (fault, _) = self.faults.iter().max_by_key(|(_, count)| **count)?;
        Some(*fault)
    }
}

type OffenderId = (Scope, String, Option<Key>);

#[derive(Debug, Default)]
pub struct Tally {
    options: LogOptions,
    seconds: BTreeMap<Instant, Minute>,
    offenders: BTreeMap<Instant, BTreeMap<OffenderId, Offender>>,
    lines: BTreeMap<Instant, Lines>,
    /// Lines without a time of their own. They take the time of the next response.
    undated: Lines,
    lines_read: u64,
    /// The number of unreadable lines since the last response, and the fault of the last of them.
    unreadable: Option<(u64, Fault)>,
    /// The times of the first response that was read and of the newest one.
    span: Option<(Instant, Instant)>,
}

impl Tally {
    pub fn new(options: LogOptions) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }

    pub(crate) fn parser(&self) -> &Parser {
        &self.options.parser
    }

    /// Counts one line, and returns its time if it is a response.
    pub fn add(&mut self, line: RawLine<'_>, now: Instant) -> Option<Instant> {
        self.lines_read += 1;
        let fault = match self.options.parser.parse(line, now) {
            Ok(Entry::Response(response)) => match self.options.filter.accepts(&response) {
                Ok(is_accepted) => {
                    self.add_response(response.at, is_accepted.then_some(&response), now);
                    return Some(response.at);
                }
                Err(fault) => fault,
            },
            Ok(Entry::Request) => {
                self.undated.counts.other += 1;
                self.note_unreadable(Fault::NoStatus);
                return None;
            }
            Ok(Entry::Message) => {
                self.undated.counts.other += 1;
                return None;
            }
            Err(fault) => fault,
        };
        self.undated.counts.unparsed += 1;
        *self.undated.faults.entry(fault).or_default() += 1;
        self.note_unreadable(fault);
        None
    }

    fn note_unreadable(&mut self, fault: Fault) {
        let before = self.unreadable.map_or(0, |(lines, _)| lines);
        self.unreadable = Some((before + 1, fault));
    }

    /// A response that the filter left out still shows that the log is being written.
    fn add_response(&mut self, at: Instant, accepted: Option<&Response>, now: Instant) {
        let (first, newest) = self.span.unwrap_or((at, at));
        self.span = Some((first, newest.max(at)));
        self.unreadable = None;
        let undated = std::mem::take(&mut self.undated);
        if at < HOUR.before(now) {
            return;
        }
        let lines = self.lines.entry(minute_of(at)).or_default();
        lines.add(&undated);
        let Some(response) = accepted else {
            lines.counts.filtered += 1;
            return;
        };
        lines.counts.counted += 1;
        let counts = if response.is_replay {
            Minute {
                requests: 1,
                replayed: 1,
                ..Minute::default()
            }
        } else {
            Minute::with_status(self.options.key_in_use.counted_as(response.status), 1)
        };
        let sum = self.seconds.entry(at).or_default();
        *sum = sum.plus(counts);
        if counts.conflict + counts.mismatch > 0 && at >= OFFENDERS_WINDOW.before(now) {
            self.add_offender(response, counts);
        }
    }

    fn add_offender(&mut self, response: &Response, counts: Minute) {
        let route = match (&response.method, &response.path) {
            (Some(method), Some(path)) => format!("{method} {path}"),
            (None, Some(path)) => path.clone(),
            (_, None) => ABSENT.to_owned(),
        };
        let scope = Scope::new(response.scope.as_deref().unwrap_or(ABSENT));
        let mut id = (scope, route, response.key.as_deref().map(Key::new));
        let of_minute = self.offenders.entry(minute_of(response.at)).or_default();
        if of_minute.len() >= OFFENDERS_PER_MINUTE && !of_minute.contains_key(&id) {
            id = (Scope::new("(others)"), ABSENT.to_owned(), None);
        }
        let offender = Offender {
            scope: id.0.clone(),
            route: id.1.clone(),
            key: id.2.clone(),
            conflicts: counts.conflict,
            mismatches: counts.mismatch,
            last_at: response.at,
        };
        merge(of_minute, id, &offender);
    }

    /// Drops the counts that are older than an hour, and the offenders that have left their window.
    pub fn forget_old(&mut self, now: Instant) {
        self.seconds = self.seconds.split_off(&HOUR.before(now));
        self.lines = self.lines.split_off(&minute_of(HOUR.before(now)));
        let oldest = minute_of(OFFENDERS_WINDOW.before(now));
        self.offenders = self.offenders.split_off(&oldest);
    }

    /// The counts as of `now`. `name` describes the log for people.
    pub fn counts(&mut self, name: &str, now: Instant) -> Result<Counts, NoCounts> {
        self.forget_old(now);
        // No response follows the lines at the end of the log, so they are dated now.
        let undated = std::mem::take(&mut self.undated);
        self.lines.entry(minute_of(now)).or_default().add(&undated);
        let mut lines = Lines::default();
        self.lines.values().for_each(|more| lines.add(more));
        let first = self.check_is_readable(&lines, now)?;
        let seconds = self.seconds.iter().map(|(at, counts)| (*at, *counts));
        let mut rates = Rates::from_seconds(seconds, now);
        let earliest = self.seconds.keys().next().copied().unwrap_or(first);
        rates.known_since = Some(first.min(earliest));
        rates.origin = Some(Origin {
            name: name.to_owned(),
            lines: Some(lines.counts),
        });
        let mut offenders = BTreeMap::new();
        for (id, offender) in self.offenders.values().flatten() {
            merge(&mut offenders, id.clone(), offender);
        }
        Ok(Counts {
            rates,
            offenders: crate::most_frequent(offenders.into_values()),
            commonest_fault: lines.commonest_fault(),
        })
    }

    /// Returns the time of the first response, unless a count of zero could be false.
    fn check_is_readable(&self, lines: &Lines, now: Instant) -> Result<Instant, NoCounts> {
        let Some((first, newest)) = self.span else {
            return Err(match self.lines_read {
                0 => NoCounts::Empty,
                read => NoCounts::NothingParsed {
                    lines: read,
                    fault: lines
                        .commonest_fault()
                        .filter(|_| lines.counts.unparsed >= lines.counts.other)
                        .unwrap_or(Fault::NoStatus),
                },
            });
        };
        let silence = time::age(newest, now);
        match self.unreadable {
            Some((lines, fault)) if lines >= UNREADABLE_IN_A_ROW && silence > Rates::WINDOW => {
                Err(NoCounts::StoppedParsing { lines, fault })
            }
            _ if silence > self.options.max_silence => Err(NoCounts::Stale(silence)),
            _ => Ok(first),
        }
    }
}

fn merge(all: &mut BTreeMap<OffenderId, Offender>, id: OffenderId, more: &Offender) {
    all.entry(id)
        .and_modify(|known| {
            known.conflicts += more.conflicts;
            known.mismatches += more.mismatches;
            known.last_at = known.last_at.max(more.last_at);
        })
        .or_insert_with(|| more.clone());
}
