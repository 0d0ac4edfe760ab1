//! The formats of the key under which the state of live reconciliation is stored.

use std::fmt::Display;

/// A format of the storage key. A released format never changes, because the open findings that
/// were stored under it would no longer be found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyFormat {
    /// The format of release 0.2.0, which is only read. It includes the mapping's line numbers.
    V1,
    /// The values of the settings, joined by [`key_text`].
    V2,
}

/// Joins values as `LENGTH:VALUE`, with the length in bytes, so that different lists never give
/// the same text. The result may be a value of another list.
pub fn key_text(values: impl IntoIterator<Item = impl Display>) -> String {
    let mut text = String::new();
    for value in values {
        let value = value.to_string();
        text.extend([value.len().to_string().as_str(), ":", &value]);
    }
    text
}
