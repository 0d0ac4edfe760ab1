//! Follows a log file through its rotations, without reading more than the hour that is shown.

mod cursor;
mod rotated;
mod seek;

use std::io;
use std::path::{Path, PathBuf};

use payments::rates::Rates;
use payments::time::{self, Instant, Seconds};

use crate::tally::{LogOptions, NoCounts, Tally};
use crate::{Counts, HOUR};
use cursor::Cursor;
use rotated::Compression;

pub use seek::HISTORY;

/// How long the path may be missing between the rename of a log and the creation of the next.
const ROTATION_GAP: Seconds = Seconds(5);

/// How long a renamed file is kept open after its last line. Its writer may not have reopened yet.
const KEEP_RENAMED: Seconds = Seconds(300);

/// The most rotated files that are open at once.
pub const MOST_ROTATED: usize = 16;

/// Why a file gives no counts. The text follows the name of the log.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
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
        time::clock(*.0)
    )]
    RotatedAway(Instant),
    #[error(transparent)]
    NoCounts(#[from] NoCounts),
}

impl From<io::Error> for FollowError {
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

/// Whether everything that has been written so far was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    CaughtUp,
    Behind,
}

#[derive(Debug)]
pub struct Follower {
    path: PathBuf,
    tally: Tally,
    /// `None` until the file has been opened for the first time.
    current: Option<Cursor>,
    /// Earlier files of the same log, the oldest first.
    rotated: Vec<Cursor>,
    missing_since: Option<Instant>,
    /// Lines up to this time are in a rotated file that cannot be read.
    lost_until: Option<Instant>,
    bytes_read: u64,
}

impl Follower {
    pub fn new(path: &Path, options: LogOptions) -> Self {
        Self {
            path: path.to_owned(),
            tally: Tally::new(options),
            current: None,
            rotated: Vec::new(),
            missing_since: None,
            lost_until: None,
            bytes_read: 0,
        }
    }

    /// Reads a bounded chunk of new data. After an error, a later call may succeed again.
    pub fn read(&mut self, now: Instant) -> Result<Progress, FollowError> {
        self.notice_rotation(now)?;
        self.tally.forget_old(now);
        for cursor in self.rotated.iter_mut().chain(&mut self.current) {
            let length = cursor.read_into(&mut self.tally, now)?;
            self.bytes_read += length;
            if length == cursor::PIECE {
                return Ok(Progress::Behind);
            }
        }
        self.close_idle_files(now);
        Ok(Progress::CaughtUp)
    }

    /// The counts of what was read. They are complete once `read` has returned `CaughtUp`.
    pub fn counts(&mut self, name: &str, now: Instant) -> Result<Counts, FollowError> {
        if let Some(at) = self.lost_until.filter(|at| *at > Rates::WINDOW.before(now)) {
            return Err(FollowError::RotatedAway(at));
        }
        let mut counts = self.tally.counts(name, now)?;
        counts.rates.known_since = counts.rates.known_since.max(self.lost_until);
        Ok(counts)
    }

    /// The bytes that were counted so far, without the few that the search for the start read.
    pub fn bytes_read(&self) -> u64 {
        self.bytes_read
    }

    fn notice_rotation(&mut self, now: Instant) -> Result<(), FollowError> {
        let at_path = match Cursor::open(&self.path) {
            Ok(cursor) => cursor,
            Err(FollowError::Missing) if self.current.is_some() => {
                let since = *self.missing_since.get_or_insert(now);
                let is_brief = time::age(since, now) <= ROTATION_GAP;
                return is_brief.then_some(()).ok_or(FollowError::Missing);
            }
            Err(error) => return Err(error),
        };
        self.missing_since = None;
        let Some(current) = &mut self.current else {
            return self.begin(at_path, now);
        };
        if !current.is_same_file(&at_path) {
            let renamed = std::mem::replace(current, at_path);
            self.rotated.push(renamed);
        } else if current.was_truncated() {
            // The lines between our last read and the truncation are only in the copy.
            let truncated = std::mem::replace(current, at_path);
            let copies = rotated::find(&self.path, ROTATION_GAP.before(KEEP_RENAMED.before(now)));
            let copies = copies
                .iter()
                .rev()
                .filter_map(|copy| Cursor::open(&copy.path).ok());
            self.rotated.extend(truncated.continue_in(copies));
        }
        Ok(())
    }

    /// Finds the start of the hour, in the rotated files if the current one is younger than that.
    fn begin(&mut self, mut current: Cursor, now: Instant) -> Result<(), FollowError> {
        let mut start = seek::find_start(current.file(), self.tally.parser(), now)?;
        current.skip_to(start);
        // Always read the newest rotated file, which can show that the current log is empty only
        // for lack of traffic.
        let earlier = rotated::find(&self.path, Instant::MIN_UTC);
        for file in earlier.iter().rev().take(MOST_ROTATED) {
            if start > 0 {
                break;
            }
            let opened = match file.compression {
                Compression::None => Cursor::open(&file.path).ok(),
                Compression::Compressed => None,
            };
            let is_in_hour = file.modified > HOUR.before(now);
            let Some(mut cursor) = opened else {
                self.lost_until = is_in_hour.then_some(file.modified);
                break;
            };
            // A copy whose original is not yet truncated holds the same lines.
            if cursor.begins_like(self.rotated.first().unwrap_or(&current)) {
                continue;
            }
            let Ok(found) = seek::find_start(cursor.file(), self.tally.parser(), now) else {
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
        let mut surplus = self.rotated.len().saturating_sub(MOST_ROTATED);
        self.rotated.retain_mut(|cursor| {
            if surplus == 0 && cursor.idle_for(now) <= KEEP_RENAMED {
                return true;
            }
            surplus = surplus.saturating_sub(1);
            cursor.finish(&mut self.tally, now);
            false
        });
    }
}
