//! E-mail addresses and the last four digits of a card in a text.

/// The words that introduce the last four digits of a card. Four digits belong to a card if they follow one of these
/// words, with only words from `CARD_FILLER_WORDS` in between.
const CARD_KEYWORDS: &str =
    "card visa mastercard amex ending ends digits last4 karte endziffern tarjeta thẻ đuôi duoi";
const CARD_FILLER_WORDS: &str = "in with is are number no nr endet auf terminada en số";
const CARD_MASK_CHARACTERS: [char; 5] = ['*', '•', '…', 'x', 'X'];
const MAX_EMAIL_AND_CARD_TERMS: usize = 5;

/// Returns the e-mail addresses and card digits in a text, and the text without the card digits, which are not an
/// order, amount or year.
pub(super) fn extract_emails_and_card_digits(text: &str) -> (Vec<String>, String) {
    let (mut hints, mut rest, mut led) = (Vec::new(), String::new(), false);
    for piece in text.split_inclusive(char::is_whitespace) {
        let typed = piece
            .trim_matches(|c: char| !c.is_alphanumeric() && !CARD_MASK_CHARACTERS.contains(&c));
        let word = typed.to_lowercase();
        let bare = word.trim_start_matches(|c| CARD_MASK_CHARACTERS.contains(&c) || c == '-');
        // A single x may be a letter of an id.
        let masked = word.starts_with(['*', '•', '…']) || word.starts_with("xx");
        let digits = if masked { bare } else { &word };
        let is_four = digits.len() == 4 && digits.bytes().all(|byte| byte.is_ascii_digit());
        if is_four && (led || masked) {
            hints.push(digits.to_owned());
        } else {
            // An address keeps its capitals, because Stripe's lists find it only as it is stored.
            if word.contains('@') || (is_four && piece == text) {
                hints.push(typed.to_owned());
            }
            rest.push_str(piece);
        }
        let is_in = |words: &str| words.split(' ').any(|known| known == word);
        led = is_in(CARD_KEYWORDS)
            || (masked && bare.is_empty())
            || (led && (word.is_empty() || is_in(CARD_FILLER_WORDS)));
    }
    hints.truncate(MAX_EMAIL_AND_CARD_TERMS);
    (hints, rest)
}
