//! A record of a report, whose fields are read by the names of their columns.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::amount::{DecimalMarkEvidence, parse_decimal_amount};
use crate::line::{LineKind, PartialChargeKind};
use crate::time::ReportDateParser;
use payments::money::Money;
use payments::time::Instant;

/// Reduces a heading or a type to its letters and digits in lower case, so that `created (UTC)`,
/// `Created UTC` and `created_utc` are equal.
pub(crate) fn normalize_column_or_type_name(text: &str) -> String {
    text.chars()
        .filter(|c| c.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// The column names in the header row of a settlement report.
pub(crate) struct HeaderColumns {
    names: Vec<String>,
    keys: Vec<String>,
    /// Caches the position of each column name that was searched for, because every row asks for the same ones.
    places: RefCell<BTreeMap<&'static str, Option<usize>>>,
}

impl HeaderColumns {
    pub(crate) fn new(names: Vec<String>) -> Self {
        Self {
            keys: names
                .iter()
                .map(|name| normalize_column_or_type_name(name))
                .collect(),
            names,
            places: RefCell::default(),
        }
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }

    /// Counts the columns that have this name.
    pub(crate) fn count_with_name(&self, name: &str) -> usize {
        let wanted = normalize_column_or_type_name(name);
        self.keys.iter().filter(|known| **known == wanted).count()
    }

    pub(crate) fn column_index(&self, name: &'static str) -> Option<usize> {
        *self.places.borrow_mut().entry(name).or_insert_with(|| {
            let wanted = normalize_column_or_type_name(name);
            self.keys.iter().position(|known| *known == wanted)
        })
    }

    /// Returns the first non-empty field among the columns in `names`, which are alternative names for the same value.
    /// Returns an empty string if there is none.
    pub(crate) fn first_non_empty_field<'f>(
        &self,
        fields: &'f [String],
        names: &[&'static str],
    ) -> &'f str {
        names
            .iter()
            .filter_map(|name| fields.get(self.column_index(name)?))
            .find(|field| !field.is_empty())
            .map_or("", String::as_str)
    }
}

/// How one settlement report writes its amounts, dates and transaction types.
pub(crate) struct ReportValueFormats {
    pub decimals: DecimalMarkEvidence,
    pub dates: ReportDateParser,
    /// The transaction types that the person who loads the report declared as concerning no customer.
    pub other_types: Vec<String>,
}

/// A table that gives the meaning of a provider's transaction types. Each entry lists types as the provider spells
/// them, separated by spaces.
pub(super) type TransactionTypeTable = [(&'static str, LineKind, Option<PartialChargeKind>)];

pub(crate) struct Row<'r> {
    pub columns: &'r HeaderColumns,
    pub fields: &'r [String],
    pub notation: &'r ReportValueFormats,
}

impl<'r> Row<'r> {
    /// Returns a field by the name of its column. It is empty if there is no such column.
    pub(crate) fn get(&self, name: &'static str) -> &'r str {
        self.first_non_empty_field(&[name])
    }

    /// Returns this row's first non-empty field among the columns in `names`, which are alternative names for the same
    /// value.
    pub(crate) fn first_non_empty_field(&self, names: &[&'static str]) -> &'r str {
        self.columns.first_non_empty_field(self.fields, names)
    }

    /// Returns the first filled field among columns that mean the same, or `None` if all of them are empty.
    pub(super) fn optional_field(&self, names: &[&'static str]) -> Option<String> {
        Some(self.first_non_empty_field(names))
            .filter(|text| !text.is_empty())
            .map(str::to_owned)
    }

    /// Returns the column name and value of every non-empty field. The names are normalised by
    /// [`normalize_column_or_type_name`].
    pub(super) fn non_empty_fields(&self) -> impl Iterator<Item = (&'r str, &'r str)> {
        let keys = self.columns.keys.iter().map(String::as_str);
        keys.zip(self.fields.iter().map(String::as_str))
            .filter(|(_, field)| !field.is_empty())
    }

    pub(crate) fn parse_money(&self, text: &str, currency: &str) -> Result<Money, String> {
        parse_decimal_amount(text, currency, self.notation.decimals).map_err(|why| why.to_string())
    }

    /// Reads a time, or returns `None` for an empty field. `zone` may be empty.
    pub(super) fn parse_time(&self, text: &str, zone: &str) -> Result<Option<Instant>, String> {
        let read = (!text.is_empty()).then(|| self.notation.dates.parse_timestamp(text, zone));
        read.transpose().map_err(|why| why.to_string())
    }

    /// Looks up the type of a line in any letter case, and returns it in the provider's spelling.
    /// An unknown type is refused, because it may be a charge that would never be compared.
    pub(super) fn classify_line_type(
        &self,
        word: &'r str,
        types: &TransactionTypeTable,
    ) -> Result<(&'r str, LineKind, Option<PartialChargeKind>), String> {
        let is_word = |known: &str| {
            let letter = |c: &char| c.is_alphanumeric();
            let lower = |c: char| c.to_ascii_lowercase();
            let known = known.chars().filter(letter).map(lower);
            known.eq(word.chars().filter(letter).map(lower))
        };
        if word.is_empty() {
            return Err("the line has no type. Remove it if it is not a transaction".to_owned());
        }
        let known = types.iter().find_map(|(words, kind, part)| {
            let word = words.split(' ').find(|known| is_word(known))?;
            Some((word, *kind, *part))
        });
        let mut declared = self.notation.other_types.iter();
        known
            .or_else(|| {
                declared
                    .any(|other| is_word(other))
                    .then_some((word, LineKind::Other, None))
            })
            .ok_or_else(|| {
                format!(
                    "the type {word:?} is not known. If such lines are neither payments, refunds \
                     nor chargebacks, add --other-type {word:?}"
                )
            })
    }
}
