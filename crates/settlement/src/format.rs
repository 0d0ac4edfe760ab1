//! The list of report formats. Columns are found by name, never by position.

use super::line::ParsedReportRecord;

mod adyen;
mod generic;
mod paypal;
mod row;
pub(super) mod stranger;
mod stripe;

pub(super) use row::{HeaderColumns, ReportValueFormats, Row, normalize_column_or_type_name};

/// The layout of one provider's reports.
pub struct SettlementReportFormat {
    pub name: &'static str,
    /// The required columns, each with all the names that the provider has used for it.
    pub(super) columns: &'static [ColumnNames],
    /// The column that gives the transaction type of a report line.
    pub(super) kind: ColumnNames,
    /// The columns with decimal amounts, from which the decimal mark is learned.
    pub(super) amounts: &'static [AmountColumn],
    /// The date column whose values are used to detect whether the day or the month comes first.
    pub(super) times: ColumnNames,
    /// The report columns that hold the provider's ids. They are checked because a spreadsheet program may have damaged
    /// the ids.
    pub(super) ids: ColumnNames,
    pub(super) footer: FooterRequirement,
    pub(super) signs: Signs,
    /// Reads a record below the header row.
    pub(super) read: fn(&Row<'_>) -> Result<ParsedReportRecord, String>,
    /// A phrase for error messages that names the report to load, and says where to download it.
    pub wanted: &'static str,
}

type ColumnNames = &'static [&'static str];

pub(super) struct AmountColumn {
    pub names: ColumnNames,
    /// The column that has the currency of this amount.
    pub currency: ColumnNames,
}

/// Whether a complete report ends with a footer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FooterRequirement {
    Required,
    None,
}

pub const SETTLEMENT_REPORT_FORMATS: &[SettlementReportFormat] = &[
    stripe::FORMAT,
    adyen::FORMAT,
    paypal::FORMAT,
    generic::FORMAT,
];

/// The columns by which a file's header row is recognised, each with all of its names.
#[derive(Clone, Copy)]
pub(super) struct RequiredColumns(pub &'static [ColumnNames]);

/// Whether money that leaves has a minus.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Signs {
    Written,
    /// A file may leave it out, as long as it does so on every line.
    Optional,
}

impl SettlementReportFormat {
    pub(super) fn required(&self) -> RequiredColumns {
        RequiredColumns(self.columns)
    }
}

impl RequiredColumns {
    /// Returns the first column that is missing from these headings.
    pub(super) fn first_missing(self, names: &[String]) -> Option<&'static str> {
        let missing = self
            .0
            .iter()
            .find(|column| !header_has_column(names, column))?;
        missing.first().copied()
    }

    pub(super) fn count_present(self, names: &[String]) -> usize {
        let present = self
            .0
            .iter()
            .filter(|column| header_has_column(names, column));
        present.count()
    }

    pub(super) fn is_header_row(self, names: &[String]) -> bool {
        self.first_missing(names).is_none()
    }
}

/// Whether a header has a column under any of its names.
fn header_has_column(names: &[String], column: &[&str]) -> bool {
    let wanted: Vec<String> = column
        .iter()
        .map(|name| normalize_column_or_type_name(name))
        .collect();
    names
        .iter()
        .any(|name| wanted.contains(&normalize_column_or_type_name(name)))
}
