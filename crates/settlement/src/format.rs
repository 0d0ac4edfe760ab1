//! The list of report formats. Columns are found by name, never by position.

use super::line::Item;

mod adyen;
mod generic;
mod paypal;
mod row;
pub(super) mod stranger;
mod stripe;

pub(super) use row::{Columns, Notation, Row, key};

/// The layout of one provider's reports.
pub struct Format {
    pub name: &'static str,
    /// The required columns, each with all the names that the provider has used for it.
    pub(super) columns: &'static [Names],
    /// The column that gives the type of a line.
    pub(super) kind: Names,
    /// The columns with decimal amounts, from which the decimal mark is learned.
    pub(super) amounts: &'static [AmountColumn],
    /// The column from which the order of dates is learned.
    pub(super) times: Names,
    /// The columns with the provider's ids, which a spreadsheet may have damaged.
    pub(super) ids: Names,
    pub(super) footer: Footer,
    /// Reads a record below the head.
    pub(super) read: fn(&Row<'_>) -> Result<Item, String>,
    /// Names the report to load, and where to download it.
    pub wanted: &'static str,
}

type Names = &'static [&'static str];

pub(super) struct AmountColumn {
    pub names: Names,
    /// The column that has its currency.
    pub currency: Names,
}

/// Whether a complete report ends with a footer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Footer {
    Required,
    None,
}

pub const FORMATS: &[Format] = &[
    stripe::FORMAT,
    adyen::FORMAT,
    paypal::FORMAT,
    generic::FORMAT,
];

impl Format {
    /// Returns the first required column that is not among these names.
    pub(super) fn lacks(&self, names: &[String]) -> Option<&'static str> {
        let missing = self.columns.iter().find(|column| !has(names, column))?;
        missing.first().copied()
    }

    /// Counts the required columns among these names.
    pub(super) fn count_columns(&self, names: &[String]) -> usize {
        let keys: Vec<String> = names.iter().map(|name| key(name)).collect();
        let is_there = |column: &&Names| column.iter().any(|name| keys.contains(&key(name)));
        self.columns.iter().filter(is_there).count()
    }

    pub(super) fn is_head(&self, names: &[String]) -> bool {
        self.lacks(names).is_none()
    }
}

/// Whether a header has a column under any of its names.
fn has(names: &[String], column: &[&str]) -> bool {
    let wanted: Vec<String> = column.iter().map(|name| key(name)).collect();
    names.iter().any(|name| wanted.contains(&key(name)))
}
