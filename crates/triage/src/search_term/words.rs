//! Picks the words of a message that may be ids. A number is one only where the words around it say so.

/// The shortest word without a digit that is looked for.
const SHORTEST: usize = 4;
const MOST_WORDS: usize = 40;

/// A number with at most this many digits may as well be a quantity.
const QUANTITY_DIGITS: usize = 2;

/// Words after which a number is an order.
const ORDER_LEADS: &str = "order orders order_id orderid invoice booking purchase đơn don hàng hang đh dh bestellung \
    bestellnummer commande pedido";

/// Words after which a number is some other id of ours.
const ID_LEADS: &str = "payment payments key ref reference pspreference charge customer \
    transaction transactions mã ma khách khach";

/// Words such as "number" that introduce an id. The preceding word determines the kind of id.
const NUMBER_WORDS: &str = "number no nr id số n° nº №";

/// Words that may stand between a lead and its number, as in "my order number is 1041".
const COPULAS: &str = "is ist lautet est es là";

/// With this many digits, a number after `#` is an order although no word says so.
const ORDER_DIGITS: usize = 4;

/// Words after which a number is not one of our ids.
const FOREIGN_LEADS: &str = "ticket case issue thread chat request phone mobile tel card account tracking \
    seat room flat house apartment apt unit suite floor street road zip postcode item sku attempt";

/// Words that make the number before them a quantity or a time.
const UNITS: &str = "second seconds sec secs minute minutes min mins hour hours hr hrs h day days week weeks \
    month months year years time times x am pm o'clock item items piece pieces pcs ticket tickets seat seats \
    lần lan giờ gio phút phut ngày ngay tuần tuan tháng thang \
    mal stunden minuten tage tagen wochen veces horas días";

/// Suffixes that make a number a quantity or a time, as in `2nd`, `12h` and `3pm`.
const UNIT_ENDINGS: &str = "st nd rd th am pm h hr hrs min mins x";

/// Words that commonly follow an order number.
const CONNECTIVES: &str = "was is has had got and but for from on at in of with which that it i we please twice \
    again charged shows bị bi";

/// The meaning of a word, judged by the words around it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Meaning {
    AnyId,
    Order,
    /// It may be an id or a quantity, so a person has to choose.
    Unclear,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Word {
    pub text: String,
    meaning: Meaning,
}

impl Word {
    /// Returns the word for a search in other spellings. Keys and providers' ids that differ in
    /// case are different ids, so only an order is trusted.
    pub(super) fn respelled(&self) -> Self {
        let meaning = match self.meaning {
            Meaning::AnyId | Meaning::Order => Meaning::Order,
            Meaning::Unclear => Meaning::Unclear,
        };
        Self {
            text: self.text.clone(),
            meaning,
        }
    }

    /// Whether the word can be trusted to name a row that it matched in this role, such as `order` or `customer`.
    pub(super) fn names(&self, role: &str) -> bool {
        match self.meaning {
            Meaning::AnyId => true,
            Meaning::Order => role == "order" || role == "charge in a settlement report",
            Meaning::Unclear => false,
        }
    }
}

/// A word of the text without its punctuation.
struct Token<'a> {
    text: &'a str,
    has_hash: bool,
    /// Whether punctuation separates it from the next word.
    ends_clause: bool,
}

/// Returns the words that may be ids, each once. `whole` is the message before amounts and days
/// were removed. If it is a single word, that word is an id whatever it looks like.
pub(super) fn words(text: &str, whole: &str) -> Vec<Word> {
    let is_alone = !whole.contains(char::is_whitespace) && tokens(whole).len() == 1;
    let tokens = tokens(text);
    let mut words: Vec<Word> = Vec::new();
    for (place, token) in tokens.iter().enumerate() {
        let before = tokens.get(..place).unwrap_or_default();
        let after = tokens.get(place.saturating_add(1));
        let after = after.filter(|_| !token.ends_clause);
        let is_new = words.iter().all(|word| word.text != token.text);
        let alone = (is_alone && text == whole).then_some(Meaning::AnyId);
        if let Some(meaning) = meaning(before, token, after).or(alone).filter(|_| is_new) {
            words.push(Word {
                text: token.text.to_owned(),
                meaning,
            });
        }
        if words.len() == MOST_WORDS {
            break;
        }
    }
    words
}

