//! Counts the lines of a log for the last hour, in bounded memory.

use std::collections::BTreeMap;

use monitor::rates::{
    HttpResponseCountOrigin, LogLineCounts, ResponseCounts, ResponseCountsPerMinute, RouteCounts,
    start_of_minute,
};
use monitor::responses::MAX_LOG_DELAY;
use monitor::route::Route;
use monitor::snapshot::RejectedClient;
use payments::ids::{Key, Scope};
use payments::time::{self, Instant, Seconds};

use crate::clients::RefusalTally;
use crate::filter::LoggedRequestFilter;
use crate::line::AccessLogField;
use crate::line::{AccessLogParser, LogLineError, LoggedHttpResponse, ParsedLogLine};
use crate::split::RawLine;
use crate::{HttpResponseCounts, MISSING_VALUE_PLACEHOLDER, RESPONSE_COUNT_WINDOW};
use monitor::snapshot::REJECTED_CLIENTS_WINDOW;

/// After this many unparsable log lines in a row, a time window without responses counts as an error and not as a lack
/// of traffic.
const MAX_CONSECUTIVE_UNPARSED_LINES: u64 = 20;

/// Fewer refusals than this raise no alarm anyway.
const MIN_UNREAD_REFUSALS: u64 = 10;

/// A log that had lines in this many minutes in a row does not fall silent for lack of traffic.
const BUSY_MINUTES: u64 = 8;

/// The options for reading a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogOptions {
    pub parser: AccessLogParser,
    pub filter: LoggedRequestFilter,
    pub key_in_use: crate::KeyInUseStatuses,
    /// If the log's newest HTTP response is older than this, the service is assumed to have stopped writing to the log.
    pub max_silence: Seconds,
}

impl Default for LogOptions {
    fn default() -> Self {
        Self {
            parser: AccessLogParser::default(),
            filter: LoggedRequestFilter::default(),
            key_in_use: crate::KeyInUseStatuses::default(),
            max_silence: RESPONSE_COUNT_WINDOW,
        }
    }
}

/// The reason why the lines that were read give no counts. The message is written to follow the name of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnusableLogError {
    #[error("has no complete line yet")]
    Empty,
    #[error("has no line that could be parsed as a response ({lines} read). Most often, {fault}")]
    NothingParsed { lines: u64, fault: LogLineError },
    #[error(
        "ends in {lines} lines that could not be parsed as a response. In the last of them, \
     {fault}"
    )]
    StoppedParsing { lines: u64, fault: LogLineError },
    #[error(
        "has no response newer than {}. If the service is that quiet, raise `max_silence` in \
         [responses]",
        time::format_duration_for_prose(*.0)
    )]
    Stale(Seconds),
    #[error(
        "was busy, and has had no response for {}. Repair its delivery. If such a pause is usual, set \
         max_silence = \"2h\" in [responses]",
        time::format_duration_for_prose(*.0)
    )]
    Late(Seconds),
    #[error(
        "has {0} lines with 409 or 422 in a field that is not read. Name each field that holds a response's status in \
         [responses.fields], as in status = [\"res.statusCode\", \"err.statusCode\"]"
    )]
    UnreadRefusals(u64),
}

#[derive(Debug, Default)]
struct LineStatistics {
    counts: LogLineCounts,
    faults: BTreeMap<LogLineError, u64>,
    /// The number of lines that are no response, and have 409 or 422 in a field that may be a status.
    unread_refusals: u64,
}

fn names_refusal(line: &str) -> bool {
    let mut found = line.match_indices("409").chain(line.match_indices("422"));
    found.any(|(at, number)| {
        let (before, rest) = line.split_at(at);
        let name = before.trim_end_matches(['"', ':', '=', ' ']).to_lowercase();
        let is_whole = !rest
            .trim_start_matches(number)
            .starts_with(char::is_alphanumeric);
        is_whole && (name.ends_with("status") || name.ends_with("code"))
    })
}

impl LineStatistics {
    fn add_statistics(&mut self, more: &Self) {
        self.counts.counted += more.counts.counted;
        self.counts.filtered += more.counts.filtered;
        self.counts.other += more.counts.other;
        self.counts.unparsed += more.counts.unparsed;
        self.unread_refusals += more.unread_refusals;
        for (fault, count) in &more.faults {
            *self.faults.entry(*fault).or_default() += count;
        }
    }

    fn most_common_parse_error(&self) -> Option<LogLineError> {
        let (fault, _) = self.faults.iter().max_by_key(|(_, count)| **count)?;
        Some(*fault)
    }
}

