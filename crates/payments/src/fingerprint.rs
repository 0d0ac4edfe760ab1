//! Texts and hashes that identify a list of values. Stored data holds them, so they must not change.

use std::fmt::Display;

use sha2::{Digest, Sha256};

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

/// Returns the hash of the joined values, in hex.
pub fn sha256(values: impl IntoIterator<Item = impl Display>) -> String {
    hex::encode(Sha256::digest(join_length_prefixed(values)))
}
