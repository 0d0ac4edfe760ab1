//! Whether two texts name the same order: a shop, its payment service and the provider often spell one differently.

/// The result of comparing two order names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Spelling {
    Same,
    /// Probably one order, spelled differently: `#1001` and `1001`, `a-1` and `A-1`, `S42-2` and `S42`.
    /// Never proof that it is the same order, and never proof that it is another one.
    Similar,
    Other,
}

/// Compares two order names. Unclear cases are [`Spelling::Similar`], because a charge that is
/// wrongly attributed to another order would be overlooked.
pub fn same_order(one: &str, other: &str) -> Spelling {
    if one == other {
        return Spelling::Same;
    }
    if bare(one) == bare(other) {
        return Spelling::Similar;
    }
    let (one, other) = (parts(one), parts(other));
    let (short, long) = if one.len() <= other.len() {
        (one, other)
    } else {
        (other, one)
    };
    // A name without letters or digits cannot rule out a match.
    let added = short.is_empty() || long.windows(short.len()).any(|run| run == short.as_slice());
    if added {
        Spelling::Similar
    } else {
        Spelling::Other
    }
}

/// Only the letters and digits, in one case.
fn bare(name: &str) -> String {
    name.chars()
        .filter(|sign| sign.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// Splits a name into words and numbers, ignoring case, punctuation and leading zeros.
fn parts(name: &str) -> Vec<String> {
    let words = name
        .split(|sign: char| !sign.is_alphanumeric())
        .filter(|word| !word.is_empty());
    words
        .flat_map(|word| letters_and_number(&word.to_lowercase()))
        .collect()
}

/// `o1001` is a prefix and a number. Anything more mixed, such as a group of a UUID, stays whole.
fn letters_and_number(word: &str) -> Vec<String> {
    let number = word.trim_start_matches(char::is_alphabetic);
    if number.is_empty() || !number.chars().all(|digit| digit.is_ascii_digit()) {
        return vec![word.to_owned()];
    }
    let letters = word.strip_suffix(number).unwrap_or_default();
    let value = number.trim_start_matches('0');
    let value = if value.is_empty() { "0" } else { value };
    [letters, value]
        .into_iter()
        .filter(|part| !part.is_empty())
        .map(ToOwned::to_owned)
        .collect()
}