/// Returns the numbers of a text that are too long for a quantity.
pub(super) fn numbers(text: &str) -> Vec<&str> {
    let is_number = |word: &&str| {
        word.len() > QUANTITY_DIGITS && word.bytes().all(|byte| byte.is_ascii_digit())
    };
    let words = tokens(text).into_iter().map(|token| token.text);
    words.filter(is_number).collect()
}

fn tokens(text: &str) -> Vec<Token<'_>> {
    let separates = |sign: char| {
        sign.is_whitespace() || ",;()[]{}<>\"'`!?=|“”„‘’‚«»‹›「」…—。、".contains(sign)
    };
    let mut tokens = Vec::new();
    let mut has_hash = false;
    for piece in text.split_inclusive(|sign| separates(sign) || sign == '#') {
        let raw = piece.trim_end_matches(|sign| separates(sign) || sign == '#');
        // `order:1041` and `no.1041` are two words.
        let raw = match raw.split_once([':', '.']) {
            Some((lead, rest)) if is_lead(lead) && !rest.is_empty() => {
                tokens.push(Token {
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
            tokens.push(Token {
                text: word,
                has_hash,
                ends_clause: !piece.ends_with(' ') || raw.ends_with(['.', ':']),
            });
        }
        has_hash = piece.ends_with('#') || (has_hash && piece.trim().is_empty());
    }
    tokens
}

fn is_in(list: &str, word: &str) -> bool {
    let word = word.to_lowercase();
    list.split_whitespace().any(|known| known == word)
}

fn is_lead(word: &str) -> bool {
    [ORDER_LEADS, ID_LEADS, NUMBER_WORDS]
        .iter()
        .any(|list| is_in(list, word))
}

fn meaning(before: &[Token<'_>], token: &Token<'_>, after: Option<&Token<'_>>) -> Option<Meaning> {
    let mut leads = before.iter().rev().map(|token| token.text).peekable();
    leads.next_if(|word| token.text.contains(char::is_numeric) && is_in(COPULAS, word));
    let nearest = leads.next().unwrap_or_default();
    let second = leads.next().unwrap_or_default();
    // Without its accent `số` is the English `so`, which counts only after a word for an order.
    let is_number_word = is_in(NUMBER_WORDS, nearest)
        || (is_in("so", nearest) && is_in("đơn don hàng hang mã ma", second));
    let is_announced = token.has_hash || is_number_word;
    let lead = if is_number_word { second } else { nearest };
    let is_led = is_announced || is_in(ORDER_LEADS, lead) || is_in(ID_LEADS, lead);
    let word = token.text;
    let ending = word.trim_start_matches(|sign: char| sign.is_ascii_digit());
    if !word.contains(|sign: char| sign.is_ascii_digit()) {
        let is_id_like = (is_led && !is_lead(word)) || word.contains('_');
        return (is_id_like && word.chars().count() >= SHORTEST).then_some(Meaning::AnyId);
    }
    if !ending.is_empty() {
        let digits = word.len().saturating_sub(ending.len());
        let is_quantity = (1..=QUANTITY_DIGITS).contains(&digits) && is_in(UNIT_ENDINGS, ending);
        return (!is_quantity).then_some(Meaning::AnyId);
    }
    let next = after.map(|token| token.text);
    let is_short = word.len() <= QUANTITY_DIGITS;
    let has_unit = !token.has_hash && next.is_some_and(|next| is_in(UNITS, next));
    if !is_led || is_in(FOREIGN_LEADS, lead) || (has_unit && is_short) {
        None
    } else if has_unit
        || (is_short && !is_announced && next.is_some_and(|next| !is_in(CONNECTIVES, next)))
    {
        Some(Meaning::Unclear)
    } else if is_in(ID_LEADS, lead) {
        Some(Meaning::AnyId)
    } else if is_in(ORDER_LEADS, lead)
        || lead.is_empty()
        || (token.has_hash && word.len() >= ORDER_DIGITS)
    {
        Some(Meaning::Order)
    } else {
        // "Mill Lane no. 12" is an address.
        Some(Meaning::Unclear)
    }
}
