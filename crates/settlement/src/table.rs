//! Finds the header row among a file's records, and checks that later rows fit its columns.

use std::path::Path;

use super::error::BadReport;
use super::format::{HeaderColumns, Row, SettlementReportFormat, stranger};
use super::options::Options;
use super::source::{self, RawReportRecord, RecordTerminator};

/// The most records that may come before the header row.
pub const MAX_RECORDS_BEFORE_HEADER: usize = 50;

/// Passes every record below the header row to `each`, except empty ones and repeated headers.
pub(super) fn read_data_rows(
    file: &Path,
    format: &SettlementReportFormat,
    options: &Options,
    each: &mut dyn FnMut(&HeaderColumns, &RawReportRecord) -> Result<(), BadReport>,
) -> Result<(), BadReport> {
    let mut above: Vec<RawReportRecord> = Vec::new();
    let mut head: Option<HeaderColumns> = None;
    let mut is_head_too_late = false;
    source::read_file_records(file, format.required(), options, &mut |mut record| {
        if record.fields.iter().all(String::is_empty) {
            return Ok(());
        }
        if let Some(columns) = &head {
            if record.delimiter.is_none() && record.fields.len() < columns.names().len() {
                record.fields.resize(columns.names().len(), String::new());
            }
            let is_header = record.fields == columns.names();
            return if is_header {
                Ok(())
            } else {
                each(columns, &record)
            };
        }
        if let Some(what) =
            stranger::describe_wrong_report(&record.fields, format).filter(|_| !is_head_too_late)
        {
            return Err(BadReport::Stranger(what));
        }
        if format.required().is_header_row(&record.fields) {
            if is_head_too_late {
                let why = format!(
                    "the column names come after more than {MAX_RECORDS_BEFORE_HEADER} title rows, which is the \
                     limit. Remove the rows above them"
                );
                return Err(BadReport::at_line(record.line, why));
            }
            head = Some(columns_from_header(record, format)?);
        } else if above.len() < MAX_RECORDS_BEFORE_HEADER {
            above.push(record);
        } else {
            is_head_too_late = true;
        }
        Ok(())
    })?;
    head.map(drop)
        .ok_or_else(|| missing_header_error(&above, format))
}

fn columns_from_header(
    header: RawReportRecord,
    format: &SettlementReportFormat,
) -> Result<HeaderColumns, BadReport> {
    let columns = HeaderColumns::new(header.fields);
    let mut required = format.columns.iter().flat_map(|names| names.iter());
    match required.find(|name| columns.count_with_name(name) > 1) {
        Some(name) => Err(BadReport::at_line(
            header.line,
            format!("two columns are called {name:?}. Remove or rename one of them"),
        )),
        None => Ok(columns),
    }
}

fn missing_header_error(records: &[RawReportRecord], format: &SettlementReportFormat) -> BadReport {
    let is_in_one_cell = |record: &&RawReportRecord| {
        let cell = record.fields.first().map_or("", String::as_str);
        let names: Vec<String> = cell.split([',', ';', '\t']).map(str::to_owned).collect();
        format.required().is_header_row(&names)
    };
    if let Some(record) = records.iter().find(is_in_one_cell) {
        return BadReport::at_line(
            record.line,
            "all column names are in one cell, because a spreadsheet opened the file with the \
             wrong delimiter. Load the provider's original file",
        );
    }
    // Of equally good records, the first is the most likely header.
    let best = records
        .iter()
        .rev()
        .max_by_key(|record| format.required().count_present(&record.fields));
    let wanted = format.wanted;
    match best.and_then(|record| format.required().first_missing(&record.fields)) {
        None => BadReport::NoHead { wanted },
        Some(missing) => {
            let names = format.columns.iter().filter_map(|names| names.first());
            BadReport::OtherReport {
                format: format.name,
                missing,
                needed: names.copied().collect::<Vec<_>>().join(", "),
                wanted,
            }
        }
    }
}

/// Checks that the values of each report line are in the right columns.
#[derive(Debug, Default)]
pub(super) struct ColumnAlignmentCheck {
    /// The number of fields in the report's first data line.
    first: Option<usize>,
}

impl ColumnAlignmentCheck {
    pub(super) fn check_row(
        &mut self,
        format: &SettlementReportFormat,
        row: &Row<'_>,
        record: &RawReportRecord,
    ) -> Result<(), BadReport> {
        let names = row.columns.names();
        let (line, found, wanted) = (record.line, record.fields.len(), names.len());
        let Some(delimiter) = record.delimiter else {
            // A remark beside the table is harmless, but an import may have split `12,05` in two.
            if found > wanted && has_amount_split_at_decimal_comma(format, row) {
                return Err(BadReport::at_line(
                    line,
                    "the row has more cells than there are columns, so an amount was probably \
                     split at its comma. Load the provider's original file",
                ));
            }
            return Ok(());
        };
        let hides_a_line =
            |field: &String| field.contains('\n') && field.matches(delimiter).count() + 1 >= wanted;
        if record.fields.iter().any(hides_a_line) {
            return Err(BadReport::at_line(
                line,
                "a quote is not closed on this line, and hides the next one. Remove the quote, \
                 or load the provider's original file",
            ));
        }
        if found < wanted && record.end == RecordTerminator::OfFile {
            return Err(BadReport::CutOff { line });
        }
        let named = names
            .iter()
            .rposition(|name| !name.is_empty())
            .map_or(0, |last| last + 1);
        // Some programs end every line but the header with a delimiter.
        let is_as_wide_as_before = found == wanted && self.first == Some(found);
        let is_padded = *self.first.get_or_insert(found) == found
            && record.fields.iter().skip(wanted).all(String::is_empty);
        // A spreadsheet gives every line as many fields as its widest, which may have a remark.
        let overflows = found > wanted
            || (!is_as_wide_as_before
                && record
                    .fields
                    .iter()
                    .skip(named)
                    .any(|field| !field.is_empty()));
        let is_split = delimiter == ','
            && found > named
            && overflows
            && has_amount_split_at_decimal_comma(format, row);
        if found < named || (found > wanted && !is_padded) || is_split {
            return Err(BadReport::at_line(
                line,
                format!(
                    "the line has {found} fields, but the report has {named} columns. Put values \
                     that contain {delimiter:?} or a line break in quotes, or load the provider's \
                     original file"
                ),
            ));
        }
        Ok(())
    }
}

/// Whether an amount looks like the first half of `12,05`, with the second in the next field.
fn has_amount_split_at_decimal_comma(format: &SettlementReportFormat, row: &Row<'_>) -> bool {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
    let mut places = format
        .amounts
        .iter()
        .flat_map(|amount| amount.names)
        .filter_map(|name| row.columns.column_index(name));
    places.any(|place| match row.fields.get(place..) {
        Some([whole, next, ..]) => {
            let next = next.split('.').next().unwrap_or_default();
            is_digits(whole.trim_start_matches('-')) && is_digits(next) && next.len() <= 3
        }
        Some(_) | None => false,
    })
}
