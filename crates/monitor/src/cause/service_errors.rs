//! Groups the errors that a service has stored. A message often names its order or request, which must not split a group.

use std::sync::LazyLock;

use payments::record::{Record, ServiceError};
use safetext::mask::SensitiveDataMasker;

/// A longer word with a digit is taken for an id, an amount or a time. An HTTP status has this length.
const MAX_CODE_CHARS: usize = 3;
/// The cause has to fit into the status line of `check`.
const MAX_QUOTED_CHARS: usize = 100;

/// Returns what the errors of one group have in common.
pub(super) fn pattern(error: &ServiceError) -> String {
    let words = error.as_str().split(' ');
    let words: Vec<&str> = words
        .map(|word| if varies(word) { "*" } else { word })
        .collect();
    // A bare code such as `E1042` is all that tells two errors apart.
    if words == ["*"] {
        return error.to_string();
    }
    words.join(" ")
}

fn varies(word: &str) -> bool {
    let bare = word.trim_matches(|letter: char| !letter.is_alphanumeric());
    let has_digit = bare.contains(|letter: char| letter.is_ascii_digit());
    bare.contains('@') || (has_digit && bare.chars().count() > MAX_CODE_CHARS)
}

/// Quotes the records' error if all have the same one, and otherwise their pattern.
pub(super) fn describe(pattern: &str, records: &[&Record]) -> String {
    let mut errors = records
        .iter()
        .filter_map(|record| record.service_error.as_ref());
    match errors.next() {
        Some(first) if errors.all(|error| error == first) => quote(first.as_str()),
        Some(_) | None => quote(pattern),
    }
}

/// A cause is passed on to monitoring systems and chats, so customers and secrets are masked.
pub(super) fn quote(error: &str) -> String {
    // Its patterns are too costly to compile for each group of each poll.
    static MASKER: LazyLock<SensitiveDataMasker> = LazyLock::new(SensitiveDataMasker::default);
    let masked = MASKER.clone().mask_text(error);
    let shown: String = masked.chars().take(MAX_QUOTED_CHARS).collect();
    let rest = if shown.len() < masked.len() {
        "..."
    } else {
        ""
    };
    format!("the service stored the error \"{shown}{rest}\"")
}
