//! Amounts as people write them: `EUR 1,934.20`, `1.934,20 €`, `14 500 JPY`, `128.40`, `128k`.

use std::sync::LazyLock;

use regex_lite::{Captures, Match, Regex};
use serde::{Deserialize, Serialize};

use payments::money::{Currency, Money};

/// The maximum number of amounts that are searched for. A text with more is a pasted bank statement.
const MAX_SEARCHED_AMOUNTS: usize = 12;

/// The currency symbols and names that stand for exactly one currency, each with its ISO 4217 code.
const CURRENCY_CODES_BY_NAME: &[(&str, &str)] = &[
    ("€", "EUR"),
    ("euro", "EUR"),
    ("euros", "EUR"),
    ("£", "GBP"),
    ("¥", "JPY"),
    ("yen", "JPY"),
    ("₩", "KRW"),
    ("₫", "VND"),
    ("đ", "VND"),
    ("vnđ", "VND"),
    ("dong", "VND"),
    ("đồng", "VND"),
];

/// The currency codes that people write in lower case. Other codes in lower case are ordinary words, such as `all` and
/// `top`.
const LOWERCASE_CURRENCY_CODES: &[&str] = &["eur", "usd", "gbp", "jpy", "vnd", "kwd", "chf", "sgd"];

/// Names that several currencies share. All of those have two decimals, as do those of Unicode's other currency signs.
const AMBIGUOUS_CURRENCY_NAMES: &[&str] = &[
    "$", "dollar", "dollars", "pound", "pounds", "franc", "francs", "crowns", "rs", "rs.", "rupee",
    "rupees",
];

/// The number of decimals assumed when the text names no currency.
const DEFAULT_CURRENCY_DECIMALS: u32 = 2;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchedAmount {
    /// The amount to search for, in minor units.
    pub minor: i64,
    /// The currency. Without one, any currency with the same exponent matches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub currency: Option<Currency>,
    /// The number of decimal places of the currency's minor unit.
    #[serde(default)]
    exponent: u32,
}

impl SearchedAmount {
    pub(crate) fn matches_money(&self, money: &Money) -> bool {
        self.minor == money.minor
            && match &self.currency {
                Some(currency) => *currency == money.currency,
                None => money.currency.exponent() == Some(self.exponent),
            }
    }
}

static AMOUNT_PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(
        r"(?x)
        (?:(?P<before>[A-Za-z]{3}|Rs\.?|[£¥$₠-₿])[\x20\u{a0}\u{202f}]?)?
        (?P<number>[0-9]{1,3}(?:[\x20.,'’\u{a0}\u{202f}][0-9]{3})+(?:[.,][0-9]{1,3})?|[0-9]+(?:[.,][0-9]{1,3})?)
        (?:[\x20\u{a0}\u{202f}]?(?P<after>[A-Za-zđĐồ]{3,9}|[£¥đĐ$₠-₿]))?",
    )
    .ok()
});

/// Matches Vietnamese shorthand amounts: `128k`, `128 nghìn`, `1,5 triệu`, `1tr5`, and `128.000d` for `128.000đ`.
static VIETNAMESE_SHORTHAND_PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(
        r"(?ix)
        (?P<whole>[0-9]{1,4})(?:[.,](?P<decimals>[0-9]{1,2}))?\x20?
            (?:(?P<thousand>k|nghìn|nghin|ngàn|ngan)|triệu|trieu|tr(?P<more>[0-9]{1,3})?)
        | (?P<grouped>[0-9]{1,3}(?:[.,][0-9]{3})+)\x20?d",
    )
    .ok()
});

