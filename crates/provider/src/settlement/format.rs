//! The list of report formats. Columns are found by name, never by position.

use csv::StringRecord;

use super::line::Item;

mod adyen;
mod generic;
mod paypal;
pub mod stranger;
mod stripe;

/// The layout of one provider's reports.
pub struct Format {
    pub name: &'static str,
    /// The required columns, each with all the names that the provider has used for it.
    pub columns: &'static [&'static [&'static str]],
    /// Whether a record names the columns.
    pub is_head: fn(&StringRecord) -> Head,
    /// Reads a record below the head.
    pub read: fn(&Row<'_>) -> Result<Item, String>,
    /// Names the report to load, and where to download it.
    pub wanted: &'static str,
}

/// What a record is before the columns are known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Head {
    /// The line names the columns.
    Yes,
    /// The line stands above the column names.
    NotYet,
}

pub const FORMATS: &[Format] = &[
    stripe::FORMAT,
    adyen::FORMAT,
    paypal::FORMAT,
    generic::FORMAT,
];

impl Format {
    /// The first column that a report of this form has and these names do not.
    pub fn lacks(&self, names: &[String]) -> Option<&'static str> {
        let missing = self
            .columns
            .iter()
            .find(|column| place(names, column).is_none())?;
        missing.first().copied()
    }
}

/// A record and the names of its columns.
pub struct Row<'r> {
    /// The names, as the head has them.
    pub names: &'r [String],
    pub record: &'r StringRecord,
}

impl<'r> Row<'r> {
    /// A field by the name of its column; empty when the report has no such column.
    pub fn get(&self, name: &str) -> &'r str {
        self.any(&[name])
    }

    /// The first field that is filled, of columns that mean the same.
    pub fn any(&self, names: &[&str]) -> &'r str {
        let fields = names
            .iter()
            .filter_map(|name| self.record.get(place(self.names, &[name])?));
        fields
            .map(str::trim)
            .find(|field| !field.is_empty())
            .unwrap_or("")
    }

    /// The same, for what may be empty.
    pub fn maybe(&self, names: &[&str]) -> Option<String> {
        Some(self.any(names))
            .filter(|text| !text.is_empty())
            .map(str::to_owned)
    }

    /// Every filled field with the name of its column.
    pub fn filled(&self) -> impl Iterator<Item = (&'r str, &'r str)> {
        let fields = self
            .names
            .iter()
            .map(String::as_str)
            .zip(self.record.iter().map(str::trim));
        fields.filter(|(_, field)| !field.is_empty())
    }
}

/// Where the first of these columns stands.
fn place(names: &[String], wanted: &[&str]) -> Option<usize> {
    wanted
        .iter()
        .find_map(|wanted| names.iter().position(|name| same_heading(name, wanted)))
}

/// Whether two headings are one: `created (UTC)`, `Created UTC` and `created_utc` are.
pub fn same_heading(a: &str, b: &str) -> bool {
    letters(a).eq(letters(b))
}

fn letters(text: &str) -> impl Iterator<Item = char> + '_ {
    text.chars()
        .filter(|c| c.is_alphanumeric())
        .flat_map(char::to_lowercase)
}

/// Most reports name their columns in their first record that is not empty.
fn first_record(record: &StringRecord) -> Head {
    if record.iter().any(|field| !field.trim().is_empty()) {
        Head::Yes
    } else {
        Head::NotYet
    }
}
