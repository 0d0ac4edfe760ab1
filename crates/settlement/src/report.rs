//! Reads a settlement report line by line, in constant memory.

use std::io::Read as _;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use super::amount::{DecimalMarkEvidence, is_negative};
use super::batch::PayoutBatchTotals;
use super::error::BadReport;
use super::format::{
    FooterRequirement, HeaderColumns, ReportValueFormats, Row, SettlementReportFormat, Signs,
};
use super::ids::{self, IdRoundingDetector};
use super::line::{Line, LineKind, ParsedReportRecord};
use super::options::{LongNumericIdPolicy, Options};
use super::source::{self, RawReportRecord, RecordTerminator};
use super::sums::{AmountColumnTotals, is_totals_row};
use super::table::{self, ColumnAlignmentCheck};
use super::time::ReportDateParser;
use payments::money::{Money, Totals};

/// The columns that may have the amount in a format with optional signs.
const AMOUNT_COLUMNS: &[&str] = &["amount", "amount_minor"];

/// The totals of a whole report.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SettlementReportTotals {
    pub lines: u64,
    /// The sum of all lines, by currency.
    pub all: Totals,
    /// The total that the report states, if any.
    pub stated: Option<Totals>,
    /// Whether every time has a time of day and a time zone.
    pub has_exact_times: bool,
}

/// Returns the SHA-256 of a file, in hex. Files with the same hash count as the same report.
pub fn file_sha256(file: &Path) -> Result<String, BadReport> {
    let mut from = source::open_report_file(file)?;
    let mut hash = Sha256::new();
    let mut part = vec![0; 64 * 1024];
    loop {
        let read = from.read(&mut part)?;
        if read == 0 {
            return Ok(hex::encode(hash.finalize()));
        }
        hash.update(part.get(..read).unwrap_or_default());
    }
}

/// A settlement report whose columns, amount format and date format are known.
pub struct SettlementReportFile {
    file: PathBuf,
    format: &'static SettlementReportFormat,
    options: Options,
    notation: ReportValueFormats,
    /// It is `Optional` only if the file has made use of that.
    signs: Signs,
}

impl SettlementReportFile {
    /// Opens a settlement report, and scans it once to detect its decimal mark and the order of day and month. The
    /// whole file is scanned, because the deciding value may be on the last line.
    pub fn open(
        file: &Path,
        format: &'static SettlementReportFormat,
        options: &Options,
    ) -> Result<Self, BadReport> {
        let mut notation = ReportValueFormats {
            decimals: options
                .decimal_mark
                .map_or(DecimalMarkEvidence::Unknown, DecimalMarkEvidence::Given),
            dates: ReportDateParser::new(options.date_order, options.zone),
            other_types: options.other_types.clone(),
        };
        let mut rounding = IdRoundingDetector::default();
        let mut signs = format.signs;
        table::read_data_rows(file, format, options, &mut |columns, record| {
            if signs == Signs::Optional
                && is_negative(columns.first_non_empty_field(&record.fields, AMOUNT_COLUMNS))
            {
                signs = Signs::Written;
            }
            if notation.decimals == DecimalMarkEvidence::Unknown && record.delimiter == Some(',') {
                notation.decimals = DecimalMarkEvidence::CommaSeparated;
            }
            for amount in format.amounts {
                notation.decimals.update_from_amount_text(
                    columns.first_non_empty_field(&record.fields, amount.names),
                );
            }
            notation
                .dates
                .narrow_date_order(columns.first_non_empty_field(&record.fields, format.times));
            for name in format.ids {
                rounding.inspect_id_for_rounding(
                    name,
                    record.line,
                    columns.first_non_empty_field(&record.fields, &[name]),
                );
            }
            Ok(())
        })?;
        if options.long_ids == LongNumericIdPolicy::Checked {
            rounding.reject_spreadsheet_rounded_ids()?;
        }
        Ok(Self {
            file: file.to_owned(),
            format,
            options: options.clone(),
            notation,
            signs,
        })
    }

    /// Calls `each` with every line of the settlement report and its line number in the file. The caller must discard
    /// the lines unless the result is `Ok`, because the report's totals are checked only at the end.
    pub fn read_lines(
        &self,
        each: &mut dyn FnMut(u64, Line) -> Result<(), BadReport>,
    ) -> Result<SettlementReportTotals, BadReport> {
        let mut reading = ReportLineReader {
            report: self,
            summary: SettlementReportTotals::default(),
            stated_lines: None,
            alignment: ColumnAlignmentCheck::default(),
            batches: PayoutBatchTotals::default(),
            sums: AmountColumnTotals::new(self.format),
            position: PositionInReport::InBody,
            last_line: 1,
        };
        table::read_data_rows(
            &self.file,
            self.format,
            &self.options,
            &mut |columns, record| {
                let line = reading.parse_report_row(columns, record)?;
                line.map_or(Ok(()), |line| each(record.line, line))
            },
        )?;
        reading.verify_footer_and_totals()
    }
}

