//! What a person can say about a report that the file itself leaves open.

use chrono::FixedOffset;
use encoding_rs::Encoding;

use super::amount::DecimalMark;
use super::time::DateOrder;

/// The options for parsing a settlement report, which resolve ambiguities such as its decimal mark or date order. By
/// default none is set, and an ambiguous file is refused.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    pub decimal_mark: Option<DecimalMark>,
    pub date_order: Option<DateOrder>,
    /// The time zone that is assumed for times that name no zone, or an unknown one.
    pub zone: Option<FixedOffset>,
    pub encoding: Option<TextEncoding>,
    /// The transaction types that the report format does not know, and that the user has declared to concern no
    /// customer.
    pub other_types: Vec<String>,
    pub long_ids: LongNumericIdPolicy,
}

/// How to treat long numeric ids that all end in 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LongNumericIdPolicy {
    /// The report is refused if its long ids all end in 0, because a spreadsheet has probably rounded them.
    #[default]
    Checked,
    Trusted,
}

/// A character encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TextEncoding(pub(super) &'static Encoding);

impl TextEncoding {
    /// Finds an encoding by a label such as `windows-1258` or `shift_jis`.
    pub fn from_label(label: &str) -> Option<Self> {
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self)
    }
}
