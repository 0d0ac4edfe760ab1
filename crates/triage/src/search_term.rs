//! What a customer gives, as things to look for: ids, and an amount with a day.
//!
//! Owns the order in which they are tried. The text as it stands comes first, since it may be an id with spaces in it;
//! then its words; e-mail, card and amount last, and only when nothing was found: they name a purchase of anybody.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::candidates::{Candidate, MOST_CANDIDATES, Matched};
use payments::money::Money;
use payments::time::Instant;

mod amount;
mod day;
mod hint;

pub use amount::AskedAmount;
pub use day::Span;

/// The shortest word without a number that is looked for by itself, and the most words.
const SHORTEST: usize = 4;
const MOST_WORDS: usize = 40;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SearchTerm {
    /// An order, payment, key, provider ref or customer, as it is written.
    Id(String),
    /// An e-mail address, or the last four digits of a card.
    Hint(String),
    Paid(Paid),
}

/// An amount and the time it was paid in, as the customer says them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paid {
    /// What the words may mean: without a currency, several amounts of minor units.
    pub amounts: Vec<AskedAmount>,
    /// From when to when; more than one where a day is written so that it may be two.
    pub spans: Vec<Span>,
}

impl Paid {
    /// Whether an amount is one that may be meant.
    pub fn means(&self, money: &Money) -> bool {
        self.amounts.iter().any(|asked| asked.means(money))
    }
}

/// The clues of a text that were not tried yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SearchTerms {
    whole: Option<SearchTerm>,
    more: VecDeque<SearchTerm>,
    /// How many of the words were tried.
    tried: usize,
    /// What was paid, and on which day, where the text says so: what is found has to fit.
    given: Option<Paid>,
    /// Whether a day was given.
    dated: bool,
}

impl SearchTerms {
    /// Everything in a text that may lead to a purchase. `now` says what "yesterday" is.
    pub fn from_text(text: &str, now: Instant) -> Self {
        let text = text.trim();
        let (hints, plain) = hint::hints(text);
        let (spans, rest) = day::spans(&plain, now);
        let dated = rest != plain;
        let (amounts, rest) = amount::amounts(&rest);
        let given = Paid { amounts, spans };
        let paid = (!given.amounts.is_empty()).then(|| SearchTerm::Paid(given.clone()));
        // What is a day or an amount is no id: an order with that number is somebody else's.
        let ids = words(&rest, text).into_iter().map(SearchTerm::Id);
        let more = ids
            .chain(hints.into_iter().map(SearchTerm::Hint))
            .chain(paid)
            .collect();
        Self {
            whole: Some(SearchTerm::Id(text.to_owned())),
            more,
            tried: 0,
            dated,
            given: Some(given),
        }
    }

    /// Marks what was found by a word, and has another amount or day than the text gives: it may be anybody's.
    pub fn check(&self, found: Vec<Candidate>) -> Vec<Candidate> {
        let Some(given) = &self.given else {
            return found;
        };
        let fits = |one: &Candidate| {
            let amount = given.amounts.is_empty()
                || one.money.as_ref().is_none_or(|money| given.means(money));
            let inside = |at: Instant| {
                given
                    .spans
                    .iter()
                    .any(|span| span.from <= at && at < span.to)
            };
            amount && (!self.dated || one.at.is_none_or(inside))
        };
        let mark = |one: Candidate| match one.matched {
            Matched::Id if !fits(&one) => Candidate {
                matched: Matched::Word,
                ..one
            },
            Matched::Id | Matched::Word | Matched::Amount | Matched::Hint => one,
        };
        found
            .into_iter()
            .filter(|one| one.matched != Matched::Hint || fits(one))
            .map(mark)
            .collect()
    }

    /// What to look for next, when so much was found so far; `None`: that is all.
    pub fn next(&mut self, found: usize) -> Option<SearchTerm> {
        if let Some(whole) = self.whole.take() {
            return Some(whole);
        }
        let whole_was_it = self.tried == 0 && found > 0;
        let no_id_is_left = matches!(
            self.more.front(),
            Some(SearchTerm::Hint(_) | SearchTerm::Paid(_))
        );
        if whole_was_it || found >= MOST_CANDIDATES || (no_id_is_left && found > 0) {
            self.more.clear();
        }
        self.tried = self.tried.saturating_add(1);
        self.more.pop_front()
    }
}

/// The ids that a text may name: a single word is one.
pub fn ids_in(text: &str) -> Vec<String> {
    let text = text.trim();
    if text.contains(char::is_whitespace) {
        words(text, "")
    } else {
        vec![text.to_owned()]
    }
}

/// The words of a text that may be ids, each once, without what stands around words.
fn words(text: &str, whole: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let around = |c: char| c.is_whitespace() || ",;()[]{}<>\"'`!?=".contains(c);
    let mut before = String::new();
    for word in text.split(around).filter(|word| !word.is_empty()) {
        let hash = word.starts_with('#');
        let word = word.trim_matches(['.', ':', '/', '-', '_', '*', '#']);
        let known = words.iter().any(|known| known == word);
        let led = hash || LEADS.split(' ').any(|lead| lead == before);
        if may_be_an_id(word, led) && word != whole && !known && words.len() < MOST_WORDS {
            words.push(word.to_owned());
        }
        before = word.to_lowercase();
    }
    words
}

/// Words that say that a number is one of ours.
const LEADS: &str = "order orders payment key ref reference charge invoice customer purchase transaction number no nr id \
    đơn hàng mã số khách bestellung pedido";

/// Whether a word of a sentence may be an id. A number alone may be a card, a postcode or a year, and a word without a
/// number is most likely a word: both count only after a word such as "order".
fn may_be_an_id(word: &str, led: bool) -> bool {
    let digits = word.chars().any(|c| c.is_ascii_digit());
    let others = word.chars().any(|c| !c.is_ascii_digit());
    (digits && others) || (led && (digits || word.chars().count() >= SHORTEST))
}
