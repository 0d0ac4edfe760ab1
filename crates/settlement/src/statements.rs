//! Reads the file of `unstuck resume --stated`, as a spreadsheet or an editor has saved it.

use std::path::Path;

use payments::evidence::Statement;
use payments::ids::{PaymentId, RecordId, Scope};

use crate::error::BadReport;
use crate::format::{HeaderColumns, RequiredColumns};
use crate::ids::{check_id_notation_and_length, reject_id_formatted_as_number};
use crate::options::{Options, TextEncoding};
use crate::source::{RawReportRecord, read_file_records};

/// The names of each column. Letter case, spaces and underscores do not matter.
const PAYMENT: &[&str] = &["payment", "payment id"];
const SCOPE: &[&str] = &["scope", "tenant", "tenant id"];
const KEY: &[&str] = &["key", "idempotency key"];
const CHARGE: &[&str] = &["charge", "charge id"];

/// The scope of the records in a table whose keys have none.
const SCOPE_OF_PLAIN_KEYS: &str = "key";

/// It names the payment only in a table that has no other column for it.
const BARE_ID: &[&str] = &["id"];

const REQUIRED: RequiredColumns = RequiredColumns(&[
    CHARGE,
    &["payment", "payment id", "id", "key", "idempotency key"],
]);

const WANTED: &str = "a table with the columns payment and charge, or key and charge";

pub const MAX_STATEMENTS: usize = 10_000;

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
pub fn read_statements(
    file: &Path,
    encoding: Option<TextEncoding>,
) -> Result<Vec<StatedLine>, BadReport> {
    let mut head: Option<Header> = None;
    let mut nearly_header = None;
    let mut lines = Vec::new();
    read_file_records(
        file,
        REQUIRED,
        &Options {
            encoding,
            ..Options::default()
        },
        &mut |record| {
            match &head {
                None if REQUIRED.is_header_row(&record.fields) => {
                    head = Some(Header::read(record)?);
                }
                None if REQUIRED.count_present(&record.fields) > 0 => nearly_header = Some(record),
                Some(header) if record.fields != header.columns.names() => {
                    if let Some(content) = header.read_line(&record).transpose() {
                        let number = record.line;
                        if lines.len() == MAX_STATEMENTS {
                            let why = format!(
                                "a file can have at most {MAX_STATEMENTS} statements. Split it"
                            );
                            return Err(BadReport::at_line(number, why));
                        }
                        lines.push(StatedLine { number, content });
                    }
                }
                Some(_) | None => {}
            }
            Ok(())
        },
    )?;
    if head.is_some() {
        return Ok(lines);
    }
    let Some(record) = nearly_header else {
        return Err(BadReport::NoHead { wanted: WANTED });
    };
    let missing = REQUIRED.first_missing(&record.fields).unwrap_or_default();
    let why = format!("no column is called {missing:?}. What is needed is {WANTED}");
    Err(BadReport::at_line(record.line, why))
}

struct Header {
    columns: HeaderColumns,
    payment: &'static [&'static str],
}

impl Header {
    fn read(record: RawReportRecord) -> Result<Self, BadReport> {
        let columns = HeaderColumns::new(record.fields);
        let count = |names: &[&str]| -> usize {
            names.iter().map(|name| columns.count_with_name(name)).sum()
        };
        let payment = if count(PAYMENT) == 0 {
            BARE_ID
        } else {
            PAYMENT
        };
        for names in [payment, SCOPE, KEY, CHARGE] {
            if count(names) > 1 {
                let names = names.join("\" or \"");
                let why =
                    format!("two columns are called \"{names}\". Remove or rename one of them");
                return Err(BadReport::at_line(record.line, why));
            }
        }
        Ok(Self { columns, payment })
    }

    /// Returns `None` for a line without a statement.
    fn read_line(&self, record: &RawReportRecord) -> Result<Option<StatedPayment>, String> {
        let fields = [self.payment, SCOPE, KEY, CHARGE]
            .map(|names| self.columns.first_non_empty_field(&record.fields, names));
        let [payment, scope, key, charge] = fields;
        let mut beyond = record.fields.iter().skip(self.columns.names().len());
        if record.delimiter.is_some() && beyond.any(|field| !field.is_empty()) {
            return Err("it has more fields than the file has columns. Put values that contain the delimiter in quotes".to_owned());
        }
        let Some(statement) = Statement::parse(charge) else {
            return Ok(None);
        };
        if fields
            .iter()
            .any(|field| field.contains(char::REPLACEMENT_CHARACTER))
        {
            return Err("it has a byte that is not UTF-8. Save the file as UTF-8, or name its encoding with --encoding".to_owned());
        }
        check_id_notation_and_length(charge)?;
        reject_id_formatted_as_number(charge)?;
        let name = match (scope, key, payment) {
            (_, "", "") => {
                return Err("it names no payment. Give the payment's id or its key".to_owned());
            }
            ("", key, "") => PaymentName::Record(RecordId::new(SCOPE_OF_PLAIN_KEYS, key)),
            (scope @ "", _, payment) | (scope, "", payment) => {
                check_id_notation_and_length(payment)?;
                let scope = (!scope.is_empty()).then(|| Scope::new(scope));
                PaymentName::Payment(PaymentId::new(payment), scope)
            }
            (scope, key, _) => PaymentName::Record(RecordId::new(scope, key)),
        };
        Ok(Some(StatedPayment { name, statement }))
    }
}
