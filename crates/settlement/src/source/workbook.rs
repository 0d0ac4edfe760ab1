//! Reads the rows of an Excel workbook (.xlsx), one at a time.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek};
use std::ops::ControlFlow;

use calamine::{DataRef, Reader as _, SheetType, SheetVisible, Xlsx, XlsxError};
use zip::ZipArchive;

use super::{RawReportRecord, RecordCallback, RecordTerminator, clean_field_text};
use crate::error::BadReport;
use crate::format::RequiredColumns;
use crate::table::MAX_RECORDS_BEFORE_HEADER;

/// The maximum size of an Excel workbook after unpacking, in bytes. It is limited because the workbook's shared string
/// table is held in memory.
pub const MAX_WORKBOOK_BYTES: u64 = 256 * 1024 * 1024;

/// The maximum number of worksheet columns that are read. Cells further to the right are ignored.
pub const MAX_SHEET_COLUMNS: usize = 1_000;

/// The largest whole number up to which a cell holds every digit.
const MAX_EXACT_INTEGER: f64 = 9_007_199_254_740_992.0;

type Workbook = Xlsx<BufReader<File>>;

/// Checks the workbook's size by unpacking every file in it, because the sizes that an archive states may be false.
pub(super) fn check_unpacked_size(
    archive: &mut ZipArchive<impl io::Read + Seek>,
) -> Result<(), BadReport> {
    let mut left = MAX_WORKBOOK_BYTES;
    for index in 0..archive.len() {
        let part = archive
            .by_index(index)
            .map_err(|why| BadReport::damaged("workbook", &why))?;
        let size = if part.size() > left {
            part.size()
        } else {
            io::copy(&mut part.take(left + 1), &mut io::sink())
                .map_err(|why| BadReport::damaged("workbook", &why))?
        };
        left = left.checked_sub(size).ok_or_else(|| {
            BadReport::size_limit_exceeded("unpacked workbook", MAX_WORKBOOK_BYTES)
        })?;
    }
    Ok(())
}

/// Reads the one visible sheet that has the required columns. If none has them, the first sheet is
/// read, so that the error can say what it is instead.
pub(super) fn read_workbook_records(
    file: File,
    columns: RequiredColumns,
    each: RecordCallback<'_>,
) -> Result<(), BadReport> {
    let mut workbook =
        Workbook::new(BufReader::new(file)).map_err(|why| damaged_workbook_error(&why))?;
    let sheets: Vec<String> = workbook
        .sheets_metadata()
        .iter()
        .filter(|sheet| sheet.typ == SheetType::WorkSheet && sheet.visible == SheetVisible::Visible)
        .map(|sheet| sheet.name.clone())
        .collect();
    let mut reports = Vec::new();
    for sheet in &sheets {
        let mut rows = 0;
        read_sheet(&mut workbook, sheet, &mut |record| {
            rows += 1;
            let is_head = columns.is_header_row(&record.fields);
            reports.extend(is_head.then_some(sheet.as_str()));
            Ok(if is_head || rows > MAX_RECORDS_BEFORE_HEADER {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            })
        })?;
    }
    if reports.len() > 1 {
        return Err(BadReport::SeveralSheets(reports.join(", ")));
    }
    match reports
        .first()
        .copied()
        .or(sheets.first().map(String::as_str))
    {
        Some(sheet) => read_sheet(&mut workbook, sheet, &mut |record| {
            each(record).map(ControlFlow::Continue)
        }),
        None => Ok(()),
    }
}

fn read_sheet(
    workbook: &mut Workbook,
    sheet: &str,
    each: &mut dyn FnMut(RawReportRecord) -> Result<ControlFlow<()>, BadReport>,
) -> Result<(), BadReport> {
    let mut cells = workbook
        .worksheet_cells_reader(sheet)
        .map_err(|why| damaged_workbook_error(&why))?;
    let mut current: Option<RawReportRecord> = None;
    while let Some(cell) = cells
        .next_cell()
        .map_err(|why| damaged_workbook_error(&why))?
    {
        let (row, column) = cell.get_position();
        let line = u64::from(row) + 1;
        if let Some(finished) = current.take_if(|record| record.line != line)
            && each(finished)?.is_break()
        {
            return Ok(());
        }
        let text = cell_to_text(cell.get_value());
        let column = usize::try_from(column).unwrap_or(MAX_SHEET_COLUMNS);
        if text.is_empty() || column >= MAX_SHEET_COLUMNS {
            continue;
        }
        let record = current.get_or_insert_with(|| RawReportRecord {
            line,
            fields: Vec::new(),
            delimiter: None,
            end: RecordTerminator::OfLine,
        });
        record.fields.resize(column, String::new());
        record.fields.push(text);
    }
    current.map_or(Ok(()), |last| each(last).map(drop))
}

fn damaged_workbook_error(why: &XlsxError) -> BadReport {
    BadReport::damaged("workbook", why)
}

/// Formats a cell's value as text that can be parsed in only one way.
fn cell_to_text(cell: &DataRef<'_>) -> String {
    match cell {
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
            clean_field_text(text)
        }
        DataRef::SharedString(text) => clean_field_text(text),
        DataRef::Int(number) => number.to_string(),
        DataRef::Float(number) => format_cell_number(*number),
        DataRef::DateTime(time) => {
            let (year, month, day, hour, minute, second, milli) = time.to_ymd_hms_milli();
            let clock = format!("{hour:02}:{minute:02}:{second:02}.{milli:03}");
            if time.as_f64() < 1.0 {
                clock
            } else {
                format!("{year:04}-{month:02}-{day:02} {clock}")
            }
        }
        DataRef::Bool(truth) => truth.to_string(),
        DataRef::Error(error) => error.to_string(),
        DataRef::Empty => String::new(),
    }
}

fn format_cell_number(number: f64) -> String {
    if number.abs() > MAX_EXACT_INTEGER {
        return format!("{number:E}").replace('E', "E+");
    }
    let exact = number.to_string();
    if !exact.contains('.') {
        return exact;
    }
    // Excel shows 15 digits, and so stores 12.049999999999999 for what it shows as 12.05.
    let shown = format!("{number:.14e}")
        .parse()
        .unwrap_or(number)
        .to_string();
    match shown.split_once('.') {
        // A fourth decimal keeps 1.250 from being read as a thousands separator.
        Some((_, decimals)) if decimals.len() == 3 => shown + "0",
        Some(_) | None => shown,
    }
}
