//! Splits delimited text into records, in any common encoding and with any line ending.
//!
//! General CSV readers accept a quote that is never closed, and buffer a record of any length. The
//! first hides lines of a report and the second exhausts memory, so this reader refuses both.

use std::io::{BufRead, BufReader, Bytes, Read};

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use super::{
    EncodingCertainty, MAX_FILE_BYTES, MAX_RECORD_BYTES, RawReportRecord, RecordCallback,
    RecordTerminator, clean_field_text, reject_unsupported_file_type,
};
use crate::error::BadReport;
use crate::format::RequiredColumns;
use crate::options::Options;
use crate::table::MAX_RECORDS_BEFORE_HEADER;

/// The bytes from which the encoding and the delimiter are detected.
const DETECTION_SAMPLE_BYTES: u64 = 64 * 1024;

/// The field delimiters that are tried. If several fit equally well, the last one in this list is chosen.
const DELIMITERS: [u8; 4] = [b'|', b'\t', b';', b','];

pub(super) fn read_delimited_records(
    mut from: impl Read,
    columns: RequiredColumns,
    options: &Options,
    each: RecordCallback<'_>,
) -> Result<(), BadReport> {
    let raw = read_detection_sample(&mut from)?;
    reject_unsupported_file_type(&raw)?;
    let given = options.encoding.map(|encoding| encoding.0);
    let mut decoded = DecodeReaderBytesBuilder::new()
        .encoding(given.or_else(|| detect_utf_16_without_bom(&raw)))
        .bom_override(true)
        .utf8_passthru(true)
        .strip_bom(true)
        .build(raw.as_slice().chain(from));
    let start = read_detection_sample(&mut decoded)?;
    let whole = BufReader::new(start.as_slice().chain(decoded));
    let mut records = DelimitedRecordReader::new(whole, detect_delimiter(&start, columns));
    while let Some(record) = records.next_record()? {
        each(record)?;
    }
    Ok(())
}

fn read_detection_sample(from: &mut impl Read) -> Result<Vec<u8>, BadReport> {
    let mut start = Vec::new();
    from.take(DETECTION_SAMPLE_BYTES).read_to_end(&mut start)?;
    Ok(start)
}

/// Detects UTF-16 without a byte order mark. Column names are ASCII, so in UTF-16 every second byte is 0.
fn detect_utf_16_without_bom(start: &[u8]) -> Option<&'static Encoding> {
    match start {
        [1..=127, 0, 1..=127, 0, ..] => Some(UTF_16LE),
        [0, 1..=127, 0, 1..=127, ..] => Some(UTF_16BE),
        _ => None,
    }
}

/// Detects the field delimiter of a report, by choosing the one that yields a row with the most required columns, and
/// then with the most fields. A first line such as `sep=;` gets no special treatment.
fn detect_delimiter(start: &[u8], columns: RequiredColumns) -> u8 {
    let score = |delimiter: &u8| {
        let mut records = DelimitedRecordReader::new(start, *delimiter);
        std::iter::from_fn(|| records.next_record().ok().flatten())
            .take(MAX_RECORDS_BEFORE_HEADER + 1)
            .map(|record| (columns.count_present(&record.fields), record.fields.len()))
            .max()
    };
    DELIMITERS.into_iter().max_by_key(score).unwrap_or(b',')
}

/// The parser's position within a CSV field, such as inside or after quotes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CsvFieldParseState {
    Start,
    Plain,
    Quoted,
    /// The parser is after a quote that closes the field, unless a second quote follows.
    Closed,
}

struct DelimitedRecordReader<R> {
    bytes: Bytes<R>,
    delimiter: u8,
    line: u64,
    /// The last byte that was read. It is kept so that CR LF counts as one line ending.
    previous: u8,
    bytes_read: u64,
}

impl<R: BufRead> DelimitedRecordReader<R> {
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
            if self.bytes_read > MAX_FILE_BYTES {
                return Err(BadReport::size_limit_exceeded(
                    "unpacked file",
                    MAX_FILE_BYTES,
                ));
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

    fn next_record(&mut self) -> Result<Option<RawReportRecord>, BadReport> {
        let mut record = RawReportRecord {
            line: self.line,
            fields: Vec::new(),
            delimiter: Some(char::from(self.delimiter)),
            end: RecordTerminator::OfLine,
            decoding: EncodingCertainty::Certain,
        };
        let mut field = Vec::new();
        let mut state = CsvFieldParseState::Start;
        let mut opened_at = self.line;
        for length in 0..=MAX_RECORD_BYTES {
            let Some(byte) = self.next_byte()? else {
                if state == CsvFieldParseState::Quoted {
                    return Err(unclosed_quote_error(opened_at));
                }
                record.end = RecordTerminator::OfFile;
                record.push_field(&field);
                return Ok((length > 0).then_some(record));
            };
            state = match (state, byte) {
                (CsvFieldParseState::Quoted, b'"') => CsvFieldParseState::Closed,
                (CsvFieldParseState::Quoted, _) | (CsvFieldParseState::Closed, b'"') => {
                    field.push(byte);
                    CsvFieldParseState::Quoted
                }
                (_, b'\n') => {
                    record.push_field(&field);
                    return Ok(Some(record));
                }
                _ if byte == self.delimiter => {
                    record.push_field(&field);
                    field.clear();
                    CsvFieldParseState::Start
                }
                (CsvFieldParseState::Start, b'"') => {
                    opened_at = self.line;
                    CsvFieldParseState::Quoted
                }
                (CsvFieldParseState::Start | CsvFieldParseState::Closed, b' ') => state,
                // The quote that seemed to close the field opens a field of a later line.
                (CsvFieldParseState::Closed, _) if opened_at != self.line => {
                    return Err(unclosed_quote_error(opened_at));
                }
                (
                    CsvFieldParseState::Start
                    | CsvFieldParseState::Plain
                    | CsvFieldParseState::Closed,
                    _,
                ) => {
                    field.push(byte);
                    CsvFieldParseState::Plain
                }
            };
        }
        Err(if state == CsvFieldParseState::Quoted {
            unclosed_quote_error(opened_at)
        } else {
            let why = format!(
                "the line is longer than {MAX_RECORD_BYTES} bytes. Check that this is the report"
            );
            BadReport::at_line(record.line, why)
        })
    }
}

fn unclosed_quote_error(line: u64) -> BadReport {
    BadReport::at_line(
        line,
        "a quote is opened and not closed, so it would hide the lines after it. Remove the quote, \
         or load the provider's original file",
    )
}

impl RawReportRecord {
    fn push_field(&mut self, field: &[u8]) {
        if let Ok(text) = str::from_utf8(field) {
            self.fields.push(clean_field_text(text));
        } else {
            self.decoding = EncodingCertainty::Guessed;
            let (text, _) = WINDOWS_1252.decode_without_bom_handling(field);
            self.fields.push(clean_field_text(&text));
        }
    }
}
