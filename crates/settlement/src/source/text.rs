//! Splits delimited text into records, in any common encoding and with any line ending.
//!
//! General CSV readers accept a quote that is never closed, and buffer a record of any length. The
//! first hides lines of a report and the second exhausts memory, so this reader refuses both.

use std::io::{BufRead, BufReader, Bytes, Read};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use super::{
    Decoding, EachRecord, End, LARGEST_FILE, LONGEST_RECORD, Record, clean, refuse_other_files,
};
use crate::error::BadReport;
use crate::format::Format;
use crate::options::Options;
use crate::table::MOST_ABOVE;

/// The bytes from which the encoding and the delimiter are detected.
const SAMPLE: u64 = 64 * 1024;

/// The last one wins a tie.
const DELIMITERS: [u8; 4] = [b'|', b'\t', b';', b','];

pub(super) fn read(
    mut from: impl Read,
    format: &Format,
    options: &Options,
    each: EachRecord<'_>,
) -> Result<(), BadReport> {
    let raw = sample(&mut from)?;
    refuse_other_files(&raw)?;
    let given = options.encoding.map(|encoding| encoding.0);
    let mut decoded = DecodeReaderBytesBuilder::new()
        .encoding(given.or_else(|| utf_16_without_mark(&raw)))
        .bom_override(true)
        .utf8_passthru(true)
        .strip_bom(true)
        .build(raw.as_slice().chain(from));
    let start = sample(&mut decoded)?;
    let whole = BufReader::new(start.as_slice().chain(decoded));
    let mut records = Records::new(whole, delimiter(&start, format));
    while let Some(record) = records.next_record()? {
        each(record)?;
    }
    Ok(())
}

fn sample(from: &mut impl Read) -> Result<Vec<u8>, BadReport> {
    let mut start = Vec::new();
    from.take(SAMPLE).read_to_end(&mut start)?;
    Ok(start)
}

/// Column names are ASCII, so in UTF-16 every second byte is 0.
fn utf_16_without_mark(start: &[u8]) -> Option<&'static Encoding> {
    match start {
        [1..=127, 0, 1..=127, 0, ..] => Some(UTF_16LE),
        [0, 1..=127, 0, 1..=127, ..] => Some(UTF_16BE),
        _ => None,
    }
}

/// Returns the delimiter that gives a record with the most required columns, and then with the
/// most fields. A first line such as `sep=;` is therefore just a title.
fn delimiter(start: &[u8], format: &Format) -> u8 {
    let score = |delimiter: &u8| {
        let mut records = Records::new(start, *delimiter);
        std::iter::from_fn(|| records.next_record().ok().flatten())
            .take(MOST_ABOVE + 1)
            .map(|record| (format.count_columns(&record.fields), record.fields.len()))
            .max()
    };
    DELIMITERS.into_iter().max_by_key(score).unwrap_or(b',')
}

/// The position within a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum FieldPosition {
    Start,
    Plain,
    Quoted,
    /// After a quote that closes the field, unless a second one follows.
    Closed,
}

struct Records<R> {
    bytes: Bytes<R>,
    delimiter: u8,
    line: u64,
    /// The previous byte, to count CR LF as one line end.
    previous: u8,
    bytes_read: u64,
}

impl<R: BufRead> Records<R> {
    fn new(from: R, delimiter: u8) -> Self {
        Self {
            bytes: from.bytes(),
            delimiter,
            line: 1,
            previous: 0,
            bytes_read: 0,
        }
    }

    /// Returns the next byte, with every line end as one LF.
    fn next_byte(&mut self) -> Result<Option<u8>, BadReport> {
        for byte in &mut self.bytes {
            let byte = byte?;
            self.bytes_read += 1;
            if self.bytes_read > LARGEST_FILE {
                return Err(BadReport::too_many_bytes("unpacked file", LARGEST_FILE));
            }
            match (std::mem::replace(&mut self.previous, byte), byte) {
                (b'\r', b'\n') => {}
                (_, b'\r' | b'\n') => {
                    self.line += 1;
                    return Ok(Some(b'\n'));
                }
                _ => return Ok(Some(byte)),
            }
        }
        Ok(None)
    }

    fn next_record(&mut self) -> Result<Option<Record>, BadReport> {
        let mut record = Record {
            line: self.line,
            fields: Vec::new(),
            delimiter: Some(char::from(self.delimiter)),
            end: End::OfLine,
            decoding: Decoding::Certain,
        };
        let mut field = Vec::new();
        let mut state = FieldPosition::Start;
        let mut opened_at = self.line;
        for length in 0..=LONGEST_RECORD {
            let Some(byte) = self.next_byte()? else {
                if state == FieldPosition::Quoted {
                    return Err(open_quote(opened_at));
                }
                record.end = End::OfFile;
                record.push(&field);
                return Ok((length > 0).then_some(record));
            };
            state = match (state, byte) {
                (FieldPosition::Quoted, b'"') => FieldPosition::Closed,
                (FieldPosition::Quoted, _) | (FieldPosition::Closed, b'"') => {
                    field.push(byte);
                    FieldPosition::Quoted
                }
                (_, b'\n') => {
                    record.push(&field);
                    return Ok(Some(record));
                }
                _ if byte == self.delimiter => {
                    record.push(&field);
                    field.clear();
                    FieldPosition::Start
                }
                (FieldPosition::Start, b'"') => {
                    opened_at = self.line;
                    FieldPosition::Quoted
                }
                (FieldPosition::Start | FieldPosition::Closed, b' ') => state,
                // The quote that seemed to close the field opens a field of a later line.
                (FieldPosition::Closed, _) if opened_at != self.line => {
                    return Err(open_quote(opened_at));
                }
                (FieldPosition::Start | FieldPosition::Plain | FieldPosition::Closed, _) => {
                    field.push(byte);
                    FieldPosition::Plain
                }
            };
        }
        Err(if state == FieldPosition::Quoted {
            open_quote(opened_at)
        } else {
            let why = format!(
                "the line is longer than {LONGEST_RECORD} bytes. Check that this is the report"
            );
            BadReport::at_line(record.line, why)
        })
    }
}

fn open_quote(line: u64) -> BadReport {
    BadReport::at_line(
        line,
        "a quote is opened and not closed, so it would hide the lines after it. Remove the quote, \
         or load the provider's original file",
    )
}

impl Record {
    fn push(&mut self, field: &[u8]) {
        if let Ok(text) = str::from_utf8(field) {
            self.fields.push(clean(text));
        } else {
            self.decoding = Decoding::Guessed;
            let (text, _) = WINDOWS_1252.decode_without_bom_handling(field);
            self.fields.push(clean(&text));
        }
    }
}
