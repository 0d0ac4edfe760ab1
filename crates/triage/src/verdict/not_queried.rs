//! Names the keys that were not looked up, and the rows that were not read.

use crate::case::SupportCase;

const MAX_LISTED_KEYS: usize = 6;

/// Returns sentences about the idempotency keys that were not looked up at the provider, and the rows that were not
/// read.
pub fn describe_incomplete_evidence(case: &SupportCase) -> Vec<String> {
    let mut keys: Vec<String> = case
        .not_asked
        .iter()
        .take(MAX_LISTED_KEYS)
        .map(ToString::to_string)
        .collect();
    let more = case.not_asked.len().saturating_sub(MAX_LISTED_KEYS);
    if more > 0 {
        keys.push(format!("{more} more"));
    }
    let not_asked = (!keys.is_empty()).then(|| {
        let keys = keys.join(", ");
        format!(
            "The provider was not asked about {keys}, or did not answer, so it may have another \
         charge."
        )
    });
    let cut = case
        .cut
        .iter()
        .map(|what| format!("Not everything could be read: {what}."));
    not_asked.into_iter().chain(cut).collect()
}
