//! Follows a log file through its rotations, without reading more than the hour that is shown.

mod cursor;
mod rotated;
mod seek;

use std::io;
use std::path::{Path, PathBuf};

use monitor::rates::ResponseCountsPerMinute;
use payments::time::{self, Instant, Seconds};

use crate::tally::{LogOptions, LogResponseCounter, UnusableLogError};
use crate::{HttpResponseCounts, RESPONSE_COUNT_WINDOW};
use cursor::LogFileCursor;
use rotated::Compression;

pub use seek::MAX_HISTORY_BYTES;

/// The maximum time for which the log file may be missing during a rotation, between the rename of the old file and the
/// creation of the new one.
const MAX_ROTATION_GAP: Seconds = Seconds(5);

/// How long a renamed file is kept open after its last line. Its writer may not have reopened yet.
const RENAMED_FILE_IDLE_TIMEOUT: Seconds = Seconds(300);

/// The most rotated files that are open at once.
pub const MAX_OPEN_ROTATED_FILES: usize = 16;

/// The reason why a log file gives no counts. The message is written to follow the name of the log.
#[derive(Debug, thiserror::Error)]
pub enum LogFollowError {
    #[error("does not exist. Correct `file` in [responses]")]
    Missing,
    #[error(
        "cannot be read by this user. Grant read access, which often means adding the user to \
     the group adm"
    )]
    Forbidden,
    #[error("is not a regular file. Read a pipe or a device with `command` in [responses]")]
    NotRegular,
    #[error("cannot be read: {0}")]
    Unreadable(io::Error),
    #[error(
        "was rotated at {} into a file that is compressed or cannot be read, so a part of the \
         last five minutes is missing. With logrotate, set delaycompress",
        time::format_time_of_day(*.0)
    )]
    RotatedAway(Instant),
    #[error(transparent)]
    NoCounts(#[from] UnusableLogError),
}

impl From<io::Error> for LogFollowError {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::NotFound {
            Self::Missing
        } else if error.kind() == io::ErrorKind::PermissionDenied {
            Self::Forbidden
        } else {
            Self::Unreadable(error)
        }
    }
}

/// Whether the log file has been read up to its current end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogReadProgress {
    CaughtUp,
    Behind,
}

#[derive(Debug)]
pub struct LogFollower {
    path: PathBuf,
    tally: LogResponseCounter,
    /// The read position in the current log file. It is `None` until the file has been opened for the first time.
    current: Option<LogFileCursor>,
    /// The earlier files of this log that have been rotated away, oldest first.
    rotated: Vec<LogFileCursor>,
    missing_since: Option<Instant>,
    /// Log lines up to this time are lost, because they are in a rotated file that cannot be read.
    lost_until: Option<Instant>,
    bytes_read: u64,
}

impl LogFollower {
    pub fn new(path: &Path, options: LogOptions) -> Self {
        Self {
            path: path.to_owned(),
            tally: LogResponseCounter::new(options),
            current: None,
            rotated: Vec::new(),
            missing_since: None,
            lost_until: None,
            bytes_read: 0,
        }
    }

    /// Reads a bounded chunk of new data. After an error, a later call may succeed again.
    pub fn read_next_chunk(&mut self, now: Instant) -> Result<LogReadProgress, LogFollowError> {
        self.handle_rotation(now)?;
        self.tally.drop_expired_counts(now);
        for cursor in self.rotated.iter_mut().chain(&mut self.current) {
            let length = cursor.count_next_chunk(&mut self.tally, now)?;
            self.bytes_read += length;
            if length == cursor::READ_CHUNK_BYTES {
                return Ok(LogReadProgress::Behind);
            }
        }
        self.close_idle_files(now);
        Ok(LogReadProgress::CaughtUp)
    }

