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
pub enum ChargeLinkColumn {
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

/// The kind of id (order, payment or key) that a field on a provider's charge can hold. At most one field is linked to
/// each kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::VariantArray)]
pub enum LinkedIdKind {
    Order,
    Payment,
    Key,
}

impl ChargeLinkColumn {
    pub fn linked_id_kind(self) -> LinkedIdKind {
        match self {
            Self::OrderCode | Self::Order => LinkedIdKind::Order,
            Self::Reference | Self::Payment => LinkedIdKind::Payment,
            Self::Key => LinkedIdKind::Key,
        }
    }
}

/// The provider's field for each linked column, with dots between its parts: `metadata.code`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Links(BTreeMap<ChargeLinkColumn, String>);

impl Links {
    /// Records that a field on the provider's charges holds the value of our column. It replaces any other link for the
    /// same kind of id.
    pub fn set(&mut self, column: ChargeLinkColumn, field: impl Into<String>) {
        self.0
            .retain(|known, _| known.linked_id_kind() != column.linked_id_kind());
        self.0.insert(column, field.into());
    }

    /// Returns our column and the field on the provider's charges that hold the kind of id given by `target`.
    pub fn link_for_id_kind(&self, target: LinkedIdKind) -> Option<(ChargeLinkColumn, &str)> {
        self.iter()
            .find(|(column, _)| column.linked_id_kind() == target)
    }

    pub fn has_link_for_column(&self, column: ChargeLinkColumn) -> bool {
        self.0.contains_key(&column)
    }

    pub fn iter(&self) -> impl Iterator<Item = (ChargeLinkColumn, &str)> {
        self.0
            .iter()
            .map(|(column, field)| (*column, field.as_str()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Formats the pairs of our column and the provider's field as they are written under `links` in the configuration.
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
pub type ChargeMetadataFields = BTreeMap<String, String>;

/// A value with fewer characters than this, or a number with fewer than [`MIN_DISTINCTIVE_NUMBER_DIGITS`] digits, can be equal by chance.
const MIN_DISTINCTIVE_TEXT_LENGTH: usize = 4;
const MIN_DISTINCTIVE_NUMBER_DIGITS: usize = 6;

/// The number of different sampled values that have to match a charge's field when they are short enough to be equal by
/// chance.
const MIN_SAMPLES_FOR_SHORT_VALUES: usize = 3;

/// Returns the field that repeats a column on every sampled charge.
///
/// Each sample is the fields of a paid charge and the column's value in its row. The samples must be of different orders. A
/// value that two of them share identifies nothing, and short values such as row numbers need three samples.
pub fn detect_field_holding_our_id(samples: &[(&ChargeMetadataFields, &str)]) -> Option<String> {
    let values: BTreeSet<&str> = samples.iter().map(|(_, value)| *value).collect();
    let is_short = |value: &&str| {
        let is_number = value.bytes().all(|byte| byte.is_ascii_digit());
        value.chars().count()
            < if is_number {
                MIN_DISTINCTIVE_NUMBER_DIGITS
            } else {
                MIN_DISTINCTIVE_TEXT_LENGTH
            }
    };
    if values.len() < samples.len()
        || values.contains("")
        || (values.iter().any(is_short) && values.len() < MIN_SAMPLES_FOR_SHORT_VALUES)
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
pub fn is_plausible_id_field(column: ChargeLinkColumn, field: &str, values: &[&str]) -> bool {
    let is_row_number = |value: &&str| {
        value.len() < MIN_DISTINCTIVE_NUMBER_DIGITS
            && value.bytes().all(|byte| byte.is_ascii_digit())
    };
    let words: &[&str] = match column.linked_id_kind() {
        LinkedIdKind::Order => &[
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
        LinkedIdKind::Payment => &["pay", "trans", "txn", "attempt", "charge", "ref"],
        LinkedIdKind::Key => &["key"],
    };
    let name = field.to_lowercase();
    !values.iter().all(is_row_number) || words.iter().any(|word| name.contains(word))
}
