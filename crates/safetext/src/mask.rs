//! Masks e-mail addresses, card numbers, recognisable customer ids and credentials in recordings
//! and exports.
//!
//! Within one recording, the same text always gets the same mask, so different values stay
//! distinguishable. The original text cannot be recovered from a mask.

use std::borrow::Cow;
use std::collections::BTreeMap;

use regex_lite::{Captures, Regex};

/// The maximum number of masked values that get a numbered placeholder. Later values share an unnumbered one, which
/// bounds memory use.
const MAX_NUMBERED_MASKS: usize = 10_000;

/// The kind of a masked value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MaskedValueKind {
    Mail,
    Card,
    Customer,
    Secret,
}

impl MaskedValueKind {
    fn as_str(self) -> &'static str {
        match self {
            Self::Mail => "e-mail",
            Self::Card => "card",
            Self::Customer => "customer",
            Self::Secret => "secret",
        }
    }
}

/// Masks sensitive values in text. It holds the patterns that find them, and the masks that were assigned so far.
#[derive(Debug, Clone)]
pub struct SensitiveDataMasker {
    patterns: Vec<(MaskedValueKind, Hint, Regex)>,
    given: AssignedMasks,
}

/// The numbered placeholders that were assigned to sensitive values so far, and the highest placeholder number that the
/// input already contained. That number is not reused.
#[derive(Debug, Clone, Default)]
struct AssignedMasks {
    numbers: BTreeMap<(MaskedValueKind, String), usize>,
    kept: usize,
}

/// What a text must contain for a pattern to match. Most text in a snapshot is ids and times, and searching each of
/// them with every pattern would take far longer than drawing the screen.
#[derive(Debug, Clone, Copy)]
enum Hint {
    /// One of these lower-case words, in any letter case.
    AnyOf(&'static [&'static str]),
    /// Thirteen digits with only spaces and dashes between them.
    DigitRun,
}

impl Hint {
    fn is_in(self, lower_case: &str) -> bool {
        match self {
            Self::AnyOf(words) => words.iter().any(|word| lower_case.contains(word)),
            Self::DigitRun => lower_case
                .split(|c: char| !matches!(c, '0'..='9' | ' ' | '-'))
                .any(|run| run.bytes().filter(u8::is_ascii_digit).count() >= 13),
        }
    }
}

/// The regular expressions that find sensitive values. Each masks its group `x` and keeps the surrounding text.
const SENSITIVE_VALUE_PATTERNS: &[(MaskedValueKind, Hint, &str)] = &[
    // Credentials first: an address with a password in it also looks like an e-mail address.
    (
        MaskedValueKind::Secret,
        Hint::AnyOf(&["://"]),
        r"://(?<x>[^\s/@]+)@",
    ),
    (
        MaskedValueKind::Secret,
        Hint::AnyOf(&["k_", "whsec_"]),
        r"\b(?<x>(?:sk|rk|pk|whsec)_[A-Za-z0-9_]{8,})",
    ),
    (
        MaskedValueKind::Secret,
        Hint::AnyOf(&["bearer"]),
        r"(?i)\bbearer\s+(?<x>[^\s,;]+)",
    ),
    (
        MaskedValueKind::Secret,
        Hint::AnyOf(&["passw", "secret", "token", "api"]),
        r#"(?i)\b(?:password|passwd|secret|token|api[_-]?key)["']?\s*[=:]\s*(?<x>[^\s,;&]+)"#,
    ),
    (
        MaskedValueKind::Mail,
        Hint::AnyOf(&["@"]),
        r"(?<x>[A-Za-z0-9._%+\-]+@[A-Za-z0-9.\-]+\.[A-Za-z]{2,})",
    ),
    (
        MaskedValueKind::Customer,
        Hint::AnyOf(&["cus"]),
        r"\b(?<x>(?:cus|cust|customer)_[A-Za-z0-9]*[0-9][A-Za-z0-9]*)",
    ),
    (
        MaskedValueKind::Customer,
        Hint::AnyOf(&["customer"]),
        r#"(?i)\bcustomer(?:[_ ]id)?["']?\s*[=:]\s*(?<x>[^\s,;&]+)"#,
    ),
    (
        MaskedValueKind::Card,
        Hint::DigitRun,
        r"\b(?<x>[2-6](?:[ \-]?[0-9]){12,18})\b",
    ),
];

