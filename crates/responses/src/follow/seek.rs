//! Finds where the last hour begins in a log file, by binary search on the times of its lines.

use std::fs::File;
use std::io;

use monitor::rates::ResponseCountsPerMinute;
use payments::time::{Instant, Seconds};

use super::cursor::read_bytes_at_offset;
use crate::RESPONSE_COUNT_WINDOW;
use crate::line::{AccessLogParser, ParsedLogLine};
use crate::split::LineSplitter;

/// The number of bytes that one probe of the binary search through the log file reads.
const BINARY_SEARCH_READ_BYTES: u64 = 64 * 1024;

/// The most log bytes that are read for the charts. The last five minutes are read whatever their size.
pub const MAX_HISTORY_BYTES: u64 = 64 * 1024 * 1024;

/// The time by which the timestamps of access log lines may be out of order. Some servers log a request with the time
/// when it began.
const OUT_OF_ORDER_TOLERANCE: Seconds = Seconds(120);

/// The number of places at which the order of the file is checked before a part of it is skipped.
const ORDER_PROBES: u64 = 16;

/// Returns the offset from which the file must be read.
pub(super) fn find_log_start_offset(
    file: &File,
    parser: &AccessLogParser,
    now: Instant,
) -> io::Result<u64> {
    let length = file.metadata()?.len();
    let search = |since: Instant| {
        bisect_by_line_time(
            file,
            length,
            OUT_OF_ORDER_TOLERANCE.before(since),
            parser,
            now,
        )
    };
    let hour = search(RESPONSE_COUNT_WINDOW.before(now))?;
    let limit = length.saturating_sub(MAX_HISTORY_BYTES);
    if hour == 0 && limit == 0 {
        return Ok(0);
    }
    let last_block = length.saturating_sub(BINARY_SEARCH_READ_BYTES);
    let mut newest = None;
    for probe in 0..=ORDER_PROBES {
        let time = newest_time_in_block(file, last_block * probe / ORDER_PROBES, parser, now)?;
        // Several files were joined in another order than that of time, so the newest lines can be anywhere.
        if time.is_some_and(|time| Some(OUT_OF_ORDER_TOLERANCE.after(time)) < newest) {
            return Ok(0);
        }
        newest = newest.max(time);
    }
    if hour >= limit {
        return Ok(hour);
    }
    match newest_time_in_block(file, last_block, parser, now)? {
        Some(end) => Ok(search(ResponseCountsPerMinute::RECENT_WINDOW.before(end))?.min(limit)),
        // The search is unreliable if the newest lines have no readable time.
        None => Ok(limit),
    }
}

/// Binary-searches the log file, and returns a byte offset before which all lines are older than `since`.
fn bisect_by_line_time(
    file: &File,
    length: u64,
    since: Instant,
    parser: &AccessLogParser,
    now: Instant,
) -> io::Result<u64> {
    let mut low = 0;
    let mut high = length;
    while high - low > BINARY_SEARCH_READ_BYTES {
        let middle = low.midpoint(high);
        // A block without a readable time moves the search backwards, because reading too much is
        // harmless.
        if newest_time_in_block(file, middle, parser, now)?.is_some_and(|newest| newest < since) {
            low = middle;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

/// Returns the newest timestamp in a block of the log, so that one line with a wrong clock cannot mislead the binary
/// search.
fn newest_time_in_block(
    file: &File,
    offset: u64,
    parser: &AccessLogParser,
    now: Instant,
) -> io::Result<Option<Instant>> {
    let mut newest = None;
    LineSplitter::starting_mid_line().push(
        &read_bytes_at_offset(file, offset, BINARY_SEARCH_READ_BYTES)?,
        |line| {
            if let Ok(ParsedLogLine::Response(response)) = parser.parse(line, now) {
                newest = newest.max(Some(response.at));
            }
        },
    );
    Ok(newest)
}
