//! Finds where the last hour begins in a log file, by binary search on the times of its lines.

use std::fs::File;
use std::io;

use payments::rates::Rates;
use payments::time::{Instant, Seconds};

use super::cursor::read_at;
use crate::HOUR;
use crate::line::{Entry, Parser};
use crate::split::Splitter;

/// The bytes that one step of the search reads.
const PROBE: u64 = 64 * 1024;

/// The most bytes that are read for the charts. The last five minutes are read whatever their size.
pub const HISTORY: u64 = 64 * 1024 * 1024;

/// How far lines may be out of order. Some servers log a request with the time when it began.
const DISORDER: Seconds = Seconds(120);

/// Returns the offset from which the file must be read.
pub(super) fn find_start(file: &File, parser: &Parser, now: Instant) -> io::Result<u64> {
    let length = file.metadata()?.len();
    let search =
        |back: Seconds| bisect(file, length, DISORDER.before(back.before(now)), parser, now);
    let hour = search(HOUR)?;
    let limit = length.saturating_sub(HISTORY);
    if hour >= limit {
        return Ok(hour);
    }
    // The search is unreliable if the newest lines have no readable time.
    if newest_time(file, length.saturating_sub(PROBE), parser, now)?.is_none() {
        return Ok(limit);
    }
    Ok(search(Rates::WINDOW)?.min(limit))
}

/// Returns an offset before which all lines are older than `since`.
fn bisect(
    file: &File,
    length: u64,
    since: Instant,
    parser: &Parser,
    now: Instant,
) -> io::Result<u64> {
    let mut low = 0;
    let mut high = length;
    while high - low > PROBE {
        let middle = low.midpoint(high);
        // A block without a readable time moves the search backwards, because reading too much is
        // harmless.
        if newest_time(file, middle, parser, now)?.is_some_and(|newest| newest < since) {
            low = middle;
        } else {
            high = middle;
        }
    }
    Ok(low)
}

/// Returns the newest time in a block, so that one line with a wrong clock cannot mislead the
/// search.
fn newest_time(
    file: &File,
    offset: u64,
    parser: &Parser,
    now: Instant,
) -> io::Result<Option<Instant>> {
    let mut newest = None;
    Splitter::mid_line().push(&read_at(file, offset, PROBE)?, |line| {
        if let Ok(Entry::Response(response)) = parser.parse(line, now) {
            newest = newest.max(Some(response.at));
        }
    });
    Ok(newest)
}
