//! Splits delimited text into records with `csv`.
//!
//! That crate accepts a quote that is never closed, and buffers a record of any length. The first hides lines of a
//! report and the second exhausts memory, so it is fed one line at a time, and both are refused.

use std::io::{self, BufRead, BufReader, Read};

use encoding_rs::UTF_8;
use encoding_rs_io::DecodeReaderBytesBuilder;

use super::{
    MAX_FILE_BYTES, MAX_RECORD_BYTES, RawReportRecord, RecordCallback, RecordTerminator,
    clean_field_text, reject_unsupported_file_type,
};
use crate::error::BadReport;
use crate::format::RequiredColumns;
use crate::options::Options;
use crate::table::MAX_RECORDS_BEFORE_HEADER;

/// The bytes from which the type of the file and the delimiter are detected.
const DETECTION_SAMPLE_BYTES: u64 = 64 * 1024;

/// The field delimiters that are tried. If several fit equally well, the last one in this list is chosen.
const DELIMITERS: [u8; 4] = *b"|\t;,";

/// A byte that is invalid in the encoding becomes U+FFFD, which matters only in a column that is used.
pub(super) fn read_delimited_records(
    mut from: impl Read,
    columns: RequiredColumns,
    options: &Options,
    each: RecordCallback<'_>,
) -> Result<(), BadReport> {
    let raw = read_detection_sample(&mut from)?;
    reject_unsupported_file_type(&raw)?;
    let mut decoded = DecodeReaderBytesBuilder::new()
        .encoding(Some(options.encoding.map_or(UTF_8, |encoding| encoding.0)))
        .bom_override(true)
        .build(raw.as_slice().chain(from));
    let start = read_detection_sample(&mut decoded)?;
    if start.iter().take(2).any(|byte| *byte == 0) {
        return Err(BadReport::OtherFile {
            what: "not UTF-8 text",
            advice: "Save it as UTF-8, or name its encoding, such as --encoding utf-16le",
        });
    }
    let mut whole = BufReader::new(start.as_slice().chain(decoded).take(MAX_FILE_BYTES + 1));
    let result =
        records(&mut whole, detect_delimiter(&start, columns)).try_for_each(|record| each(record?));
    if whole.get_ref().limit() == 0 {
        return Err(BadReport::size_limit_exceeded(
            "unpacked file",
            MAX_FILE_BYTES,
        ));
    }
    result
}

fn read_detection_sample(from: &mut impl Read) -> Result<Vec<u8>, BadReport> {
    let mut start = Vec::new();
    from.take(DETECTION_SAMPLE_BYTES).read_to_end(&mut start)?;
    Ok(start)
}

/// Detects the field delimiter of a report, by choosing the one that yields a row with the most required columns, and
/// then with the most fields. A first line such as `sep=;` gets no special treatment.
fn detect_delimiter(start: &[u8], columns: RequiredColumns) -> u8 {
    let score = |delimiter: &u8| {
        records(start, *delimiter)
            .map_while(Result::ok)
            .take(MAX_RECORDS_BEFORE_HEADER + 1)
            .map(|record| (columns.count_present(&record.fields), record.fields.len()))
            .max()
    };
    DELIMITERS.into_iter().max_by_key(score).unwrap_or(b',')
}

fn records(
    from: impl BufRead,
    delimiter: u8,
) -> impl Iterator<Item = Result<RawReportRecord, BadReport>> {
    let lines = Lines {
        bytes: from.bytes().peekable(),
        delimiter,
        record: Vec::new(),
        line: 1,
        end: RecordTerminator::OfLine,
    };
    let mut builder = csv::ReaderBuilder::new();
    let mut reader = builder
        .delimiter(delimiter)
        .has_headers(false)
        .flexible(true)
        .from_reader(lines);
    std::iter::from_fn(move || next_record(&mut reader).transpose())
}

fn next_record(
    reader: &mut csv::Reader<Lines<impl BufRead>>,
) -> Result<Option<RawReportRecord>, BadReport> {
    let mut fields = csv::ByteRecord::new();
    if !reader.read_byte_record(&mut fields).map_err(unreadable)? {
        return Ok(None);
    }
    let lines = reader.get_mut();
    let written = String::from_utf8_lossy(&std::mem::take(&mut lines.record)).into_owned();
    let line = lines.line;
    lines.line += written.matches('\n').map(|_| 1).sum::<u64>();
    let fields: Vec<_> = fields.iter().map(String::from_utf8_lossy).collect();
    if fields
        .iter()
        .any(|field| field.contains('\n') && !is_closed(field, &written))
    {
        return Err(BadReport::at_line(
            line,
            "a quote is opened and not closed, so it would hide the lines after it. Remove the quote, \
             or load the provider's original file",
        ));
    }
    if written.len() > MAX_RECORD_BYTES {
        let why = format!(
            "the line is longer than {MAX_RECORD_BYTES} bytes. Check that this is the report, and that every quote is closed"
        );
        return Err(BadReport::at_line(line, why));
    }
    Ok(Some(RawReportRecord {
        line,
        fields: fields.iter().map(|field| clean_field_text(field)).collect(),
        delimiter: Some(char::from(lines.delimiter)),
        end: lines.end,
    }))
}

/// Whether a field that has a line ending stands in the file as it was read, followed by its closing quote.
fn is_closed(field: &str, written: &str) -> bool {
    let opened = format!("\"{}", field.trim_end_matches(' ').replace('"', "\"\""));
    let mut rests = written
        .match_indices(&opened)
        .filter_map(|(start, _)| written.get(start + opened.len()..));
    rests.any(|rest| rest.trim_start_matches(' ').starts_with('"'))
}

fn unreadable(error: csv::Error) -> io::Error {
    if let csv::ErrorKind::Io(error) = error.into_kind() {
        return error;
    }
    io::ErrorKind::InvalidData.into()
}

/// Never gives more than the rest of a line, so that the parser does not read beyond its record. Every line ends in
/// LF, even the last.
struct Lines<R: Read> {
    bytes: std::iter::Peekable<io::Bytes<R>>,
    delimiter: u8,
    /// What the parser has got of the current record. The input ends when that is too long.
    record: Vec<u8>,
    /// The line on which that record begins.
    line: u64,
    end: RecordTerminator,
}

impl<R: BufRead> Read for Lines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let start = self.record.len();
        while self.record.len() - start < buffer.len() && self.record.len() <= MAX_RECORD_BYTES {
            match self.bytes.next().transpose()? {
                Some(b'\r') if matches!(self.bytes.peek(), Some(Ok(b'\n'))) => {}
                Some(b'\r' | b'\n') if self.record.is_empty() => self.line += 1,
                Some(b'\r' | b'\n') => {
                    self.record.push(b'\n');
                    break;
                }
                // The parser takes a quote after a space for part of the value.
                Some(b' ')
                    if self
                        .record
                        .last()
                        .is_none_or(|last| *last == self.delimiter)
                        && matches!(self.bytes.peek(), Some(Ok(b'"' | b' '))) => {}
                Some(byte) => self.record.push(byte),
                None if self.record.last().is_none_or(|last| *last == b'\n') => break,
                None => {
                    self.end = RecordTerminator::OfFile;
                    self.record.push(b'\n');
                    break;
                }
            }
        }
        self.record.get(start..).unwrap_or_default().read(buffer)
    }
}
