//! An open log file and the position up to which it was read.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use payments::time::{self, Instant, Seconds};

use super::FollowError;
use crate::split::Splitter;
use crate::tally::Tally;

/// The most bytes that one call reads.
pub(super) const PIECE: u64 = 1024 * 1024;

/// How many bytes are compared to recognise a file's content.
const FINGERPRINT: u64 = 1024;

#[derive(Debug)]
pub(super) struct Cursor {
    file: File,
    /// The device and the inode.
    identity: (u64, u64),
    offset: u64,
    /// The bytes just before `offset`, as they were when they were read.
    last_bytes: Vec<u8>,
    splitter: Splitter,
    idle_since: Option<Instant>,
}

impl Cursor {
    pub(super) fn open(path: &Path) -> Result<Self, FollowError> {
        // Opening a named pipe would wait for a writer.
        if !path.metadata()?.is_file() {
            return Err(FollowError::NotRegular);
        }
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        Ok(Self {
            file,
            identity: (metadata.dev(), metadata.ino()),
            offset: 0,
            last_bytes: Vec::new(),
            splitter: Splitter::default(),
            idle_since: None,
        })
    }

    pub(super) fn file(&self) -> &File {
        &self.file
    }

    /// Continues with the first line that begins after `offset`, or at the start for 0.
    pub(super) fn skip_to(&mut self, offset: u64) {
        if offset > 0 {
            self.offset = offset;
            self.splitter = Splitter::mid_line();
        }
    }

    /// Counts the lines of the next piece, and returns its length.
    pub(super) fn read_into(&mut self, tally: &mut Tally, now: Instant) -> io::Result<u64> {
        let bytes = read_at(&self.file, self.offset, PIECE)?;
        if bytes.is_empty() {
            return Ok(0);
        }
        self.splitter.push(&bytes, |line| {
            tally.add(line, now);
        });
        self.offset += length_of(&bytes);
        self.last_bytes.extend_from_slice(&bytes);
        let kept = usize::try_from(FINGERPRINT).unwrap_or_default();
        let surplus = self.last_bytes.len().saturating_sub(kept);
        self.last_bytes = self.last_bytes.split_off(surplus);
        self.idle_since = None;
        Ok(length_of(&bytes))
    }

    /// Counts a last line that will never get its line ending.
    pub(super) fn finish(&mut self, tally: &mut Tally, now: Instant) {
        self.splitter.finish(|line| {
            tally.add(line, now);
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
        self.matches_last_bytes(&self.file).is_ok_and(|same| !same)
    }

    /// Moves this position to the first of the files that is a copy of what was read.
    pub(super) fn continue_in(self, mut copies: impl Iterator<Item = Self>) -> Option<Self> {
        let copy = copies.find(|copy| self.matches_last_bytes(&copy.file).unwrap_or(false))?;
        Some(Self {
            file: copy.file,
            identity: copy.identity,
            ..self
        })
    }

    /// Whether the other file starts with the same bytes as this one.
    pub(super) fn begins_like(&self, other: &Self) -> bool {
        let start_of = |cursor: &Self| read_at(&cursor.file, 0, FINGERPRINT).unwrap_or_default();
        start_of(other).starts_with(&start_of(self))
    }

    fn matches_last_bytes(&self, file: &File) -> io::Result<bool> {
        let length = length_of(&self.last_bytes);
        Ok(read_at(file, self.offset.saturating_sub(length), length)? == self.last_bytes)
    }
}

/// Reads `most` bytes at an offset, or fewer where the file ends.
pub(super) fn read_at(file: &File, offset: u64, most: u64) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len().saturating_sub(offset).min(most);
    let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
    match file.read_exact_at(&mut bytes, offset) {
        Ok(()) => Ok(bytes),
        // The file was truncated after its length was read.
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

fn length_of(bytes: &[u8]) -> u64 {
    u64::try_from(bytes.len()).unwrap_or(u64::MAX)
}
