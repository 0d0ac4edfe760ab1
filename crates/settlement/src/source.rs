//! Turns a file into records. The kind of file is recognised by its content, never by its name.

mod text;
mod workbook;

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use zip::ZipArchive;

use super::error::BadReport;
use super::format::RequiredColumns;
use super::options::Options;

pub use workbook::{MAX_SHEET_COLUMNS, MAX_WORKBOOK_BYTES};

/// The maximum size in bytes of a settlement report file, both before and after unpacking.
pub const MAX_FILE_BYTES: u64 = 1024 * 1024 * 1024;

/// The maximum number of lines in a settlement report file.
pub const MAX_FILE_LINES: u64 = 2_000_000;

/// The longest record, in bytes. Real records are a hundred times shorter.
pub const MAX_RECORD_BYTES: usize = 64 * 1024;

const GZIP_MAGIC_BYTES: &[u8] = b"\x1f\x8b";
const ZIP_MAGIC_BYTES: &[u8] = b"PK\x03\x04";

const UNPACK_ADVICE: &str = "Unpack it first";
const SAVE_AS_ADVICE: &str = "Save it as .xlsx without a password, or as CSV";
const DOWNLOAD_CSV_ADVICE: &str = "Download the report as CSV";

/// The unsupported file types: the first bytes of each, its description, and advice on what to do.
#[rustfmt::skip] // a table reads best in rows
const UNSUPPORTED_FILE_TYPES: &[(&[u8], &str, &str)] = &[
    (b"\xd0\xcf\x11\xe0", "an old Excel workbook (.xls) or an encrypted one", SAVE_AS_ADVICE),
    (b"%PDF", "a PDF document", DOWNLOAD_CSV_ADVICE),
    (b"<!DOCTYPE", "a web page, perhaps the provider's login page", DOWNLOAD_CSV_ADVICE),
    (b"<!doctype", "a web page, perhaps the provider's login page", DOWNLOAD_CSV_ADVICE),
    (b"<html", "a web page, perhaps the provider's login page", DOWNLOAD_CSV_ADVICE),
    (b"<?xml", "an XML document", DOWNLOAD_CSV_ADVICE),
    (b"{", "a JSON document", DOWNLOAD_CSV_ADVICE),
    (b"7z\xbc\xaf", "a 7z archive", UNPACK_ADVICE),
    (b"Rar!", "a RAR archive", UNPACK_ADVICE),
    (b"BZh9", "a bzip2 archive", UNPACK_ADVICE),
    (b"\xfd7zXZ", "an xz archive", UNPACK_ADVICE),
    (b"\x28\xb5\x2f\xfd", "a zstd archive", UNPACK_ADVICE),
    (GZIP_MAGIC_BYTES, "an archive inside an archive", UNPACK_ADVICE),
    (ZIP_MAGIC_BYTES, "a workbook or an archive inside an archive", UNPACK_ADVICE),
    (b"\xff\xfe\0\0", "UTF-32 text", "Save it as UTF-8"),
];