/// Writes shorthand amounts in full, with `VND` unless a currency stands beside them.
fn expand_shorthand_amounts(text: &str) -> String {
    let Some(pattern) = VIETNAMESE_SHORTHAND_PATTERN.as_ref() else {
        return text.to_owned();
    };
    let expand = |seen: &Captures<'_>| {
        let part = |name: &str| seen.name(name).map(|part| part.as_str());
        let all = seen.get(0)?;
        let (before, after) = (text.get(..all.start())?, text.get(all.end()..)?);
        let is_currency = |word: Option<&str>| {
            let word = word.unwrap_or_default().trim_matches([',', '.', '!', '?']);
            parse_currency_word(word).is_some() || is_ambiguous_currency_name(word)
        };
        let has_currency = is_currency(before.split_whitespace().next_back())
            || is_currency(after.split_whitespace().next());
        if is_inside_a_word(text, all.start(), all.end()) {
            return None;
        }
        if let Some(grouped) = part("grouped") {
            return Some(format!("{grouped} VND"));
        }
        let (whole, decimals) = (part("whole")?, part("decimals").or(part("more")));
        let zeros = if part("thousand").is_some() { 3 } else { 6 };
        // A bare `4K` is more likely a screen resolution than a charge of 4,000 dong.
        if zeros == 3 && whole.len() == 1 && !has_currency {
            return None;
        }
        let code = if has_currency { "" } else { " VND" };
        Some(format!(
            "{whole}{:0<zeros$}{code}",
            decimals.unwrap_or_default()
        ))
    };
    let replace = |seen: &Captures<'_>| {
        expand(seen).unwrap_or_else(|| seen.get(0).map_or("", |all| all.as_str()).to_owned())
    };
    pattern.replace_all(text, replace).into_owned()
}

/// Returns the amounts in a text, and the text without them. A number without a currency counts
/// only if it has two decimals, since it may be an order number.
pub(super) fn extract_amounts(text: &str) -> (Vec<SearchedAmount>, String) {
    let text = &expand_shorthand_amounts(text);
    let (mut found, mut rest, mut done, mut from) =
        (Vec::<SearchedAmount>::new(), String::new(), 0, 0);
    let Some(pattern) = AMOUNT_PATTERN.as_ref() else {
        return (found, text.to_owned());
    };
    while let Some(seen) = pattern.captures_at(text, from) {
        let Some(number) = seen.name("number") else {
            break;
        };
        // Banks write `128,000VND`. Only well-known codes count, because `TRY1041` may be an order.
        let is_joined = |word: &Match<'_>| {
            let (start, end) = (
                word.start().min(number.start()),
                word.end().max(number.end()),
            );
            let small = word.as_str().to_lowercase();
            end - start == word.len() + number.len()
                && (LOWERCASE_CURRENCY_CODES.contains(&small.as_str()) || small == "vnđ")
                && is_separate_word(text, start, end, &small)
        };
        let names = |word: &Match<'_>| {
            (is_separate_word(text, word.start(), word.end(), word.as_str()) || is_joined(word))
                && (parse_currency_word(word.as_str()).is_some()
                    || is_ambiguous_currency_name(word.as_str()))
        };
        let before = seen.name("before").filter(names);
        let after = seen.name("after").filter(names).filter(|word| {
            before.is_some() || is_joined(word) || !is_followed_by_number(text, word.end())
        });
        from = after.map_or(number.end(), |word| word.end());
        let words: Vec<&str> = [before, after]
            .into_iter()
            .flatten()
            .map(|word| word.as_str())
            .collect();
        if words.is_empty() && is_inside_a_word(text, number.start(), number.end()) {
            continue;
        }
        let start = before.map_or(number.start(), |word| word.start());
        let new = interpret_number_as_amounts(number.as_str(), &words);
        if new.is_empty() {
            continue;
        }
        rest.push_str(text.get(done..start).unwrap_or_default());
        rest.push(' ');
        done = from;
        for one in new {
            if one.minor > 0 && !found.contains(&one) && found.len() < MAX_SEARCHED_AMOUNTS {
                found.push(one);
            }
        }
    }
    rest.push_str(text.get(done..).unwrap_or_default());
    (found, rest)
}

/// Returns the amounts that a number may mean, given the words beside it.
fn interpret_number_as_amounts(number: &str, words: &[&str]) -> Vec<SearchedAmount> {
    let named = words.iter().find_map(|word| parse_currency_word(word));
    let several = words.iter().any(|word| is_ambiguous_currency_name(word));
    let exponent = match &named {
        Some(currency) => currency.exponent(),
        None if several || has_two_decimals(number) => Some(DEFAULT_CURRENCY_DECIMALS),
        None => None,
    };
    let Some(exponent) = exponent else {
        return Vec::new();
    };
    // `2 120.00` may be 2,120.00, or a quantity followed by 120.00.
    let last = number
        .rsplit([' ', '\u{a0}', '\u{202f}'])
        .next()
        .filter(|last| *last != number);
    let readings = possible_minor_unit_values(number, exponent)
        .into_iter()
        .chain(
            last.into_iter()
                .flat_map(|last| possible_minor_unit_values(last, exponent)),
        );
    readings
        .map(|minor| SearchedAmount {
            minor,
            currency: named.clone(),
            exponent,
        })
        .collect()
}