/// The state of the second pass over a report, which reads its lines and adds up their totals.
struct ReportLineReader<'r> {
    report: &'r SettlementReportFile,
    summary: SettlementReportTotals,
    stated_lines: Option<u64>,
    alignment: ColumnAlignmentCheck,
    batches: PayoutBatchTotals,
    sums: AmountColumnTotals,
    position: PositionInReport,
    last_line: u64,
}

enum PositionInReport {
    InBody,
    AfterFooter,
    /// The reader has passed a free-text row such as "Exported on 17 November". That row is an error only if report
    /// lines follow.
    AfterRemark(BadReport),
}

impl ReportLineReader<'_> {
    /// Parses one row of the report, and returns its settlement line if it has one.
    fn parse_report_row(
        &mut self,
        columns: &HeaderColumns,
        record: &RawReportRecord,
    ) -> Result<Option<Line>, BadReport> {
        let format = self.report.format;
        let row = Row {
            columns,
            fields: &record.fields,
            notation: &self.report.notation,
        };
        let at_line = |why: String| BadReport::at_line(record.line, why);
        self.last_line = record.line;
        match (format.read)(&row) {
            Ok(ParsedReportRecord::Line(line)) => {
                return self.validate_and_add_line(line, &row, record).map(Some);
            }
            Ok(ParsedReportRecord::Total(total)) => {
                self.summary.stated.get_or_insert_default().add(&total);
            }
            Ok(ParsedReportRecord::Count(count)) => {
                self.stated_lines = Some(self.stated_lines.unwrap_or(0).saturating_add(count));
                self.position = PositionInReport::AfterFooter;
            }
            Ok(ParsedReportRecord::End) => self.position = PositionInReport::AfterFooter,
            Ok(ParsedReportRecord::Nothing) => {}
            Err(_) if is_totals_row(format, &row) => {
                self.sums.check_totals_row(format, &row).map_err(at_line)?;
            }
            Err(why) if is_free_text_row(record) => {
                if matches!(self.position, PositionInReport::InBody) {
                    self.position = PositionInReport::AfterRemark(at_line(why));
                }
            }
            Err(why) => {
                // Shifted columns explain a wrong value better than the value does.
                self.alignment.check_row(format, &row, record)?;
                return Err(at_line(why));
            }
        }
        Ok(None)
    }

    fn validate_and_add_line(
        &mut self,
        mut line: Line,
        row: &Row<'_>,
        record: &RawReportRecord,
    ) -> Result<Line, BadReport> {
        if let PositionInReport::AfterRemark(error) =
            std::mem::replace(&mut self.position, PositionInReport::InBody)
        {
            return Err(error);
        }
        let format = self.report.format;
        let at_line = |why: String| BadReport::at_line(record.line, why);
        self.alignment.check_row(format, row, record)?;
        reject_damaged_ids(format, row, &line).map_err(at_line)?;
        if let Some(share) = line.share.take() {
            self.batches.add(share).map_err(at_line)?;
        }
        self.sums.add_row_amounts(format, row);
        self.summary.lines = self.summary.lines.saturating_add(1);
        self.summary.all.add(&line.money);
        if self.report.signs == Signs::Optional
            && matches!(line.kind, LineKind::Refund | LineKind::Chargeback)
        {
            line.money.minor = -line.money.minor;
        }
        Ok(line)
    }

    fn verify_footer_and_totals(self) -> Result<SettlementReportTotals, BadReport> {
        let has_footer = matches!(self.position, PositionInReport::AfterFooter);
        if self.report.format.footer == FooterRequirement::Required && !has_footer {
            return Err(BadReport::NoFooter {
                line: self.last_line,
            });
        }
        check_stated_totals(&self.summary, self.stated_lines)?;
        self.batches.check_sums_to_zero()?;
        Ok(SettlementReportTotals {
            has_exact_times: !self.report.notation.dates.has_read_rough_time(),
            ..self.summary
        })
    }
}

/// Whether a report row is free text in a single cell. A line with another delimiter also has a single cell, and so may
/// one that is cut off.
fn is_free_text_row(record: &RawReportRecord) -> bool {
    let mut filled = record.fields.iter().filter(|field| !field.is_empty());
    let (Some(text), None) = (filled.next(), filled.next()) else {
        return false;
    };
    let is_prose = text.contains(' ')
        || (record.end == RecordTerminator::OfLine && !text.contains(char::is_alphanumeric));
    is_prose && text.matches([',', ';', '\t', '|']).count() < 3
}

fn reject_damaged_ids(
    format: &SettlementReportFormat,
    row: &Row<'_>,
    line: &Line,
) -> Result<(), String> {
    for name in format.ids {
        ids::check_id_notation_and_length(row.get(name))?;
        ids::reject_id_formatted_as_number(row.get(name))?;
    }
    for id in line
        .reference
        .iter()
        .chain(&line.aliases)
        .chain(&line.order)
        .chain(&line.movement)
    {
        ids::check_id_notation_and_length(id)?;
    }
    Ok(())
}

/// Checks the line count and the totals that the report states.
fn check_stated_totals(
    summary: &SettlementReportTotals,
    counts: Option<u64>,
) -> Result<(), BadReport> {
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
