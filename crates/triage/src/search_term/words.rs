//! Picks the words of a message that may be ids. A number is one only where the words around it say so.

use crate::candidates::MatchedField;

/// The minimum length of a word without a digit that is searched for as an id.
const MIN_DIGITLESS_ID_LENGTH: usize = 4;
const MAX_SEARCHED_WORDS: usize = 40;

/// A number with at most this many digits could be a quantity rather than an id.
const MAX_QUANTITY_DIGITS: usize = 2;

/// Words that mark the number after them as an order number.
const WORDS_BEFORE_ORDER_NUMBER: &str = "order orders order_id orderid invoice booking purchase đơn don hàng hang đh dh bestellung \
    bestellnummer commande pedido";

/// Words that mark the number after them as one of our other ids, such as a payment or customer id.
const WORDS_BEFORE_OTHER_ID: &str = "payment payments key ref reference pspreference charge customer \
    transaction transactions mã ma khách khach";

/// Words such as "number" that introduce an id. The preceding word determines the kind of id.
const SYNONYMS_OF_NUMBER: &str = "number no nr id số n° nº №";

/// Words that may stand between a keyword such as "order" and its number, as in "my order number is 1041".
const VERBS_BEFORE_ID_NUMBER: &str = "is ist lautet est es là";

/// The minimum number of digits with which a number after `#` counts as an order number, even without a word such as
/// "order".
const MIN_ORDER_NUMBER_DIGITS: usize = 4;

/// A number that follows one of these words, as in "ticket 123", is not one of our ids.
const WORDS_BEFORE_UNRELATED_NUMBER: &str = "ticket case issue thread chat request phone mobile tel card account tracking \
    seat room flat house apartment apt unit suite floor street road zip postcode item sku attempt";

/// Words that make the number before them a quantity or a time.
const QUANTITY_UNIT_WORDS: &str = "second seconds sec secs minute minutes min mins hour hours hr hrs h day days week weeks \
    month months year years time times x am pm o'clock item items piece pieces pcs ticket tickets seat seats \
    lần lan giờ gio phút phut ngày ngay tuần tuan tháng thang \
    mal stunden minuten tage tagen wochen veces horas días";

/// Suffixes that make a number a quantity or a time, as in `2nd`, `12h` and `3pm`.
const QUANTITY_UNIT_SUFFIXES: &str = "st nd rd th am pm h hr hrs min mins x";

/// Words that commonly follow an order number.
const WORDS_AFTER_ORDER_NUMBER: &str = "was is has had got and but for from on at in of with which that it i we please twice \
    again charged shows bị bi";

/// The kind of id that a word of a customer's message may be, judged by the words around it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PossibleIdKind {
    AnyId,
    Order,
    /// The word could be either an id or a quantity, so a person has to decide whether to search for it.
    Unclear,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CandidateIdInMessage {
    pub text: String,
    meaning: PossibleIdKind,
}

impl CandidateIdInMessage {
    /// Returns a copy of this word for a search in alternative spellings, which may match only an order. Idempotency
    /// keys and provider ids that differ in letter case are different ids, so matches on them are not trusted.
    pub(super) fn restrict_to_order_match(&self) -> Self {
        let meaning = match self.meaning {
            PossibleIdKind::AnyId | PossibleIdKind::Order => PossibleIdKind::Order,
            PossibleIdKind::Unclear => PossibleIdKind::Unclear,
        };
        Self {
            text: self.text.clone(),
            meaning,
        }
    }

    /// Whether this word of the customer's message reliably identifies a row that it matched in this field.
    pub(super) fn is_reliable_match_in(&self, field: &MatchedField) -> bool {
        match self.meaning {
            PossibleIdKind::AnyId => true,
            PossibleIdKind::Order => {
                matches!(field, MatchedField::Order | MatchedField::ReportedCharge)
            }
            PossibleIdKind::Unclear => false,
        }
    }
}

/// A word of the text without its punctuation.
struct MessageToken<'a> {
    text: &'a str,
    has_hash: bool,
    /// Whether punctuation separates this word from the next one.
    ends_clause: bool,
}

