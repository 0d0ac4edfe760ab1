//! Links: which field of a provider's charge holds which of our ids.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

/// One of our id columns whose value a field of the provider's charge may hold. The variants' names are the keys of
/// `links` in the configuration.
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
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ChargeLinkColumn {
    /// The order number that customers quote, which is mapped as `orders.code`.
    OrderCode,
    /// The order's id, which is mapped as `payments.order_id`.
    Order,
    /// The value by which the application names the payment to the provider, which is mapped as `payments.reference`.
    Reference,
    /// The payment's id, which is mapped as `payments.id`.
    Payment,
    /// The idempotency key that is sent to the provider.
    Key,
}

/// The kind of our own id (order, payment or idempotency key) that a field of a provider's charge can hold. Each kind
/// is mapped to at most one field.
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

/// Maps each of our id columns to the field of the provider's charge that holds its value. A nested field is written
/// with dots, as in `metadata.code`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ChargeFieldLinks(BTreeMap<ChargeLinkColumn, String>);

impl ChargeFieldLinks {
    /// Records that a field on the provider's charges holds the value of our column. It replaces any other link for the
    /// same kind of id.
    pub fn set(&mut self, column: ChargeLinkColumn, field: impl Into<String>) {
        self.0
            .retain(|known, _| known.linked_id_kind() != column.linked_id_kind());
        self.0.insert(column, field.into());
    }

    /// Returns the link for the kind of id in `target`, as our column and the field of the provider's charges that
    /// holds that column's value.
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

/// Formats each of our id columns with the provider field that holds its value, in the syntax of the `links` setting in
/// the configuration.
impl fmt::Display for ChargeFieldLinks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pairs: Vec<String> = self
            .iter()
            .map(|(column, field)| format!("{column} = {field:?}"))
            .collect();
        write!(f, "{{ {} }}", pairs.join(", "))
    }
}

/// Further fields of a charge that repeat one of our ids, each with its column.
///
/// They are neither searched nor calibrated. They only lead to the order of a charge that lacks its links, such as one that
/// was made by hand.
pub type FurtherLinks = BTreeMap<String, ChargeLinkColumn>;

/// The values that one charge has in the fields of [`FurtherLinks`].
pub type FurtherIds = BTreeMap<ChargeLinkColumn, String>;

/// Returns the values of a charge's further links. Prose and addresses are no ids, and must not be saved with the charge.
pub fn further_ids(links: &FurtherLinks, fields: &ChargeMetadataFields) -> FurtherIds {
    let is_prose = |value: &str| value.contains(|one: char| one.is_whitespace() || one == '@');
    let mut ids = FurtherIds::new();
    for (field, column) in links {
        if let Some(value) = fields.get(field).filter(|value| !is_prose(value)) {
            ids.entry(*column).or_insert_with(|| value.clone());
        }
    }
    ids
}

/// The fields of one charge that a merchant can fill, such as its metadata, by their dotted names.
pub type ChargeMetadataFields = BTreeMap<String, String>;

/// A value with fewer characters than this, or a number with fewer than [`MIN_DISTINCTIVE_NUMBER_DIGITS`] digits, can be equal by chance.
const MIN_DISTINCTIVE_TEXT_LENGTH: usize = 4;
const MIN_DISTINCTIVE_NUMBER_DIGITS: usize = 6;

/// The minimum number of different sampled values that must equal a field of their charges before that field counts as
/// holding our id. It applies to values that are short enough to match by chance.
const MIN_MATCHES_TO_TRUST_SHORT_IDS: usize = 3;

/// Returns the field that repeats a column on every sampled charge.
///
/// Each sample is the fields of a paid charge and the column's value in its row. The samples must be of different orders. A
/// value that two of them share identifies nothing, and short values such as row numbers need three samples.
pub fn find_charge_field_matching_column(
    samples: &[(&ChargeMetadataFields, &str)],
) -> Option<String> {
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
        || (values.iter().any(is_short) && values.len() < MIN_MATCHES_TO_TRUST_SHORT_IDS)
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
