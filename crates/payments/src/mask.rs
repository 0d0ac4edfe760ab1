//! Masks e-mail addresses, card numbers, recognisable customer ids and credentials in recordings
//! and exports.
//!
//! Within one recording, the same text always gets the same mask, so different values stay
//! distinguishable. The original text cannot be recovered from a mask.

use std::borrow::Cow;
use std::collections::BTreeMap;

use regex_lite::{Captures, Regex};

/// The maximum number of numbered masks. Later values share an unnumbered mask, which bounds memory
/// use.
const NUMBERED: usize = 10_000;

/// The kind of a masked value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Mail,
    Card,
    Customer,
    Secret,
}

impl Kind {
    fn as_str(self) -> &'static str {
        match self {
            Self::Mail => "e-mail",
            Self::Card => "card",
            Self::Customer => "customer",
            Self::Secret => "secret",
        }
    }
}

/// The patterns, and which masks were given so far.
#[derive(Debug)]
pub struct Masks {
    patterns: Vec<(Kind, Regex)>,
    given: Given,
}

/// The masks assigned so far, and the highest mask number that the input already contained. That
/// number is not reused.
#[derive(Debug, Default)]
struct Given {
    numbers: BTreeMap<(Kind, String), usize>,
    kept: usize,
}

/// Each pattern masks its group `x` and keeps the surrounding text.
const PATTERNS: &[(Kind, &str)] = &[
    // Credentials first: an address with a password in it also looks like an e-mail address.
    (Kind::Secret, r"://(?<x>[^\s/@]+)@"),
    (Kind::Secret, r"\b(?<x>(?:sk|rk|pk|whsec)_[A-Za-z0-9_]{8,})"),
    (Kind::Secret, r"(?i)\bbearer\s+(?<x>[^\s,;]+)"),
    (
        Kind::Secret,
        r#"(?i)\b(?:password|passwd|secret|token|api[_-]?key)["']?\s*[=:]\s*(?<x>[^\s,;&]+)"#,
    ),
    (
        Kind::Mail,
        r"(?<x>[A-Za-z0-9._%+\-]+@[A-Za-z0-9.\-]+\.[A-Za-z]{2,})",
    ),
    (
        Kind::Customer,
        r"\b(?<x>(?:cus|cust|customer)_[A-Za-z0-9]*[0-9][A-Za-z0-9]*)",
    ),
    (
        Kind::Customer,
        r#"(?i)\bcustomer(?:[_ ]id)?["']?\s*[=:]\s*(?<x>[^\s,;&]+)"#,
    ),
    (Kind::Card, r"\b(?<x>[2-6](?:[ \-]?[0-9]){12,18})\b"),
];

impl Default for Masks {
    fn default() -> Self {
        let read =
            |(kind, pattern): &(Kind, &str)| Regex::new(pattern).ok().map(|regex| (*kind, regex));
        Self {
            patterns: PATTERNS.iter().filter_map(read).collect(),
            given: Given::default(),
        }
    }
}

impl Masks {
    /// Returns the text with all sensitive values masked.
    pub fn hide<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        self.hide_kinds(
            text,
            &[Kind::Secret, Kind::Mail, Kind::Customer, Kind::Card],
        )
    }

    /// Masks personal data in an id. Numbers are kept, because an order number can be as long as a
    /// card number.
    pub fn hide_in_id<'t>(&mut self, id: &'t str) -> Cow<'t, str> {
        self.hide_kinds(id, &[Kind::Mail, Kind::Customer])
    }

    /// Masks a customer id of any form. An existing mask is returned unchanged.
    pub fn customer(&mut self, id: &str) -> String {
        if id.starts_with("<customer ") {
            id.to_owned()
        } else {
            mask(&mut self.given, Kind::Customer, id)
        }
    }

    /// Reserves the numbers of the masks that a text already contains, so that two customers never
    /// share one.
    pub fn keep(&mut self, text: &str) {
        let numbers = text.split('<').skip(1).filter_map(|rest| {
            let (word, number) = rest.split_once('>')?.0.rsplit_once(' ')?;
            let ours = [Kind::Mail, Kind::Card, Kind::Customer, Kind::Secret]
                .iter()
                .any(|kind| kind.as_str() == word);
            ours.then(|| number.parse::<usize>().ok()).flatten()
        });
        self.given.kept = numbers.chain([self.given.kept]).max().unwrap_or(0);
    }

    fn hide_kinds<'t>(&mut self, text: &'t str, kinds: &[Kind]) -> Cow<'t, str> {
        let mut hidden = Cow::Borrowed(text);
        if !suspicious(text) {
            return hidden;
        }
        let Self { patterns, given } = self;
        for (kind, pattern) in patterns {
            if !kinds.contains(kind) || !pattern.is_match(&hidden) {
                continue;
            }
            let masked = pattern.replace_all(&hidden, |found: &Captures<'_>| {
                let whole = found.get(0).map_or("", |all| all.as_str());
                let secret = found.name("x").map_or(whole, |x| x.as_str());
                if secret.starts_with('<') || (*kind == Kind::Card && !is_card(secret)) {
                    return whole.to_owned();
                }
                whole.replacen(secret, &mask(given, *kind, secret), 1)
            });
            hidden = Cow::Owned(masked.into_owned());
        }
        hidden
    }
}

fn mask(given: &mut Given, kind: Kind, text: &str) -> String {
    let known = given.numbers.len();
    let named = (kind, text.to_owned());
    if !given.numbers.contains_key(&named) && known >= NUMBERED {
        return format!("<{}>", kind.as_str());
    }
    // All kinds share one sequence, so a number identifies one value in the recording.
    let next = given.kept.saturating_add(known).saturating_add(1);
    let number = given.numbers.entry(named).or_insert(next);
    format!("<{} {number}>", kind.as_str())
}

/// Whether any pattern could match. Most text in a snapshot is ids and times, which need no search.
fn suspicious(text: &str) -> bool {
    const WORDS: [&str; 8] = [
        "bearer", "passw", "secret", "token", "key", "_", "cust", "://",
    ];
    let digits = text.bytes().filter(u8::is_ascii_digit).count();
    digits >= 13 || text.contains('@') || {
        let lower = text.to_ascii_lowercase();
        WORDS.iter().any(|word| lower.contains(word))
    }
}

/// Whether the text has 13 to 19 digits and passes the Luhn check.
fn is_card(text: &str) -> bool {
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