/// Returns the distinct words of `text` that may be ids. `whole` is the customer's message before amounts and dates
/// were removed. A message that is a single word is treated as an id, whatever it looks like.
pub(super) fn extract_id_words(text: &str, whole: &str) -> Vec<CandidateIdInMessage> {
    let is_alone = !whole.contains(char::is_whitespace) && split_into_tokens(whole).len() == 1;
    let tokens = split_into_tokens(text);
    let mut words: Vec<CandidateIdInMessage> = Vec::new();
    for (place, token) in tokens.iter().enumerate() {
        let before = tokens.get(..place).unwrap_or_default();
        let after = tokens.get(place.saturating_add(1));
        let after = after.filter(|_| !token.ends_clause);
        let is_new = words.iter().all(|word| word.text != token.text);
        let alone = (is_alone && text == whole).then_some(PossibleIdKind::AnyId);
        if let Some(meaning) = classify_token(before, token, after)
            .or(alone)
            .filter(|_| is_new)
        {
            words.push(CandidateIdInMessage {
                text: token.text.to_owned(),
                meaning,
            });
        }
        if words.len() == MAX_SEARCHED_WORDS {
            break;
        }
    }
    words
}

/// Returns what may be an order number in another spelling. That is one of the `words`, or a run of words such as
/// `r 101 438` that is the whole text or follows a word such as "order".
pub(super) fn extract_order_numbers(text: &str, words: &[CandidateIdInMessage]) -> Vec<String> {
    let tokens = split_into_tokens(text);
    let is_digits = |word: &str| word.bytes().all(|byte| byte.is_ascii_digit());
    let mut numbers = Vec::new();
    for (start, first) in tokens.iter().enumerate() {
        let (before, rest) = tokens.split_at(start);
        let pairs = rest.iter().zip(rest.iter().skip(1));
        let groups = pairs.take_while(|(last, next)| !last.ends_clause && is_digits(next.text));
        let run: Vec<&str> = [first.text]
            .into_iter()
            .chain(groups.map(|(_, next)| next.text))
            .collect();
        let lead = before.iter().rev().map(|token| token.text).find(|word| {
            !is_in_word_list(SYNONYMS_OF_NUMBER, word)
                && !is_in_word_list(VERBS_BEFORE_ID_NUMBER, word)
        });
        let is_led = lead.is_some_and(|word| is_in_word_list(WORDS_BEFORE_ORDER_NUMBER, word));
        // In "order 1041 2 times", the last number is a quantity.
        let is_grouped = run
            .iter()
            .skip(1)
            .all(|group| group.len() > MAX_QUANTITY_DIGITS);
        let is_keyword =
            is_id_keyword(first.text) || is_in_word_list(VERBS_BEFORE_ID_NUMBER, first.text);
        if run.len() > 1 && !is_keyword && (run.len() == tokens.len() || (is_led && is_grouped)) {
            numbers.push(run.join(" "));
        }
    }
    let may_be_order = |word: &&CandidateIdInMessage| match word.meaning {
        // Four digits alone may be those of a card.
        PossibleIdKind::AnyId if is_digits(&word.text) => {
            tokens.len() == 1 && word.text.len() > MIN_ORDER_NUMBER_DIGITS
        }
        PossibleIdKind::Order | PossibleIdKind::AnyId => true,
        PossibleIdKind::Unclear => false,
    };
    numbers.extend(
        words
            .iter()
            .filter(may_be_order)
            .map(|word| word.text.clone()),
    );
    numbers
}

/// Returns the numbers in a text that have too many digits to be a quantity.
pub(super) fn extract_long_numbers(text: &str) -> Vec<&str> {
    let is_number = |word: &&str| {
        word.len() > MAX_QUANTITY_DIGITS && word.bytes().all(|byte| byte.is_ascii_digit())
    };
    let words = split_into_tokens(text).into_iter().map(|token| token.text);
    words.filter(is_number).collect()
}

