//! Finds how a shop stores an order number that was typed without its prefix, or with other separators.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};

/// The characters that people put into an order number, or leave out of it.
const SEPARATORS: [char; 4] = [' ', '-', '_', '#'];

const MAX_PREFIX_LETTERS: usize = 5;

/// With fewer digits, too many other things look like an order number.
const MIN_DIGITS: usize = 4;

/// Order numbers with more prefixes than this are taken for random codes, whose letters cannot be left out.
const MAX_PREFIXES: usize = 5;

/// The newest orders of this period show which prefixes a shop uses.
const SAMPLE_PERIOD: Seconds = Seconds(365 * 86_400);

/// An order number as a person wrote it: a few letters or none, and then digits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypedOrderNumber {
    pub text: String,
    /// The period whose orders show the shop's prefixes.
    pub sample: TimeWindow,
}

impl TypedOrderNumber {
    pub(super) fn parse(text: &str, now: Instant) -> Option<Self> {
        let bare = without_separators(text);
        let digits = bare.trim_start_matches(|c: char| c.is_ascii_alphabetic());
        let is_number = digits.len() >= MIN_DIGITS
            && digits.bytes().all(|byte| byte.is_ascii_digit())
            && bare.len() - digits.len() <= MAX_PREFIX_LETTERS;
        is_number.then(|| Self {
            text: text.to_owned(),
            sample: TimeWindow {
                from: SAMPLE_PERIOD.before(now),
                to: now,
            },
        })
    }

    /// Returns the ways in which a shop with these order numbers may store this one. An index can find each of them.
    /// Letters that were typed are never changed.
    pub fn spellings<'a>(&self, numbers: impl IntoIterator<Item = &'a str>) -> BTreeSet<String> {
        let typed = without_separators(&self.text);
        let prefixes: BTreeSet<&str> = (numbers.into_iter())
            .map(|number| number.trim_end_matches(|c: char| c.is_ascii_digit()))
            .collect();
        let has_pattern = prefixes.len() <= MAX_PREFIXES;
        let is_digits = |text: &&str| text.bytes().all(|byte| byte.is_ascii_digit());
        let respell = |prefix: &str| {
            let after_prefix = typed.strip_prefix(&without_separators(prefix));
            // A prefix with digits, such as a year, differs between orders and cannot be guessed.
            let can_be_left_out = has_pattern && !prefix.contains(char::is_numeric);
            let digits = after_prefix.or(can_be_left_out.then_some(typed.as_str()));
            Some(format!("{prefix}{}", digits.filter(is_digits)?))
        };
        let respelled = prefixes.iter().copied().filter_map(respell);
        let all = respelled.chain([typed.clone()]);
        all.filter(|spelling| *spelling != self.text).collect()
    }
}

fn without_separators(text: &str) -> String {
    text.replace(SEPARATORS, "").to_uppercase()
}
