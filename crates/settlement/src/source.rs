//! Turns a file into records. The kind of file is recognised by its content, never by its name.

mod text;
mod workbook;

use std::fs::File;
use std::io::{BufReader, Read};
use std::path::Path;

use flate2::read::MultiGzDecoder;
use zip::ZipArchive;

use super::error::BadReport;
use super::format::Format;
use super::options::Options;

pub use workbook::{LARGEST_WORKBOOK, MOST_COLUMNS};

/// The largest file, in bytes, before and after unpacking.
pub const LARGEST_FILE: u64 = 1024 * 1024 * 1024;

/// The most lines of a file.
pub const MOST_LINES: u64 = 2_000_000;

/// The longest record, in bytes. Real records are a hundred times shorter.
pub const LONGEST_RECORD: usize = 64 * 1024;

const GZIP: &[u8] = b"\x1f\x8b";
const ZIP: &[u8] = b"PK\x03\x04";

const UNPACK: &str = "Unpack it first";
const SAVE_AS: &str = "Save it as .xlsx without a password, or as CSV";
const DOWNLOAD: &str = "Download the report as CSV";

/// Files that are not read, by their first bytes: what each is, and what to do.
#[rustfmt::skip] // a table reads best in rows
const OTHER_FILES: &[(&[u8], &str, &str)] = &[
    (b"\xd0\xcf\x11\xe0", "an old Excel workbook (.xls) or an encrypted one", SAVE_AS),
    (b"%PDF", "a PDF document", DOWNLOAD),
    (b"<!DOCTYPE", "a web page, perhaps the provider's login page", DOWNLOAD),
    (b"<!doctype", "a web page, perhaps the provider's login page", DOWNLOAD),
    (b"<html", "a web page, perhaps the provider's login page", DOWNLOAD),
    (b"<?xml", "an XML document", DOWNLOAD),
    (b"{", "a JSON document", DOWNLOAD),
    (b"7z\xbc\xaf", "a 7z archive", UNPACK),
    (b"Rar!", "a RAR archive", UNPACK),
    (b"BZh9", "a bzip2 archive", UNPACK),
    (b"\xfd7zXZ", "an xz archive", UNPACK),
    (b"\x28\xb5\x2f\xfd", "a zstd archive", UNPACK),
    (GZIP, "an archive inside an archive", UNPACK),
    (ZIP, "a workbook or an archive inside an archive", UNPACK),
    (b"\xff\xfe\0\0", "UTF-32 text", "Save it as UTF-8"),
];

/// One record of a text file, or one row of a sheet.
#[derive(Debug, Clone)]
pub(super) struct Record {
    /// The line on which it begins, counted from 1.
    pub line: u64,
    pub fields: Vec<String>,
    /// The character between the fields. A sheet has none.
    pub delimiter: Option<char>,
    pub end: End,
    pub decoding: Decoding,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    OfLine,
    /// The file ends without a line end, so the record may be cut off.
    OfFile,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decoding {
    Certain,
    /// The record is not UTF-8 and was read as Windows-1252.
    Guessed,
}

pub(super) type EachRecord<'a> = &'a mut dyn FnMut(Record) -> Result<(), BadReport>;

/// Opens a regular file that is within the size limit.
pub(super) fn open(file: &Path) -> Result<File, BadReport> {
    // The type is checked first, because opening a pipe would block.
    let facts = std::fs::metadata(file)?;
    if !facts.is_file() {
        return Err(BadReport::NoFile);
    }
    if facts.len() > LARGEST_FILE {
        return Err(BadReport::too_many_bytes("file", LARGEST_FILE));
    }
    Ok(File::open(file)?)
}

/// Passes every record to `each`. The format's columns decide between delimiters and between sheets.
pub(super) fn read(
    file: &Path,
    format: &Format,
    options: &Options,
    each: EachRecord<'_>,
) -> Result<(), BadReport> {
    let each = &mut |record: Record| {
        if record.line > MOST_LINES {
            return Err(BadReport::TooLarge {
                what: "report",
                limit: format!("{MOST_LINES} lines"),
            });
        }
        each(record)
    };
    let mut start = Vec::new();
    open(file)?.take(4).read_to_end(&mut start)?;
    if start.starts_with(GZIP) {
        let unpacked = MultiGzDecoder::new(open(file)?);
        return text::read(unpacked, format, options, each).map_err(in_archive);
    }
    if !start.starts_with(ZIP) {
        return text::read(open(file)?, format, options, each);
    }
    let mut archive = ZipArchive::new(BufReader::new(open(file)?))
        .map_err(|why| BadReport::damaged("archive or workbook", &why))?;
    let has = |name: &str| archive.index_for_name(name).is_some();
    if has("xl/workbook.xml") {
        workbook::check_size(&mut archive)?;
        return workbook::read(open(file)?, format, each);
    }
    if has("xl/workbook.bin") || has("content.xml") || has("Index/Document.iwa") {
        return Err(BadReport::OtherFile {
            what: "a workbook in a format other than .xlsx",
            advice: SAVE_AS,
        });
    }
    let name = only_file(archive.file_names())?;
    let unpacked = archive
        .by_name(&name)
        .map_err(|why| BadReport::damaged("archive", &why))?;
    text::read(unpacked, format, options, each).map_err(in_archive)
}

/// Returns the one file of an archive. Folders and the hidden files that macOS adds do not count.
fn only_file<'a>(names: impl Iterator<Item = &'a str>) -> Result<String, BadReport> {
    let is_file = |name: &&str| {
        let last = name.rsplit('/').next().unwrap_or_default();
        !last.is_empty() && !last.starts_with('.')
    };
    match names.filter(is_file).collect::<Vec<_>>().as_slice() {
        [only] => Ok((*only).to_owned()),
        files => Err(BadReport::SeveralFiles(files.len())),
    }
}

/// A read error while unpacking means that the archive is damaged, unless the operating system
/// reported it.
fn in_archive(error: BadReport) -> BadReport {
    if let BadReport::Unreadable(why) = &error
        && why.raw_os_error().is_none()
        && why.kind() != std::io::ErrorKind::BrokenPipe
    {
        return BadReport::damaged("archive", why);
    }
    error
}

fn refuse_other_files(start: &[u8]) -> Result<(), BadReport> {
    let is_tar = start.get(257..263).is_some_and(|magic| {
        // The first is POSIX, and the second is GNU.
        magic == b"ustar\0" || (magic == b"ustar " && start.contains(&0))
    });
    let other = OTHER_FILES
        .iter()
        .find(|(magic, ..)| start.starts_with(magic))
        .map(|(_, what, advice)| (*what, *advice))
        .or(is_tar.then_some(("a tar archive", UNPACK)));
    other.map_or(Ok(()), |(what, advice)| {
        Err(BadReport::OtherFile { what, advice })
    })
}

/// Removes what surrounds a value without belonging to it: spaces, invisible characters, and the
/// `="…"` or leading apostrophe that keeps a spreadsheet from treating it as a number.
fn clean(field: &str) -> String {
    let is_padding =
        |c: char| c.is_whitespace() || "\0\u{feff}\u{200b}\u{200e}\u{200f}".contains(c);
    let field = field.trim_matches(is_padding);
    let protected = field
        .strip_prefix("=\"")
        .and_then(|inner| inner.strip_suffix('"'))
        .or_else(|| field.strip_prefix('\'').filter(|rest| !rest.contains('\'')));
    protected.unwrap_or(field).replace('\0', "")
}
