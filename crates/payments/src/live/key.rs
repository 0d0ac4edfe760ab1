//! The formats of the key under which the state of live reconciliation is stored.

use std::fmt::Display;

/// A format of the key under which the state of live reconciliation is stored. A released format never changes, because
/// the open findings that were stored under it would no longer be found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReconciliationStateKeyFormat {
    /// The storage key format of release 0.2.0. State is still read under such keys but no longer written, and the key
    /// includes the table mapping's line numbers.
    V1,
    /// The storage key consists of the settings' values, joined by [`join_length_prefixed`].
    V2,
}

/// Joins values as `LENGTH:VALUE`, with the length in bytes, so that different lists never give the same text. The
/// result can itself be joined into another list.
pub fn join_length_prefixed(values: impl IntoIterator<Item = impl Display>) -> String {
    let mut text = String::new();
    for value in values {
        let value = value.to_string();
        text.extend([value.len().to_string().as_str(), ":", &value]);
    }
    text
}