fn split_into_tokens(text: &str) -> Vec<MessageToken<'_>> {
    let separates = |sign: char| {
        sign.is_whitespace() || ",;()[]{}<>\"'`!?=|“”„‘’‚«»‹›「」…—。、".contains(sign)
    };
    let mut tokens = Vec::new();
    let mut has_hash = false;
    for piece in text.split_inclusive(|sign| separates(sign) || sign == '#') {
        let raw = piece.trim_end_matches(|sign| separates(sign) || sign == '#');
        // `order:1041` and `no.1041` are two words.
        let raw = match raw.split_once([':', '.']) {
            Some((lead, rest)) if is_id_keyword(lead) && !rest.is_empty() => {
                tokens.push(MessageToken {
                    text: lead,
                    has_hash,
                    ends_clause: true,
                });
                rest
            }
            Some(_) | None => raw,
        };
        let word = raw.trim_matches(['.', ':', '/', '-', '_', '*']);
        if !word.is_empty() {
            tokens.push(MessageToken {
                text: word,
                has_hash,
                ends_clause: !piece.ends_with(' ') || raw.ends_with(['.', ':']),
            });
        }
        has_hash = piece.ends_with('#') || (has_hash && piece.trim().is_empty());
    }
    tokens
}

fn is_in_word_list(list: &str, word: &str) -> bool {
    let word = word.to_lowercase();
    list.split_whitespace().any(|known| known == word)
}

fn is_id_keyword(word: &str) -> bool {
    [
        WORDS_BEFORE_ORDER_NUMBER,
        WORDS_BEFORE_OTHER_ID,
        SYNONYMS_OF_NUMBER,
    ]
    .iter()
    .any(|list| is_in_word_list(list, word))
}

fn classify_token(
    before: &[MessageToken<'_>],
    token: &MessageToken<'_>,
    after: Option<&MessageToken<'_>>,
) -> Option<PossibleIdKind> {
    let mut leads = before.iter().rev().map(|token| token.text).peekable();
    leads.next_if(|word| {
        token.text.contains(char::is_numeric) && is_in_word_list(VERBS_BEFORE_ID_NUMBER, word)
    });
    let nearest = leads.next().unwrap_or_default();
    let second = leads.next().unwrap_or_default();
    // Without its accent `số` is the English `so`, which counts only after a word for an order.
    let is_number_word = is_in_word_list(SYNONYMS_OF_NUMBER, nearest)
        || (is_in_word_list("so", nearest) && is_in_word_list("đơn don hàng hang mã ma", second));
    let is_announced = token.has_hash || is_number_word;
    let lead = if is_number_word { second } else { nearest };
    let is_led = is_announced
        || is_in_word_list(WORDS_BEFORE_ORDER_NUMBER, lead)
        || is_in_word_list(WORDS_BEFORE_OTHER_ID, lead);
    let word = token.text;
    let ending = word.trim_start_matches(|sign: char| sign.is_ascii_digit());
    if !word.contains(|sign: char| sign.is_ascii_digit()) {
        let is_id_like = (is_led && !is_id_keyword(word)) || word.contains('_');
        return (is_id_like && word.chars().count() >= MIN_DIGITLESS_ID_LENGTH)
            .then_some(PossibleIdKind::AnyId);
    }
    if !ending.is_empty() {
        let digits = word.len().saturating_sub(ending.len());
        let is_quantity = (1..=MAX_QUANTITY_DIGITS).contains(&digits)
            && is_in_word_list(QUANTITY_UNIT_SUFFIXES, ending);
        return (!is_quantity).then_some(PossibleIdKind::AnyId);
    }
    let next = after.map(|token| token.text);
    let is_short = word.len() <= MAX_QUANTITY_DIGITS;
    let has_unit =
        !token.has_hash && next.is_some_and(|next| is_in_word_list(QUANTITY_UNIT_WORDS, next));
    if !is_led || is_in_word_list(WORDS_BEFORE_UNRELATED_NUMBER, lead) || (has_unit && is_short) {
        None
    } else if has_unit
        || (is_short
            && !is_announced
            && next.is_some_and(|next| !is_in_word_list(WORDS_AFTER_ORDER_NUMBER, next)))
    {
        Some(PossibleIdKind::Unclear)
    } else if is_in_word_list(WORDS_BEFORE_OTHER_ID, lead) {
        Some(PossibleIdKind::AnyId)
    } else if is_in_word_list(WORDS_BEFORE_ORDER_NUMBER, lead)
        || lead.is_empty()
        || (token.has_hash && word.len() >= MIN_ORDER_NUMBER_DIGITS)
    {
        Some(PossibleIdKind::Order)
    } else {
        // "Mill Lane no. 12" is an address.
        Some(PossibleIdKind::Unclear)
    }
}
