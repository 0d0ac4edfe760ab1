//! A record of a report, whose fields are read by the names of their columns.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::amount::{Decimals, decimal};
use crate::line::{LineKind, Part};
use crate::time::Dates;
use payments::money::Money;
use payments::time::Instant;

/// Reduces a heading or a type to its letters and digits in lower case, so that `created (UTC)`,
/// `Created UTC` and `created_utc` are equal.
pub(crate) fn key(text: &str) -> String {
    text.chars()
        .filter(|c| c.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// The header row.
pub(crate) struct Columns {
    names: Vec<String>,
    keys: Vec<String>,
    /// The positions that were already searched for, because every row asks for the same ones.
    places: RefCell<BTreeMap<&'static str, Option<usize>>>,
}

impl Columns {
    pub(crate) fn new(names: Vec<String>) -> Self {
        Self {
            keys: names.iter().map(|name| key(name)).collect(),
            names,
            places: RefCell::default(),
        }
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }

    /// Counts the columns that have this name.
    pub(crate) fn count(&self, name: &str) -> usize {
        let wanted = key(name);
        self.keys.iter().filter(|known| **known == wanted).count()
    }

    pub(crate) fn place(&self, name: &'static str) -> Option<usize> {
        *self.places.borrow_mut().entry(name).or_insert_with(|| {
            let wanted = key(name);
            self.keys.iter().position(|known| *known == wanted)
        })
    }

    /// Returns the first filled field among columns that mean the same, or an empty text.
    pub(crate) fn any<'f>(&self, fields: &'f [String], names: &[&'static str]) -> &'f str {
        names
            .iter()
            .filter_map(|name| fields.get(self.place(name)?))
            .find(|field| !field.is_empty())
            .map_or("", String::as_str)
    }
}

/// How one file writes its values.
pub(crate) struct Notation {
    pub decimals: Decimals,
    pub dates: Dates,
    /// Types of line that the person who loads the file declared as concerning no customer.
    pub other_types: Vec<String>,
}

/// Types of line as the provider spells them, separated by spaces, and what they mean.
pub(super) type Types = [(&'static str, LineKind, Option<Part>)];

pub(crate) struct Row<'r> {
    pub columns: &'r Columns,
    pub fields: &'r [String],
    pub notation: &'r Notation,
}

impl<'r> Row<'r> {
    /// Returns a field by the name of its column. It is empty if there is no such column.
    pub(crate) fn get(&self, name: &'static str) -> &'r str {
        self.any(&[name])
    }

    /// Returns the first filled field among columns that mean the same.
    pub(crate) fn any(&self, names: &[&'static str]) -> &'r str {
        self.columns.any(self.fields, names)
    }

    /// The same, with `None` for an empty field.
    pub(super) fn maybe(&self, names: &[&'static str]) -> Option<String> {
        Some(self.any(names))
            .filter(|text| !text.is_empty())
            .map(str::to_owned)
    }

    /// Returns every filled field with the [`key`] of its column.
    pub(super) fn filled(&self) -> impl Iterator<Item = (&'r str, &'r str)> {
        let keys = self.columns.keys.iter().map(String::as_str);
        keys.zip(self.fields.iter().map(String::as_str))
            .filter(|(_, field)| !field.is_empty())
    }

    pub(crate) fn money(&self, text: &str, currency: &str) -> Result<Money, String> {
        decimal(text, currency, self.notation.decimals).map_err(|why| why.to_string())
    }

    /// Reads a time, or returns `None` for an empty field. `zone` may be empty.
    pub(super) fn instant(&self, text: &str, zone: &str) -> Result<Option<Instant>, String> {
        let read = (!text.is_empty()).then(|| self.notation.dates.instant(text, zone));
        read.transpose().map_err(|why| why.to_string())
    }

    /// Looks up the type of a line in any letter case, and returns it in the provider's spelling.
    /// An unknown type is refused, because it may be a charge that would never be compared.
    pub(super) fn kind(
        &self,
        word: &'r str,
        types: &Types,
    ) -> Result<(&'r str, LineKind, Option<Part>), String> {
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