/// One record of a text file, or one row of a sheet.
#[derive(Debug, Clone)]
pub(super) struct RawReportRecord {
    /// The line on which the record begins, counted from 1.
    pub line: u64,
    pub fields: Vec<String>,
    /// The character that separates the record's fields, or `None` for a row of a spreadsheet.
    pub delimiter: Option<char>,
    pub end: RecordTerminator,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordTerminator {
    OfLine,
    /// The record ends at the end of the file without a line break, so it may be truncated.
    OfFile,
}

pub(super) type RecordCallback<'a> = &'a mut dyn FnMut(RawReportRecord) -> Result<(), BadReport>;

/// Opens a regular file that is within the size limit.
pub(super) fn open_report_file(file: &Path) -> Result<File, BadReport> {
    // The type is checked first, because opening a pipe would block.
    let facts = std::fs::metadata(file)?;
    if !facts.is_file() {
        return Err(BadReport::NoFile);
    }
    if facts.len() > MAX_FILE_BYTES {
        return Err(BadReport::size_limit_exceeded("file", MAX_FILE_BYTES));
    }
    Ok(File::open(file)?)
}

/// Passes every row of a report file to `each`. The required columns decide which delimiter or which sheet is
/// used.
pub(super) fn read_file_records(
    file: &Path,
    columns: RequiredColumns,
    options: &Options,
    each: RecordCallback<'_>,
) -> Result<(), BadReport> {
    let each = &mut |record: RawReportRecord| {
        if record.line > MAX_FILE_LINES {
            return Err(BadReport::TooLarge {
                what: "report",
                limit: format!("{MAX_FILE_LINES} lines"),
            });
        }
        each(record)
    };
    let mut start = Vec::new();
    open_report_file(file)?.take(4).read_to_end(&mut start)?;
    if start.starts_with(GZIP_MAGIC_BYTES) {
        let unpacked = MultiGzDecoder::new(open_report_file(file)?);
        return text::read_delimited_records(unpacked, columns, options, each)
            .map_err(classify_archive_error);
    }
    if !start.starts_with(ZIP_MAGIC_BYTES) {
        return text::read_delimited_records(open_report_file(file)?, columns, options, each);
    }
    let mut archive = ZipArchive::new(BufReader::new(open_report_file(file)?))
        .map_err(|why| BadReport::damaged("archive or workbook", &why))?;
    let has = |name: &str| archive.index_for_name(name).is_some();
    if has("xl/workbook.xml") {
        workbook::check_unpacked_size(&mut archive)?;
        return workbook::read_workbook_records(open_report_file(file)?, columns, each);
    }
    if has("xl/workbook.bin") || has("content.xml") || has("Index/Document.iwa") {
        return Err(BadReport::OtherFile {
            what: "a workbook in a format other than .xlsx",
            advice: SAVE_AS_ADVICE,
        });
    }
    let index = single_file_in_archive(archive.file_names_raw())?;
    let unpacked = archive
        .by_index(index)
        .map_err(|why| BadReport::damaged("archive", &why))?;
    text::read_delimited_records(unpacked, columns, options, each).map_err(classify_archive_error)
}

/// Returns the index of the one file of an archive. Folders and the hidden files that macOS adds do not count.
fn single_file_in_archive<'a>(names: impl Iterator<Item = &'a [u8]>) -> Result<usize, BadReport> {
    let is_file = |name: &[u8]| {
        let last = name.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        !last.is_empty() && !last.starts_with(b".")
    };
    let files: Vec<usize> = names
        .enumerate()
        .filter_map(|(index, name)| is_file(name).then_some(index))
        .collect();
    match files.as_slice() {
        [only] => Ok(*only),
        files => Err(BadReport::SeveralFiles(files.len())),
    }
}

/// A read error while unpacking means that the archive is damaged, unless the operating system
/// reported it.
fn classify_archive_error(error: BadReport) -> BadReport {
    if let BadReport::Unreadable(why) = &error
        && why.raw_os_error().is_none()
        && why.kind() != std::io::ErrorKind::BrokenPipe
    {
        return BadReport::damaged("archive", why);
    }
    error
}

fn reject_unsupported_file_type(start: &[u8]) -> Result<(), BadReport> {
    let is_tar = start.get(257..263).is_some_and(|magic| {
        // The first is POSIX, and the second is GNU.
        magic == b"ustar\0" || (magic == b"ustar " && start.contains(&0))
    });
    let other = UNSUPPORTED_FILE_TYPES
        .iter()
        .find(|(magic, ..)| start.starts_with(magic))
        .map(|(_, what, advice)| (*what, *advice))
        .or(is_tar.then_some(("a tar archive", UNPACK_ADVICE)));
    other.map_or(Ok(()), |(what, advice)| {
        Err(BadReport::OtherFile { what, advice })
    })
}

/// Removes what surrounds a value without belonging to it: spaces, invisible characters, and the
/// `="…"` or leading apostrophe that keeps a spreadsheet from treating it as a number.
fn clean_field_text(field: &str) -> String {
    let is_padding =
        |c: char| c.is_whitespace() || "\0\u{feff}\u{200b}\u{200e}\u{200f}".contains(c);
    let field = field.trim_matches(is_padding);
    let protected = field
        .strip_prefix("=\"")
        .and_then(|inner| inner.strip_suffix('"'))
        .or_else(|| field.strip_prefix('\'').filter(|rest| !rest.contains('\'')));
    protected.unwrap_or(field).replace('\0', "")
}
