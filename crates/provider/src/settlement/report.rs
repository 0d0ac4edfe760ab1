//! Reads a settlement report line by line, in constant memory.

use std::fs::File;
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

use csv::{ReaderBuilder, StringRecord};
use sha2::{Digest, Sha256};

use super::batch::Batches;
use super::format::{Format, Head, Row, stranger};
use super::line::{Item, Line};
use payments::money::{Money, Totals};
use payments::text::hex;

/// The longest record that is read, in bytes. Real records are a hundred times shorter.
const LONGEST: usize = 64 * 1024;

/// The most records that may come before the header row.
const ABOVE: usize = 50;

#[derive(Debug, thiserror::Error)]
pub enum BadReport {
    /// The file cannot be opened or read.
    #[error("the file cannot be read: {0}")]
    Unreadable(#[from] std::io::Error),
    /// A folder, a pipe, a device.
    #[error("this is not a regular file")]
    NoFile,
    #[error("this is not a {format} report: the column {missing:?} is missing")]
    OtherReport {
        format: &'static str,
        missing: &'static str,
    },
    /// The file is another kind of report, which is known by name.
    #[error("{0}")]
    Stranger(String),
    #[error("the file has no header row with column names")]
    NoHead,
    #[error("line {line}: {why}")]
    Line {
        /// The line of the file, counted from 1.
        line: u64,
        why: String,
    },
    #[error(
        "line {line}: the file ends in the middle of this line. Download the whole file and load \
     it again"
    )]
    CutOff { line: u64 },
    #[error(
        "the {currency} lines add up to {ours}, but the report states a total of {stated}: \
         the difference is {difference}"
    )]
    Totals {
        currency: String,
        /// The sum of the lines.
        ours: Money,
        stated: Money,
        difference: Money,
    },
    /// The lines of a batch do not add up to its payout.
    #[error(
        "{name} adds up to {sum} with its payout, but should add up to 0. A line is missing \
         or repeated, so download the whole report again"
    )]
    Batch {
        name: String,
        /// The sum of the batch's lines and its payout.
        sum: Money,
    },
    /// The report states another number of lines.
    #[error("the report has {found} lines, but its footer states {stated}")]
    Count { found: u64, stated: u64 },
}

/// The totals of a whole report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    pub lines: u64,
    /// The sum of all lines, by currency.
    pub all: Totals,
    /// The total that the report states, if any.
    pub stated: Option<Totals>,
}

/// The SHA-256 of a file, in hex, and its length: the same file is the same report.
pub fn fingerprint(file: &Path) -> Result<(String, u64), BadReport> {
    if !std::fs::metadata(file)?.is_file() {
        return Err(BadReport::NoFile);
    }
    let mut from = File::open(file)?;
    let mut hash = Sha256::new();
    let mut part = vec![0; 64 * 1024];
    let mut length = 0_u64;
    loop {
        let read = from.read(&mut part)?;
        if read == 0 {
            break;
        }
        hash.update(part.get(..read).unwrap_or_default());
        length = length.saturating_add(u64::try_from(read).unwrap_or(0));
    }
    Ok((hex(&hash.finalize()), length))
}

