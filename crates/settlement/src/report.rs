//! Reads a settlement report line by line, in constant memory.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::amount::Decimals;
use super::batch::Batches;
use super::error::BadReport;
use super::format::{Columns, Footer, Format, Notation, Row};
use super::ids::{self, Rounding};
use super::line::{Item, Line};
use super::options::{LongIds, Options};
use super::source::{self, Decoding, End, Record};
use super::sums::{Sums, is_row_of_sums};
use super::table::{self, Alignment};
use super::time::Dates;
use payments::money::{Money, Totals};
use payments::text::hex;

/// The totals of a whole report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    pub lines: u64,
    /// The sum of all lines, by currency.
    pub all: Totals,
    /// The total that the report states, if any.
    pub stated: Option<Totals>,
}

/// Returns the SHA-256 of a file, in hex. The same file is the same report.
pub fn fingerprint(file: &Path) -> Result<String, BadReport> {
    let mut from = source::open(file)?;
    let mut hash = Sha256::new();
    let mut part = vec![0; 64 * 1024];
    loop {
        let read = from.read(&mut part)?;
        if read == 0 {
            return Ok(hex(&hash.finalize()));
        }
        hash.update(part.get(..read).unwrap_or_default());
    }
}

/// A report whose columns and notation are known.
pub struct Report {
    file: PathBuf,
    format: &'static Format,
    options: Options,
    notation: Notation,
}

impl Report {
    /// Reads the file once to learn its decimal mark and the order of its dates, because the value
    /// that decides them may be on the last line.
    pub fn open(
        file: &Path,
        format: &'static Format,
        options: &Options,
    ) -> Result<Self, BadReport> {
        let mut notation = Notation {
            decimals: options
                .decimal_mark
                .map_or(Decimals::Unknown, Decimals::Given),
            dates: Dates::new(options.date_order, options.zone),
            other_types: options.other_types.clone(),
        };
        let mut rounding = Rounding::default();
        table::read(file, format, options, &mut |columns, record| {
            if notation.decimals == Decimals::Unknown && record.delimiter == Some(',') {
                notation.decimals = Decimals::CommaSeparated;
            }
            for amount in format.amounts {
                notation
                    .decimals
                    .learn(columns.any(&record.fields, amount.names));
            }
            notation
                .dates
                .learn(columns.any(&record.fields, format.times));
            for name in format.ids {
                rounding.note(name, record.line, columns.any(&record.fields, &[name]));
            }
            Ok(())
        })?;
        if options.long_ids == LongIds::Checked {
            rounding.check()?;
        }
        Ok(Self {
            file: file.to_owned(),
            format,
            options: options.clone(),
            notation,
        })
    }

    /// Passes every line to `each`, with its number in the file. The lines count only if the result
    /// is `Ok`, because totals are checked at the end.
    pub fn read(
        &self,
        each: &mut dyn FnMut(u64, Line) -> Result<(), BadReport>,
    ) -> Result<Summary, BadReport> {
        let mut reading = Reading {
            report: self,
            summary: Summary::default(),
            stated_lines: None,
            alignment: Alignment::default(),
            batches: Batches::default(),
            sums: Sums::new(self.format),
            position: Position::InBody,
            last_line: 1,
        };
        table::read(
            &self.file,
            self.format,
            &self.options,
            &mut |columns, record| {
                let line = reading.take(columns, record)?;
                line.map_or(Ok(()), |line| each(record.line, line))
            },
        )?;
        reading.finish()
    }
}

/// The state of the second pass.
struct Reading<'r> {
    report: &'r Report,
    summary: Summary,
    stated_lines: Option<u64>,
    alignment: Alignment,
    batches: Batches,
    sums: Sums,
    position: Position,
    last_line: u64,
}

enum Position {
    InBody,
    AfterFooter,
    /// After a remark such as "Exported on 17 November". It is an error only if lines follow.
    AfterRemark(BadReport),
}

impl Reading<'_> {
    /// Reads one record, and returns its line if it has one.
    fn take(&mut self, columns: &Columns, record: &Record) -> Result<Option<Line>, BadReport> {
        let format = self.report.format;
        let row = Row {
            columns,
            fields: &record.fields,
            notation: &self.report.notation,
        };
        let at_line = |why: String| BadReport::at_line(record.line, why);
        self.last_line = record.line;
        match (format.read)(&row) {
            Ok(Item::Line(line)) => return self.accept(line, &row, record).map(Some),
            Ok(Item::Total(total)) => self.summary.stated.get_or_insert_default().add(&total),
            Ok(Item::Count(count)) => {
                self.stated_lines = Some(self.stated_lines.unwrap_or(0).saturating_add(count));
                self.position = Position::AfterFooter;
            }
            Ok(Item::End) => self.position = Position::AfterFooter,
            Ok(Item::Nothing) => {}
            Err(_) if is_row_of_sums(format, &row) => {
                self.sums.check(format, &row).map_err(at_line)?;
            }
            Err(why) if is_remark(record) => {
                if matches!(self.position, Position::InBody) {
                    self.position = Position::AfterRemark(at_line(why));
                }
            }
            Err(why) => {
                // Shifted columns explain a wrong value better than the value does.
                self.alignment.check(format, &row, record)?;
                return Err(at_line(why));
            }
        }
        Ok(None)
    }

    fn accept(
        &mut self,
        mut line: Line,
        row: &Row<'_>,
        record: &Record,
    ) -> Result<Line, BadReport> {
        if let Position::AfterRemark(error) =
            std::mem::replace(&mut self.position, Position::InBody)
        {
            return Err(error);
        }
        let format = self.report.format;
        let at_line = |why: String| BadReport::at_line(record.line, why);
        self.alignment.check(format, row, record)?;
        check_ids(format, row, &line, record.decoding).map_err(at_line)?;
        if let Some(share) = line.share.take() {
            self.batches.add(share).map_err(at_line)?;
        }
        self.sums.add(format, row);
        self.summary.lines = self.summary.lines.saturating_add(1);
        self.summary.all.add(&line.money);
        Ok(line)
    }

    fn finish(self) -> Result<Summary, BadReport> {
        let has_footer = matches!(self.position, Position::AfterFooter);
        if self.report.format.footer == Footer::Required && !has_footer {
            return Err(BadReport::NoFooter {
                line: self.last_line,
            });
        }
        agrees(&self.summary, self.stated_lines)?;
        self.batches.agree()?;
        Ok(self.summary)
    }
}

/// Whether a record is free text in a single cell. A line with another delimiter also has a single
/// cell, and so may one that is cut off.
fn is_remark(record: &Record) -> bool {
    let mut filled = record.fields.iter().filter(|field| !field.is_empty());
    let (Some(text), None) = (filled.next(), filled.next()) else {
        return false;
    };
    let is_prose =
        text.contains(' ') || (record.end == End::OfLine && !text.contains(char::is_alphanumeric));
    is_prose && text.matches([',', ';', '\t', '|']).count() < 3
}

fn check_ids(
    format: &Format,
    row: &Row<'_>,
    line: &Line,
    decoding: Decoding,
) -> Result<(), String> {
    for name in format.ids {
        ids::check(row.get(name))?;
        ids::check_not_formatted(row.get(name))?;
    }
    for id in line
        .reference
        .iter()
        .chain(&line.aliases)
        .chain(&line.order)
    {
        ids::check(id)?;
        if decoding == Decoding::Guessed && !id.is_ascii() {
            return Err(format!(
                "the id {id:?} is not UTF-8 text, so its letters are not certain. Name the \
                 file's encoding, such as --encoding windows-1252"
            ));
        }
    }
    Ok(())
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
