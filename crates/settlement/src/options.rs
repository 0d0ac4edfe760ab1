//! What a person can say about a report that the file itself leaves open.

use chrono::FixedOffset;
use encoding_rs::Encoding;

use super::amount::Mark;
use super::time::DateOrder;

/// The answers to a file's ambiguities. By default there are none, and an ambiguous file is refused.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Options {
    pub decimal_mark: Option<Mark>,
    pub date_order: Option<DateOrder>,
    /// The zone of times that name none, or one that is not known.
    pub zone: Option<FixedOffset>,
    pub encoding: Option<TextEncoding>,
    /// Types of line that the format does not know, and that concern no customer.
    pub other_types: Vec<String>,
    pub long_ids: LongIds,
}

/// How to treat long numeric ids that all end in 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LongIds {
    /// Refuse the file, because a spreadsheet has probably rounded them.
    #[default]
    Checked,
    Trusted,
}

/// A character encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TextEncoding(pub(super) &'static Encoding);

impl TextEncoding {
    /// Finds an encoding by a label such as `windows-1258` or `shift_jis`.
    pub fn named(label: &str) -> Option<Self> {
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self)
    }
}
