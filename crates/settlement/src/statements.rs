//! Reads the file of `unstuck resume --stated`, as a spreadsheet or an editor has saved it.

use std::path::Path;

use payments::evidence::Statement;
use payments::ids::{PaymentId, RecordId, Scope};

use crate::error::BadReport;
use crate::format::{HeaderColumns, RequiredColumns};
use crate::ids::{check_id_notation_and_length, reject_id_formatted_as_number};
use crate::options::Options;
use crate::source::{RawReportRecord, read_file_records};

const REQUIRED: RequiredColumns = RequiredColumns(&[&["charge"], &["payment", "key"]]);

const COLUMNS: [&str; 4] = ["payment", "scope", "key", "charge"];

const WANTED: &str = "a table with the columns payment and charge, or scope, key and charge";

/// A line that has something in its column `charge`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatedLine {
    /// The line of the file or the row of the sheet, counted from 1.
    pub number: u64,
    /// What the line says, or why it cannot be used.
    pub content: Result<StatedPayment, String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatedPayment {
    pub name: PaymentName,
    pub statement: Statement,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PaymentName {
    Record(RecordId),
    /// A payment's id, with the scope or tenant that the line gives for it.
    Payment(PaymentId, Option<Scope>),
}

/// Fails only if the file as a whole cannot be read.
pub fn read_statements(file: &Path) -> Result<Vec<StatedLine>, BadReport> {
    let mut head: Option<HeaderColumns> = None;
    let mut lines = Vec::new();
    read_file_records(file, REQUIRED, &Options::default(), &mut |record| {
        match &head {
            None if REQUIRED.is_header_row(&record.fields) => head = Some(read_header(record)?),
            Some(columns) if record.fields != columns.names() => {
                if let Some(content) = read_line(columns, &record).transpose() {
                    let number = record.line;
                    lines.push(StatedLine { number, content });
                }
            }
            Some(_) | None => {}
        }
        Ok(())
    })?;
    if head.is_none() {
        return Err(BadReport::NoHead { wanted: WANTED });
    }
    Ok(lines)
}

fn read_header(record: RawReportRecord) -> Result<HeaderColumns, BadReport> {
    let columns = HeaderColumns::new(record.fields);
    for name in COLUMNS {
        if columns.count_with_name(name) > 1 {
            let why = format!("two columns are called {name:?}. Remove or rename one of them");
            return Err(BadReport::at_line(record.line, why));
        }
    }
    Ok(columns)
}

/// Returns `None` for a line without a statement.
fn read_line(
    columns: &HeaderColumns,
    record: &RawReportRecord,
) -> Result<Option<StatedPayment>, String> {
    let field = |name| columns.first_non_empty_field(&record.fields, &[name]);
    let mut beyond = record.fields.iter().skip(columns.names().len());
    if record.delimiter.is_some() && beyond.any(|field| !field.is_empty()) {
        return Err("it has more fields than the file has columns. Put values that contain the delimiter in quotes".to_owned());
    }
    let Some(statement) = Statement::parse(field("charge")) else {
        return Ok(None);
    };
    if COLUMNS
        .iter()
        .any(|name| field(name).contains(char::REPLACEMENT_CHARACTER))
    {
        return Err("it has a byte that is not UTF-8. Save the file as UTF-8".to_owned());
    }
    if let Some(charge) = statement.charge() {
        check_id_notation_and_length(charge.as_str())?;
        reject_id_formatted_as_number(charge.as_str())?;
    }
    let name = match (field("scope"), field("key"), field("payment")) {
        ("", _, "") | (_, "", "") => {
            return Err(
                "it names no payment. Give the payment's id, or both its scope and its key"
                    .to_owned(),
            );
        }
        (scope @ "", _, payment) | (scope, "", payment) => {
            check_id_notation_and_length(payment)?;
            let scope = (!scope.is_empty()).then(|| Scope::new(scope));
            PaymentName::Payment(PaymentId::new(payment), scope)
        }
        (scope, key, _) => PaymentName::Record(RecordId::new(scope, key)),
    };
    Ok(Some(StatedPayment { name, statement }))
}