#[derive(Debug, Default)]
pub struct LogResponseCounter {
    options: LogOptions,
    seconds: BTreeMap<Instant, ResponseCounts>,
    routes: RouteCounts,
    offenders: BTreeMap<Instant, RefusalTally>,
    lines: BTreeMap<Instant, LineStatistics>,
    /// The counts of log lines that have no timestamp of their own. They are given the time of the next logged
    /// response.
    undated: LineStatistics,
    lines_read: u64,
    /// The number of unparsable log lines since the last response, and the parse error of the last of them.
    unreadable: Option<(u64, LogLineError)>,
    /// The times of the first response that was read and of the newest one.
    span: Option<(Instant, Instant)>,
}

impl LogResponseCounter {
    pub fn new(options: LogOptions) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }

    pub(crate) fn parser(&self) -> &AccessLogParser {
        &self.options.parser
    }

    /// Counts one line, and returns its time if it is a response.
    pub fn count_line(&mut self, line: RawLine<'_>, now: Instant) -> Option<Instant> {
        self.lines_read += 1;
        let parsed = self.options.parser.parse(line, now);
        if let (Ok(ParsedLogLine::Request | ParsedLogLine::Message), RawLine::Whole(bytes)) =
            (&parsed, line)
            && !self
                .options
                .parser
                .fields
                .contains_key(&AccessLogField::Status)
            && names_refusal(&String::from_utf8_lossy(bytes))
        {
            self.undated.unread_refusals += 1;
        }
        let fault = match parsed {
            Ok(ParsedLogLine::Response(response)) => match self.options.filter.accepts(&response) {
                Ok(is_accepted) => {
                    self.add_response(response.at, is_accepted.then_some(&response), now);
                    return Some(response.at);
                }
                Err(fault) => fault,
            },
            Ok(ParsedLogLine::Request) => {
                self.undated.counts.other += 1;
                self.record_unparsed_line(LogLineError::NoStatus);
                return None;
            }
            Ok(ParsedLogLine::Message) => {
                self.undated.counts.other += 1;
                return None;
            }
            Err(fault) => fault,
        };
        self.undated.counts.unparsed += 1;
        *self.undated.faults.entry(fault).or_default() += 1;
        self.record_unparsed_line(fault);
        None
    }

    fn record_unparsed_line(&mut self, fault: LogLineError) {
        let before = self.unreadable.map_or(0, |(lines, _)| lines);
        self.unreadable = Some((before + 1, fault));
    }

    /// Counts a response. `accepted` is `None` for a response that the filter left out, which still shows that the log
    /// is being written.
    fn add_response(&mut self, at: Instant, accepted: Option<&LoggedHttpResponse>, now: Instant) {
        let (first, newest) = self.span.unwrap_or((at, at));
        self.span = Some((first, newest.max(at)));
        self.unreadable = None;
        let undated = std::mem::take(&mut self.undated);
        if at < RESPONSE_COUNT_WINDOW.before(now) {
            return;
        }
        let lines = self.lines.entry(start_of_minute(at)).or_default();
        lines.add_statistics(&undated);
        let Some(response) = accepted else {
            lines.counts.filtered += 1;
            return;
        };
        lines.counts.counted += 1;
        let counts = if response.is_replay {
            ResponseCounts {
                requests: 1,
                replayed: 1,
                ..ResponseCounts::default()
            }
        } else {
            ResponseCounts::from_status_and_count(
                self.options
                    .key_in_use
                    .status_code_for_counting(response.status),
                1,
            )
        };
        let sum = self.seconds.entry(at).or_default();
        *sum = sum.add_counts(counts);
        if self.options.filter.paths.is_empty() {
            let route = Route::new(response.method.as_deref(), response.path.as_deref());
            self.routes.add(route, at, counts);
        }
        if counts.conflict + counts.mismatch > 0 && at >= REJECTED_CLIENTS_WINDOW.before(now) {
            self.record_rejected_client(response, counts);
        }
    }

    fn record_rejected_client(&mut self, response: &LoggedHttpResponse, counts: ResponseCounts) {
        let route = match (&response.method, &response.path) {
            (Some(method), Some(path)) => format!("{method} {path}"),
            (None, Some(path)) => path.clone(),
            (_, None) => MISSING_VALUE_PLACEHOLDER.to_owned(),
        };
        let scope = Scope::new(
            response
                .scope
                .as_deref()
                .unwrap_or(MISSING_VALUE_PLACEHOLDER),
        );
        let of_minute = self
            .offenders
            .entry(start_of_minute(response.at))
            .or_default();
        of_minute.add_bounded(RejectedClient {
            scope,
            route,
            key: response.key.as_deref().map(Key::new),
            conflicts: counts.conflict,
            mismatches: counts.mismatch,
            last_at: response.at,
        });
    }

    /// Drops the response counts that are older than an hour, and the rejected clients that have left their time
    /// window.
    pub fn drop_expired_counts(&mut self, now: Instant) {
        self.seconds = self.seconds.split_off(&RESPONSE_COUNT_WINDOW.before(now));
        self.routes
            .drop_minutes_until(RESPONSE_COUNT_WINDOW.before(now));
        self.lines = self
            .lines
            .split_off(&start_of_minute(RESPONSE_COUNT_WINDOW.before(now)));
        let oldest = start_of_minute(REJECTED_CLIENTS_WINDOW.before(now));
        self.offenders = self.offenders.split_off(&oldest);
    }

    /// Returns the HTTP response counts as of `now`. `name` is the log's display name.
    pub fn response_counts(
        &mut self,
        name: &str,
        now: Instant,
    ) -> Result<HttpResponseCounts, UnusableLogError> {
        self.drop_expired_counts(now);
        // No response follows the lines at the end of the log, so they are dated now.
        let undated = std::mem::take(&mut self.undated);
        self.lines
            .entry(start_of_minute(now))
            .or_default()
            .add_statistics(&undated);
        let mut lines = LineStatistics::default();
        self.lines
            .values()
            .for_each(|more| lines.add_statistics(more));
        let (first, newest) = self.check_log_is_usable(&lines, now)?;
        let seconds = self.seconds.iter().map(|(at, counts)| (*at, *counts));
        let mut rates = ResponseCountsPerMinute::from_per_second_counts(seconds, newest.min(now));
        rates.newest_line = Some(newest);
        rates.routes = self.routes.clone();
        let earliest = self.seconds.keys().next().copied().unwrap_or(first);
        rates.known_since = Some(first.min(earliest));
        rates.origin = Some(HttpResponseCountOrigin {
            name: name.to_owned(),
            lines: Some(lines.counts),
        });
        let mut offenders = RefusalTally::default();
        for row in self.offenders.values().flat_map(RefusalTally::rows) {
            offenders.add(row.clone());
        }
        Ok(HttpResponseCounts {
            rates,
            offenders: offenders.into_list(),
            commonest_fault: lines.most_common_parse_error(),
        })
    }

    /// Returns the times of the first and the newest response. Fails if the log is empty, unparsable or stale, because a count of zero
    /// could then be false.
    fn check_log_is_usable(
        &self,
        lines: &LineStatistics,
        now: Instant,
    ) -> Result<(Instant, Instant), UnusableLogError> {
        let Some((first, newest)) = self.span else {
            return Err(match self.lines_read {
                0 => UnusableLogError::Empty,
                read => UnusableLogError::NothingParsed {
                    lines: read,
                    fault: lines
                        .most_common_parse_error()
                        .filter(|_| lines.counts.unparsed >= lines.counts.other)
                        .unwrap_or(LogLineError::NoStatus),
                },
            });
        };
        let refusals: u64 = self
            .seconds
            .values()
            .map(|counts| counts.conflict + counts.mismatch)
            .sum();
        // An application may log an error of its own beside each response.
        if lines.unread_refusals >= MIN_UNREAD_REFUSALS + 2 * refusals {
            return Err(UnusableLogError::UnreadRefusals(lines.unread_refusals));
        }
        let silence = time::age(newest, now);
        match self.unreadable {
            Some((lines, fault))
                if lines >= MAX_CONSECUTIVE_UNPARSED_LINES
                    && silence > ResponseCountsPerMinute::RECENT_WINDOW =>
            {
                Err(UnusableLogError::StoppedParsing { lines, fault })
            }
            _ if silence > self.options.max_silence => Err(UnusableLogError::Stale(silence)),
            _ if silence > MAX_LOG_DELAY && self.was_busy_until(newest, now) => {
                Err(UnusableLogError::Late(silence))
            }
            _ => Ok((first, newest)),
        }
    }

    /// Whether each of the minutes before the newest line had a line. A team that has raised `max_silence` expects the
    /// log to pause.
    fn was_busy_until(&self, newest: Instant, now: Instant) -> bool {
        if self.options.max_silence > RESPONSE_COUNT_WINDOW {
            return false;
        }
        let minutes =
            (1..=BUSY_MINUTES).map(|back| start_of_minute(Seconds(60 * back).before(newest)));
        minutes
            .filter(|minute| *minute >= RESPONSE_COUNT_WINDOW.before(now))
            .all(|minute| self.lines.contains_key(&minute))
    }
}