impl Default for SensitiveDataMasker {
    fn default() -> Self {
        let read = |(kind, hint, pattern): &(MaskedValueKind, Hint, &str)| {
            Regex::new(pattern).ok().map(|regex| (*kind, *hint, regex))
        };
        Self {
            patterns: SENSITIVE_VALUE_PATTERNS.iter().filter_map(read).collect(),
            given: AssignedMasks::default(),
        }
    }
}

impl SensitiveDataMasker {
    /// Returns the text with all sensitive values masked.
    pub fn mask_text<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        self.mask_values_of_kinds(
            text,
            &[
                MaskedValueKind::Secret,
                MaskedValueKind::Mail,
                MaskedValueKind::Customer,
                MaskedValueKind::Card,
            ],
        )
    }

    /// Masks personal data in an id. Numbers are kept, because an order number can be as long as a
    /// card number.
    pub fn mask_personal_data_in_id<'t>(&mut self, id: &'t str) -> Cow<'t, str> {
        self.mask_values_of_kinds(id, &[MaskedValueKind::Mail, MaskedValueKind::Customer])
    }

    pub fn mask_mail_addresses<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        self.mask_values_of_kinds(text, &[MaskedValueKind::Mail])
    }

    /// Masks a customer id of any form. An existing mask is returned unchanged.
    pub fn mask_customer_id(&mut self, id: &str) -> String {
        if id.starts_with("<customer ") {
            id.to_owned()
        } else {
            numbered_placeholder_for_value(&mut self.given, MaskedValueKind::Customer, id)
        }
    }

    /// Reserves the numbers of the masks that a text already contains, so that two customers never
    /// share one.
    pub fn reserve_mask_numbers_used_in_text(&mut self, text: &str) {
        let numbers = text.split('<').skip(1).filter_map(|rest| {
            let (word, number) = rest.split_once('>')?.0.rsplit_once(' ')?;
            let ours = [
                MaskedValueKind::Mail,
                MaskedValueKind::Card,
                MaskedValueKind::Customer,
                MaskedValueKind::Secret,
            ]
            .iter()
            .any(|kind| kind.as_str() == word);
            ours.then(|| number.parse::<usize>().ok()).flatten()
        });
        self.given.kept = numbers.chain([self.given.kept]).max().unwrap_or(0);
    }

    fn mask_values_of_kinds<'t>(
        &mut self,
        text: &'t str,
        kinds: &[MaskedValueKind],
    ) -> Cow<'t, str> {
        let mut hidden = Cow::Borrowed(text);
        let lower_case = text.to_ascii_lowercase();
        let Self { patterns, given } = self;
        for (kind, hint, pattern) in patterns {
            if !kinds.contains(kind) || !hint.is_in(&lower_case) || !pattern.is_match(&hidden) {
                continue;
            }
            let masked = pattern.replace_all(&hidden, |found: &Captures<'_>| {
                let whole = found.get(0).map_or("", |all| all.as_str());
                let secret = found.name("x").map_or(whole, |x| x.as_str());
                if secret.starts_with('<')
                    || (*kind == MaskedValueKind::Card && !is_card_number(secret))
                {
                    return whole.to_owned();
                }
                whole.replacen(
                    secret,
                    &numbered_placeholder_for_value(given, *kind, secret),
                    1,
                )
            });
            hidden = Cow::Owned(masked.into_owned());
        }
        hidden
    }
}

fn numbered_placeholder_for_value(
    given: &mut AssignedMasks,
    kind: MaskedValueKind,
    text: &str,
) -> String {
    let known = given.numbers.len();
    let named = (kind, text.to_owned());
    if !given.numbers.contains_key(&named) && known >= MAX_NUMBERED_MASKS {
        return format!("<{}>", kind.as_str());
    }
    // All kinds share one sequence, so a number identifies one value in the recording.
    let next = given.kept.saturating_add(known).saturating_add(1);
    let number = given.numbers.entry(named).or_insert(next);
    format!("<{} {number}>", kind.as_str())
}

/// Whether the text has 13 to 19 digits and passes the Luhn check.
fn is_card_number(text: &str) -> bool {
    let digits: Vec<u32> = text.chars().filter_map(|c| c.to_digit(10)).collect();
    let sum: u32 = digits
        .iter()
        .rev()
        .enumerate()
        .map(|(place, digit)| {
            let doubled = digit.saturating_mul(2);
            match place % 2 {
                0 => *digit,
                _ if doubled > 9 => doubled.saturating_sub(9),
                _ => doubled,
            }
        })
        .sum();
    (13..=19).contains(&digits.len()) && sum.is_multiple_of(10)
}
