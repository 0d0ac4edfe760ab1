//! Whether two texts name the same order: a shop, its payment service and the provider often spell one differently.

/// The result of comparing two order ids that may be spelled differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum OrderIdSimilarity {
    Same,
    /// The ids probably name the same order in different spellings, such as `#1001` and `1001`, `a-1` and `A-1`, or
    /// `S42-2` and `S42`. This proves neither that the orders are the same nor that they differ.
    Similar,
    Other,
}

/// Compares two order ids. Unclear cases are [`OrderIdSimilarity::Similar`], because a charge that is wrongly
/// attributed to another order would be overlooked.
pub fn compare_order_ids(one: &str, other: &str) -> OrderIdSimilarity {
    if one == other {
        return OrderIdSimilarity::Same;
    }
    if lowercase_alphanumerics(one) == lowercase_alphanumerics(other) {
        return OrderIdSimilarity::Similar;
    }
    let (one, other) = (split_words_and_numbers(one), split_words_and_numbers(other));
    let (short, long) = if one.len() <= other.len() {
        (one, other)
    } else {
        (other, one)
    };
    // A name without letters or digits cannot rule out a match.
    let added = short.is_empty() || long.windows(short.len()).any(|run| run == short.as_slice());
    if added {
        OrderIdSimilarity::Similar
    } else {
        OrderIdSimilarity::Other
    }
}

/// Returns only the letters and digits of a name, in lower case.
fn lowercase_alphanumerics(name: &str) -> String {
    name.chars()
        .filter(|sign| sign.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// Splits a name into words and numbers, ignoring case, punctuation and leading zeros.
fn split_words_and_numbers(name: &str) -> Vec<String> {
    let words = name
        .split(|sign: char| !sign.is_alphanumeric())
        .filter(|word| !word.is_empty());
    words
        .flat_map(|word| split_prefix_and_number(&word.to_lowercase()))
        .collect()
}

/// Splits a word such as `o1001` into its prefix and its number. A word that mixes letters and digits in another way,
/// such as a group of a UUID, stays whole.
fn split_prefix_and_number(word: &str) -> Vec<String> {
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
