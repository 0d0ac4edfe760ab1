//! The text from which the key of stored data is hashed.

use std::fmt::Display;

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
