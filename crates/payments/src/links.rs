//! Links: which field of a provider's charge holds which of our ids.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// The column of ours that a provider's field repeats. The names are the keys of `links` in the configuration.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::Display,
    strum::EnumString,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum LinkColumn {
    /// `orders.code`.
    OrderCode,
    /// `payments.order_id`.
    Order,
    /// `payments.reference`.
    Reference,
    /// `payments.id`.
    Payment,
    /// The provider key.
    Key,
}

/// The kind of id that a link ties a charge to. There is at most one link for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum LinkTarget {
    Order,
    Payment,
    Key,
}

impl LinkColumn {
    pub fn target(self) -> LinkTarget {
        match self {
            Self::OrderCode | Self::Order => LinkTarget::Order,
            Self::Reference | Self::Payment => LinkTarget::Payment,
            Self::Key => LinkTarget::Key,
        }
    }
}

/// The provider's field for each linked column, with dots between its parts: `metadata.code`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Links(BTreeMap<LinkColumn, String>);

impl Links {
    /// Adds a link, in place of any other with the same target.
    pub fn set(&mut self, column: LinkColumn, field: impl Into<String>) {
        self.0.retain(|known, _| known.target() != column.target());
        self.0.insert(column, field.into());
    }

    /// The link that ties charges to `target`.
    pub fn to(&self, target: LinkTarget) -> Option<(LinkColumn, &str)> {
        self.iter().find(|(column, _)| column.target() == target)
    }

    pub fn has(&self, column: LinkColumn) -> bool {
        self.0.contains_key(&column)
    }

    pub fn iter(&self) -> impl Iterator<Item = (LinkColumn, &str)> {
        self.0
            .iter()
            .map(|(column, field)| (*column, field.as_str()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Formats the links as they are written in the configuration.
impl fmt::Display for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs: Vec<String> = self
            .iter()
            .map(|(column, field)| format!("{column} = {field:?}"))
            .collect();
        write!(f, "{{ {} }}", pairs.join(", "))
    }
}

/// The fields of one charge that a merchant can fill, such as its metadata, by their dotted names.
pub type LinkFields = BTreeMap<String, String>;

/// A value with fewer characters than this, or a number with fewer than [`LONG_NUMBER`] digits, can be equal by chance.
const LONG_TEXT: usize = 4;
const LONG_NUMBER: usize = 6;

/// The number of different values that have to match when they could be equal by chance.
const ENOUGH_SHORT_VALUES: usize = 3;

/// Returns the field that repeats a column on every sampled charge.
///
/// Each sample is the fields of a paid charge and the column's value in its row. The samples must be of different orders. A
/// value that two of them share identifies nothing, and short values such as row numbers need three samples.
pub fn learn_link(samples: &[(&LinkFields, &str)]) -> Option<String> {
    let values: BTreeSet<&str> = samples.iter().map(|(_, value)| *value).collect();
    let is_short = |value: &&str| {
        let is_number = value.bytes().all(|byte| byte.is_ascii_digit());
        value.chars().count() < if is_number { LONG_NUMBER } else { LONG_TEXT }
    };
    if values.len() < samples.len()
        || values.contains("")
        || (values.iter().any(is_short) && values.len() < ENOUGH_SHORT_VALUES)
    {
        return None;
    }
    let (first, _) = samples.first()?;
    let matches_everywhere = |field: &&String| {
        samples
            .iter()
            .all(|(fields, value)| fields.get(*field).is_some_and(|sent| sent == value))
    };
    // Metadata can be searched, so it is preferred to a field with the same value.
    first
        .keys()
        .filter(matches_everywhere)
        .min_by_key(|field| !field.contains('.'))
        .cloned()
}

/// Whether a field that matched a column can be trusted without the user's confirmation.
///
/// Row numbers of different tables often run in step, as when each order has had one payment. A field that holds small numbers
/// therefore also needs a name that suits the column.
pub fn name_fits(column: LinkColumn, field: &str, values: &[&str]) -> bool {
    let is_row_number =
        |value: &&str| value.len() < LONG_NUMBER && value.bytes().all(|byte| byte.is_ascii_digit());
    let words: &[&str] = match column.target() {
        LinkTarget::Order => &[
            "order",
            "invoice",
            "booking",
            "cart",
            "purchase",
            "sale",
            "reserv",
            "ticket",
            "ref",
            "number",
            "code",
            "receipt",
            "custom_id",
        ],
        LinkTarget::Payment => &["pay", "trans", "txn", "attempt", "charge", "ref"],
        LinkTarget::Key => &["key"],
    };
    let name = field.to_lowercase();
    !values.iter().all(is_row_number) || words.iter().any(|word| name.contains(word))
}
