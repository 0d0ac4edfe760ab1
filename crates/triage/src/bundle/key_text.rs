//! Finds our idempotency key in the text of a provider's key. A bundle has nothing else to tie the two. In a live ticket
//! the text only helps to name a cause, and never decides whose a charge is.

use std::collections::{BTreeSet, HashMap};

use payments::ids::RecordId;

/// Returns our idempotency key that is contained in the key sent to the provider. The sent key may have the form
/// `pay:{scope}:{key}`, equal our key, or be any other text that includes it.
pub(crate) fn find_our_key(
    sent: &str,
    keys: &HashMap<&str, BTreeSet<RecordId>>,
) -> Option<RecordId> {
    let whole = |part: &str| {
        let ids = keys.get(part)?;
        // A key that exists in two scopes is ambiguous, unless the provider key contains the
        // scope too.
        let mut reported = ids.iter().filter(|id| {
            ids.len() == 1
                || substrings_between_separators(sent).any(|(_, piece)| piece == id.scope.as_str())
        });
        match (reported.next(), reported.next()) {
            (Some(id), None) => Some(id.clone()),
            _ => None,
        }
    };
    let mut parts: Vec<(bool, &str)> = substrings_between_separators(sent).collect();
    parts.sort_by_key(|(_, part)| std::cmp::Reverse(part.len()));
    // A key as short as `1` matches too easily, so it has to be at the end, after a colon.
    parts
        .into_iter()
        .filter(|(last, part)| *last || part.len() >= 3)
        .find_map(|(_, part)| whole(part))
}

/// The maximum number of positions at each end of a provider key at which it is split to find our idempotency key. Our
/// key is always near an end.
const MAX_KEY_SPLIT_POINTS: usize = 8;

/// Returns the substrings of `text` that begin and end at a non-alphanumeric character or at an end of the text. Each
/// comes with a flag that is true if it is the whole text, or everything after a colon.
fn substrings_between_separators(text: &str) -> impl Iterator<Item = (bool, &str)> {
    let signs = || {
        text.char_indices()
            .filter(|(_, sign)| !sign.is_alphanumeric())
    };
    let starts: Vec<(usize, bool)> = [(0, true)]
        .into_iter()
        .chain(signs().map(|(at, sign)| (at.saturating_add(sign.len_utf8()), sign == ':')))
        .take(MAX_KEY_SPLIT_POINTS)
        .collect();
    let mut ends: Vec<usize> = signs().map(|(at, _)| at).chain([text.len()]).collect();
    let ends = ends.split_off(ends.len().saturating_sub(MAX_KEY_SPLIT_POINTS));
    starts.into_iter().flat_map(move |(start, colon)| {
        ends.clone().into_iter().filter_map(move |end| {
            let piece = text.get(start..end).filter(|piece| !piece.is_empty())?;
            Some((colon && end == text.len(), piece))
        })
    })
}