    /// Returns the counts of the lines read so far. They are complete once reading has returned `CaughtUp`.
    pub fn response_counts(
        &mut self,
        name: &str,
        now: Instant,
    ) -> Result<HttpResponseCounts, LogFollowError> {
        if let Some(at) = self
            .lost_until
            .filter(|at| *at > ResponseCountsPerMinute::RECENT_WINDOW.before(now))
        {
            return Err(LogFollowError::RotatedAway(at));
        }
        let mut counts = self.tally.response_counts(name, now)?;
        counts.rates.known_since = counts.rates.known_since.max(self.lost_until);
        Ok(counts)
    }

    /// Returns the number of log bytes counted so far, without the few that were read to find the starting position.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    fn handle_rotation(&mut self, now: Instant) -> Result<(), LogFollowError> {
        let at_path = match LogFileCursor::open(&self.path) {
            Ok(cursor) => cursor,
            Err(LogFollowError::Missing) if self.current.is_some() => {
                let since = *self.missing_since.get_or_insert(now);
                let is_brief = time::age(since, now) <= MAX_ROTATION_GAP;
                return is_brief.then_some(()).ok_or(LogFollowError::Missing);
            }
            Err(error) => return Err(error),
        };
        self.missing_since = None;
        let Some(current) = &mut self.current else {
            return self.seek_to_start_of_last_hour(at_path, now);
        };
        if !current.is_same_file(&at_path) {
            let renamed = std::mem::replace(current, at_path);
            self.rotated.push(renamed);
        } else if current.was_truncated() {
            // The lines between our last read and the truncation are only in the copy.
            let truncated = std::mem::replace(current, at_path);
            let copies = rotated::find_rotated_files(
                &self.path,
                MAX_ROTATION_GAP.before(RENAMED_FILE_IDLE_TIMEOUT.before(now)),
            );
            let copies = copies
                .iter()
                .rev()
                .filter_map(|copy| LogFileCursor::open(&copy.path).ok());
            self.rotated
                .extend(truncated.continue_in_rotated_copy(copies));
        }
        Ok(())
    }

    /// Finds where the last hour begins, in the rotated files if the current file is less than an hour old.
    fn seek_to_start_of_last_hour(
        &mut self,
        mut current: LogFileCursor,
        now: Instant,
    ) -> Result<(), LogFollowError> {
        let mut start = seek::find_log_start_offset(current.file(), self.tally.parser(), now)?;
        current.skip_to(start);
        // Always read the newest rotated file, which can show that the current log is empty only
        // for lack of traffic.
        let earlier = rotated::find_rotated_files(&self.path, Instant::MIN_UTC);
        for file in earlier.iter().rev().take(MAX_OPEN_ROTATED_FILES) {
            if start > 0 {
                break;
            }
            let opened = match file.compression {
                Compression::None => LogFileCursor::open(&file.path).ok(),
                Compression::Compressed => None,
            };
            let is_in_hour = file.modified > RESPONSE_COUNT_WINDOW.before(now);
            let Some(mut cursor) = opened else {
                self.lost_until = is_in_hour.then_some(file.modified);
                break;
            };
            // A copy whose original is not yet truncated holds the same lines.
            if cursor.has_same_first_bytes(self.rotated.first().unwrap_or(&current)) {
                continue;
            }
            let Ok(found) = seek::find_log_start_offset(cursor.file(), self.tally.parser(), now)
            else {
                self.lost_until = is_in_hour.then_some(file.modified);
                break;
            };
            start = found;
            cursor.skip_to(start);
            self.rotated.insert(0, cursor);
            if !is_in_hour {
                break;
            }
        }
        self.current = Some(current);
        Ok(())
    }

    fn close_idle_files(&mut self, now: Instant) {
        let mut surplus = self.rotated.len().saturating_sub(MAX_OPEN_ROTATED_FILES);
        self.rotated.retain_mut(|cursor| {
            if surplus == 0 && cursor.idle_for(now) <= RENAMED_FILE_IDLE_TIMEOUT {
                return true;
            }
            surplus = surplus.saturating_sub(1);
            cursor.count_unterminated_line(&mut self.tally, now);
            false
        });
    }
}
