//! Splits a stream of bytes into lines of bounded length.

/// The longest line that is parsed, in bytes.
pub const MAX_LINE_BYTES: usize = 64 * 1024;

/// One line of a log, without its line ending.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RawLine<'a> {
    Whole(&'a [u8]),
    /// The line was longer than [`MAX_LINE_BYTES`] and was discarded.
    TooLong,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum SplitState {
    #[default]
    Collecting,
    TooLong,
    /// Reading began in the middle of a line, so the rest of that line is discarded.
    Skipping,
}

/// Splits a stream of bytes into lines, and buffers an incomplete line until the rest of it arrives.
#[derive(Debug, Default)]
pub struct LineSplitter {
    partial: Vec<u8>,
    state: SplitState,
}

impl LineSplitter {
    /// A splitter for a stream that begins in the middle of a line.
    pub(crate) fn starting_mid_line() -> Self {
        Self {
            partial: Vec::new(),
            state: SplitState::Skipping,
        }
    }

    /// Calls `each` for every line that these bytes complete.
    pub fn push(&mut self, bytes: &[u8], mut each: impl FnMut(RawLine<'_>)) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            if let Some(end) = piece.strip_suffix(b"\n") {
                self.append_to_partial_line(end);
                self.finish_line(&mut each);
            } else {
                self.append_to_partial_line(piece);
            }
        }
    }

    /// Ends the current line. Call it when the stream has ended without a line ending.
    pub fn finish_line(&mut self, mut each: impl FnMut(RawLine<'_>)) {
        let line = self.partial.trim_ascii();
        match std::mem::take(&mut self.state) {
            SplitState::Collecting if !line.is_empty() => each(RawLine::Whole(line)),
            SplitState::TooLong => each(RawLine::TooLong),
            SplitState::Collecting | SplitState::Skipping => {}
        }
        self.partial.clear();
    }

    fn append_to_partial_line(&mut self, mut bytes: &[u8]) {
        if self.state != SplitState::Collecting {
            return;
        }
        // A writer that keeps its offset after a truncation leaves a hole of zeros before its line.
        if self.partial.is_empty() {
            while let [0, rest @ ..] = bytes {
                bytes = rest;
            }
        }
        if self.partial.len().saturating_add(bytes.len()) > MAX_LINE_BYTES {
            self.state = SplitState::TooLong;
        } else {
            self.partial.extend_from_slice(bytes);
        }
    }
}
