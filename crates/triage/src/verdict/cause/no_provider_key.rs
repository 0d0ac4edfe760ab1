//! The provider was called without a key, so it treated the retry as a new charge.

use super::{Twice, at, later};
use crate::verdict::case_facts::sent;

pub(super) fn shows(twice: &Twice<'_, '_>) -> Option<String> {
    // If each charge had its own idempotency key, a provider key would not have prevented the
    // second one.
    let (key, [first, second]) = twice.same_key()?;
    (sent(first) == Some("") || sent(second) == Some("")).then(|| {
        format!(
            "Key {key} was charged at {} and again at {}{}. The provider was called without \
             a key, so it could not recognise the retry.",
            at(first.seen.at),
            at(second.seen.at),
            later(first.seen.at, second.seen.at),
        )
    })
}