fn is_ambiguous_currency_name(word: &str) -> bool {
    let is_sign = word
        .parse()
        .is_ok_and(|sign: char| ('₠'..='₿').contains(&sign));
    is_sign || AMBIGUOUS_CURRENCY_NAMES.contains(&word.to_lowercase().as_str())
}

/// Reads an ISO code, or a sign or word that names one currency.
fn parse_currency_word(word: &str) -> Option<Currency> {
    let small = word.to_lowercase();
    if let Some((_, code)) = CURRENCY_CODES_BY_NAME
        .iter()
        .find(|(name, _)| *name == small)
    {
        return Some(Currency::new(code));
    }
    let is_code = word.chars().all(|c| c.is_ascii_uppercase())
        || LOWERCASE_CURRENCY_CODES.contains(&small.as_str());
    Some(Currency::new(word)).filter(|named| is_code && named.exponent().is_some())
}

/// Whether another number follows a currency code. In `88213 JPY 1800` the code belongs to the second number. A time of
/// day does not count.
fn is_followed_by_number(text: &str, end: usize) -> bool {
    let rest = text.get(end..).unwrap_or_default();
    let rest = rest.trim_start_matches([' ', '\u{a0}', '\u{202f}']);
    let after_digits = rest.trim_start_matches(|c: char| c.is_ascii_digit());
    after_digits.len() < rest.len() && !after_digits.starts_with(':')
}

/// Whether the currency name between `start` and `end` of `text` is a word of its own, as in `EUR 5`, and not the end
/// of a longer word, as in `order 5`.
fn is_separate_word(text: &str, start: usize, end: usize, word: &str) -> bool {
    let is_sign = !word.starts_with(|c: char| c.is_ascii_alphabetic()) || word.ends_with('.');
    let letter = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '_');
    is_sign
        || !(letter(text.get(..start).and_then(|t| t.chars().next_back()))
            || letter(text.get(end..).and_then(|t| t.chars().next())))
}

/// Whether the digits from `start` to `end` are part of a longer word, such as `ord_88213`, `v1.20` or `10.0.0.1`, and
/// so are not an amount.
fn is_inside_a_word(text: &str, start: usize, end: usize) -> bool {
    let joins = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || "_-:/.,".contains(c));
    let before = text.get(..start).and_then(|t| t.chars().next_back());
    let mut after = text.get(end..).unwrap_or_default().chars();
    let (next, then) = (after.next(), after.next());
    // A full stop or comma that ends the sentence is not part of the word.
    let ends = next.is_some_and(|c| ".,".contains(c)) && !then.is_some_and(char::is_alphanumeric);
    joins(before) || (!ends && joins(next))
}

fn has_two_decimals(number: &str) -> bool {
    let decimals = number.rsplit(['.', ',']).next().map_or(0, str::len);
    decimals == 2 && number.contains(['.', ','])
}

/// Returns the amounts in minor units that a number may mean. A point or comma before three digits may separate
/// decimals or thousands.
fn possible_minor_unit_values(number: &str, exponent: u32) -> Vec<i64> {
    let digits: String = number.chars().filter(char::is_ascii_digit).collect();
    let Ok(all) = digits.parse::<i64>() else {
        return Vec::new();
    };
    let behind = number
        .rfind(['.', ','])
        .and_then(|at| number.get(at.saturating_add(1)..))
        .map(str::len);
    let behind = behind.and_then(|digits| u32::try_from(digits).ok());
    let scaled = |decimals: u32| {
        if let Some(missing) = exponent.checked_sub(decimals) {
            return all.checked_mul(10_i64.checked_pow(missing)?);
        }
        // `450,000.00 VND`: a bank writes decimals that the currency does not have.
        let factor = 10_i64.checked_pow(decimals.checked_sub(exponent)?)?;
        (all.checked_rem(factor)? == 0)
            .then(|| all.checked_div(factor))
            .flatten()
    };
    match behind {
        Some(3) if exponent == 3 => scaled(3).into_iter().chain(scaled(0)).collect(),
        None | Some(3) => scaled(0).into_iter().collect(),
        Some(decimals) => scaled(decimals).into_iter().collect(),
    }
}