/// Reads a whole report; `each` is given every line with its number in the file, and may end it.
pub fn read(
    file: &Path,
    format: &Format,
    each: &mut dyn FnMut(u64, Line) -> Result<(), BadReport>,
) -> Result<Summary, BadReport> {
    let mut from = BufReader::new(File::open(file)?);
    let ends_well = ends_with_a_line_end(file)?;
    skip_mark(&mut from)?;
    let delimiter = delimiter(&mut from)?;
    let mut reader = ReaderBuilder::new()
        .has_headers(false)
        .flexible(true)
        .delimiter(delimiter)
        .from_reader(from);
    let mut names: Vec<String> = Vec::new();
    let mut above = 0;
    let mut record = StringRecord::new();
    let mut summary = Summary::default();
    let mut counts: Option<u64> = None;
    let mut last: Option<(u64, usize)> = None;
    let mut batches = Batches::default();
    loop {
        let line = reader.position().line();
        match reader.read_record(&mut record) {
            Ok(false) => break,
            Ok(true) => {}
            Err(error) => {
                let why = if matches!(error.kind(), csv::ErrorKind::Utf8 { .. }) {
                    "the text is not UTF-8".to_owned()
                } else {
                    error.to_string()
                };
                return Err(BadReport::Line { line, why });
            }
        }
        if record.as_slice().len() > LONGEST {
            return Err(BadReport::Line {
                line,
                why: format!(
                    "the line is longer than {LONGEST} bytes. A quote is probably not closed"
                ),
            });
        }
        if names.is_empty() {
            let here: Vec<String> = record
                .iter()
                .map(|name| name.trim().trim_start_matches('\u{feff}').to_owned())
                .collect();
            if let Some(what) = stranger::named(&here, format) {
                return Err(BadReport::Stranger(what));
            }
            if (format.is_head)(&record) == Head::Yes {
                names = here;
                if let Some(missing) = format.lacks(&names) {
                    return Err(BadReport::OtherReport {
                        format: format.name,
                        missing,
                    });
                }
            } else {
                above += 1;
                if above > ABOVE {
                    return Err(BadReport::NoHead);
                }
            }
            continue;
        }
        if record.iter().all(|field| field.trim().is_empty()) {
            continue;
        }
        last = Some((line, record.len()));
        match (format.read)(&Row {
            names: &names,
            record: &record,
        }) {
            Ok(Item::Line(mut one)) => {
                if record.len() < names.len() {
                    return Err(short(
                        &mut reader,
                        line,
                        record.len(),
                        names.len(),
                        ends_well,
                    ));
                }
                if let Some(share) = one.share.take() {
                    batches
                        .add(share)
                        .map_err(|why| BadReport::Line { line, why })?;
                }
                summary.lines = summary.lines.saturating_add(1);
                summary.all.add(&one.money);
                each(line, one)?;
            }
            Ok(Item::Total(total)) => summary.stated.get_or_insert_default().add(&total),
            Ok(Item::Count(count)) => counts = Some(count),
            Ok(Item::Nothing) => {}
            Err(_) if record.len() < names.len() && !ends_well => {
                return Err(short(
                    &mut reader,
                    line,
                    record.len(),
                    names.len(),
                    ends_well,
                ));
            }
            Err(why) => return Err(BadReport::Line { line, why }),
        }
    }
    if names.is_empty() {
        return Err(BadReport::NoHead);
    }
    if let (Some((line, fields)), false) = (last, ends_well)
        && fields < names.len()
    {
        return Err(BadReport::CutOff { line });
    }
    agrees(&summary, counts)?;
    batches.agree()?;
    Ok(summary)
}

/// A line with too few fields: at the end of a file without a line end it is cut off, elsewhere it is damaged.
fn short(
    reader: &mut csv::Reader<BufReader<File>>,
    line: u64,
    found: usize,
    wanted: usize,
    ends_well: bool,
) -> BadReport {
    let mut next = StringRecord::new();
    if !ends_well && matches!(reader.read_record(&mut next), Ok(false)) {
        return BadReport::CutOff { line };
    }
    BadReport::Line {
        line,
        why: format!("the line has {found} fields, but the report has {wanted} columns"),
    }
}

/// Checks the line count and the totals that the report states.
fn agrees(summary: &Summary, counts: Option<u64>) -> Result<(), BadReport> {
    if let Some(stated) = counts.filter(|stated| *stated != summary.lines) {
        return Err(BadReport::Count {
            found: summary.lines,
            stated,
        });
    }
    for stated in summary.stated.iter().flat_map(Totals::iter) {
        let ours = summary
            .all
            .iter()
            .find(|sum| sum.currency == stated.currency);
        let ours = ours.unwrap_or_else(|| Money {
            minor: 0,
            currency: stated.currency.clone(),
        });
        if ours != stated {
            let difference = Money {
                minor: ours.minor.saturating_sub(stated.minor),
                currency: stated.currency.clone(),
            };
            return Err(BadReport::Totals {
                currency: stated.currency.to_string(),
                ours,
                stated,
                difference,
            });
        }
    }
    Ok(())
}

fn ends_with_a_line_end(file: &Path) -> Result<bool, BadReport> {
    let mut file = File::open(file)?;
    if file.seek(SeekFrom::End(0))? == 0 {
        return Ok(true);
    }
    file.seek(SeekFrom::End(-1))?;
    let mut last = [0];
    file.read_exact(&mut last)?;
    Ok(last == *b"\n" || last == *b"\r")
}

/// Leaves out a byte order mark.
fn skip_mark(from: &mut BufReader<File>) -> Result<(), BadReport> {
    if from.fill_buf()?.starts_with(b"\xef\xbb\xbf") {
        from.consume(3);
    }
    Ok(())
}

/// Detects the delimiter: the most frequent of comma, semicolon and tab in the first line that has
/// letters.
fn delimiter(from: &mut BufReader<File>) -> Result<u8, BadReport> {
    let start = from.fill_buf()?;
    let line = start
        .split(|byte| *byte == b'\n')
        .find(|line| line.iter().any(u8::is_ascii_alphabetic));
    let line = line.unwrap_or_default();
    let count = |mark: u8| line.split(|byte| *byte == mark).count();
    // A comma wins a tie.
    let mut best = b',';
    for mark in [b';', b'\t'] {
        if count(mark) > count(best) {
            best = mark;
        }
    }
    Ok(best)
}
