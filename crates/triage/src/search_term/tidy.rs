//! Undoes what keyboards, word processors and browsers do to a message before it is pasted.

use unicode_normalization::UnicodeNormalization as _;

/// The distance between a full-width character and its ASCII form.
const FULL_WIDTH_TO_ASCII_OFFSET: u32 = 0xfee0;

/// Returns the text with composed accents, ASCII digits and hyphens, no invisible characters, and
/// each web address replaced by the words of its path and query.
pub(super) fn normalise_pasted_text(text: &str) -> String {
    let plain: String = text.nfc().filter_map(normalise_character).collect();
    plain
        .split_inclusive(char::is_whitespace)
        .map(|word| url_to_words(word).unwrap_or_else(|| word.to_owned()))
        .collect()
}

fn normalise_character(c: char) -> Option<char> {
    match c {
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}' | '\u{feff}' => {
            None
        }
        '\u{2010}'..='\u{2013}' | '−' => Some('-'),
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - FULL_WIDTH_TO_ASCII_OFFSET),
        '\u{3000}' => Some(' '),
        _ => Some(c),
    }
}

/// Turns `https://shop.example/orders/1041?tab=2` into `orders 1041 tab 2`, so that each id follows
/// the word that says what it is.
fn url_to_words(word: &str) -> Option<String> {
    let (before, rest) = if let Some((scheme, rest)) = word.split_once("://") {
        let before = scheme.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        (before, rest.split_once('/').map_or("", |(_, path)| path))
    } else {
        let (host, path) = word.split_once('/')?;
        let (_, ending) = host.rsplit_once('.')?;
        let is_domain = ending.len() >= 2 && ending.bytes().all(|b| b.is_ascii_lowercase());
        ("", is_domain.then_some(path)?)
    };
    let words = rest
        .replace(['/', '?', '&', '=', '#'], " ")
        .replace("%23", "#");
    Some(format!("{before} {words} "))
}
