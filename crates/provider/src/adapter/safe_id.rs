//! The ids that a signed status query may carry.

/// An id of letters, digits, `_`, `.` and `-`. It cannot end a JSON string or add a field to a signed text.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct InjectionSafeId(String);

impl InjectionSafeId {
    const MAX_LENGTH: usize = 100;

    pub fn new(text: &str) -> Option<Self> {
        let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"_.-".contains(&b);
        ((1..=Self::MAX_LENGTH).contains(&text.len()) && text.bytes().all(is_plain))
            .then(|| Self(text.to_owned()))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}
