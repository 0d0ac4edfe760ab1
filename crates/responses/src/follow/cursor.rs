//! An open log file and the position up to which it was read.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use payments::time::{self, Instant, Seconds};

use super::LogFollowError;
use crate::split::LineSplitter;
use crate::tally::LogResponseCounter;

/// The maximum number of bytes that are read from the log file at a time.
pub(super) const READ_CHUNK_BYTES: u64 = 1024 * 1024;

/// How many bytes are compared to recognise a file's content.
const FINGERPRINT_BYTES: u64 = 1024;

#[derive(Debug)]
pub(super) struct LogFileCursor {
    file: File,
    /// The device and inode numbers that identify the open log file.
    identity: (u64, u64),
    offset: u64,
    /// A copy of the bytes of the log file just before `offset`, taken when they were read. Comparing it with the file
    /// reveals a truncation.
    last_bytes: Vec<u8>,
    splitter: LineSplitter,
    idle_since: Option<Instant>,
}

impl LogFileCursor {
    pub(super) fn open(path: &Path) -> Result<Self, LogFollowError> {
        // Opening a named pipe would wait for a writer.
        if !path.metadata()?.is_file() {
            return Err(LogFollowError::NotRegular);
        }
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        Ok(Self {
            file,
            identity: (metadata.dev(), metadata.ino()),
            offset: 0,
            last_bytes: Vec::new(),
            splitter: LineSplitter::default(),
            idle_since: None,
        })
    }

    pub(super) fn file(&self) -> &File {
        &self.file
    }

    /// Moves the read position to the first log line that begins after the byte `offset`. If `offset` is 0, the file is
    /// read from its start.
    pub(super) fn skip_to(&mut self, offset: u64) {
        if offset > 0 {
            self.offset = offset;
            self.splitter = LineSplitter::starting_mid_line();
        }
    }

    /// Counts the log lines in the next chunk of the file, and returns the chunk's length in bytes.
    pub(super) fn count_next_chunk(
        &mut self,
        tally: &mut LogResponseCounter,
        now: Instant,
    ) -> io::Result<u64> {
        let bytes = read_bytes_at_offset(&self.file, self.offset, READ_CHUNK_BYTES)?;
        if bytes.is_empty() {
            return Ok(0);
        }
        self.splitter.push(&bytes, |line| {
            tally.count_line(line, now);
        });
        self.offset += byte_length(&bytes);
        self.last_bytes.extend_from_slice(&bytes);
        let kept = usize::try_from(FINGERPRINT_BYTES).unwrap_or_default();
        let surplus = self.last_bytes.len().saturating_sub(kept);
        self.last_bytes = self.last_bytes.split_off(surplus);
        self.idle_since = None;
        Ok(byte_length(&bytes))
    }

    /// Counts a last line that will never get its line ending.
    pub(super) fn count_unterminated_line(&mut self, tally: &mut LogResponseCounter, now: Instant) {
        self.splitter.finish_line(|line| {
            tally.count_line(line, now);
        });
    }

    pub(super) fn idle_for(&mut self, now: Instant) -> Seconds {
        time::age(*self.idle_since.get_or_insert(now), now)
    }

    pub(super) fn is_same_file(&self, other: &Self) -> bool {
        self.identity == other.identity
    }

    /// Whether the file was truncated. It compares content, because the file may already have grown
    /// past our offset again.
    pub(super) fn was_truncated(&self) -> bool {
        self.file_still_has_last_read_bytes(&self.file)
            .is_ok_and(|same| !same)
    }

    /// Moves this read position to the first of the given files that is a copy of the log content already read.
    pub(super) fn continue_in_rotated_copy(
        self,
        mut copies: impl Iterator<Item = Self>,
    ) -> Option<Self> {
        let copy = copies.find(|copy| {
            self.file_still_has_last_read_bytes(&copy.file)
                .unwrap_or(false)
        })?;
        Some(Self {
            file: copy.file,
            identity: copy.identity,
            ..self
        })
    }

    /// Whether the other file starts with the same bytes as this one.
    pub(super) fn has_same_first_bytes(&self, other: &Self) -> bool {
        let start_of = |cursor: &Self| {
            read_bytes_at_offset(&cursor.file, 0, FINGERPRINT_BYTES).unwrap_or_default()
        };
        start_of(other).starts_with(&start_of(self))
    }

    fn file_still_has_last_read_bytes(&self, file: &File) -> io::Result<bool> {
        let length = byte_length(&self.last_bytes);
        Ok(
            read_bytes_at_offset(file, self.offset.saturating_sub(length), length)?
                == self.last_bytes,
        )
    }
}

/// Reads `most` bytes at an offset, or fewer where the file ends.
pub(super) fn read_bytes_at_offset(file: &File, offset: u64, most: u64) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len().saturating_sub(offset).min(most);
    let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
    match file.read_exact_at(&mut bytes, offset) {
        Ok(()) => Ok(bytes),
        // The file was truncated after its length was read.
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

fn byte_length(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}
