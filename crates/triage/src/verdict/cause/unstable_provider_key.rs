//! One idempotency key was sent as two provider keys, so the provider could not recognise the
//! retry.

use std::collections::HashMap;

use super::Twice;
use crate::verdict::case_facts::{Placed, sent};
use crate::verdict::cause::{at, later};
use payments::ids::RecordId;

pub(super) fn shows(twice: &Twice<'_, '_>) -> Option<String> {
    let mut known: HashMap<&RecordId, &Placed<'_>> = HashMap::new();
    twice.standing.iter().copied().find_map(|other| {
        let key = other.idempotency_key()?;
        let theirs = sent(other).filter(|sent| !sent.is_empty())?;
        let first = *known.entry(key).or_insert(other);
        let mine = sent(first).filter(|mine| *mine != theirs)?;
        Some(format!(
            "Key {key} was sent to the provider as {mine} at {} and as {} at {}{}. The \
             provider saw two different keys and charged twice.",
            at(first.seen.at),
            theirs,
            at(other.seen.at),
            later(first.seen.at, other.seen.at),
        ))
    })
}
