//! Turns a customer's message into search terms: ids, hints, and an amount with a day.
//!
//! The whole text is tried first, since it may be an id with spaces in it. Its words come next.
//! Other spellings, e-mail address, card digits and amount are tried only if nothing was found,
//! because they may match somebody else's purchase.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::candidates::{Candidate, MOST_CANDIDATES, Matched};
use payments::ids::ProviderRef;
use payments::money::Money;
use payments::time::Instant;

mod amount;
mod day;
mod hint;
mod tidy;
mod words;

pub use amount::AskedAmount;
pub use day::Span;
use tidy::tidy;
use words::{Word, numbers, words};

/// The most words that are also searched for in other spellings.
const MOST_RESPELLED: usize = 3;

/// The most terms that are named as not used.
const MOST_UNUSED: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SearchTerm {
    /// The id of an order, payment, key, charge or customer.
    Id(String),
    /// An id that may be stored in another letter case, or with a leading `#`.
    Respelled(String),
    /// An e-mail address, or the last four digits of a card.
    Hint(String),
    Paid(Paid),
}

impl SearchTerm {
    /// The term as a provider's id, if it has that form: a short prefix, an underscore and a long rest.
    pub fn provider_id(&self) -> Option<ProviderRef> {
        let Self::Id(id) = self else { return None };
        let (prefix, rest) = id.split_once('_')?;
        let has_prefix =
            (2..=4).contains(&prefix.len()) && prefix.bytes().all(|byte| byte.is_ascii_lowercase());
        (has_prefix && rest.len() >= 4 && is_plain_id(rest)).then(|| ProviderRef::new(id.as_str()))
    }
}

/// Returns the usual other spellings of an id, each of which an index can find.
pub fn other_spellings(id: &str) -> Vec<String> {
    let (lower, upper) = (id.to_lowercase(), id.to_uppercase());
    let mut spellings = Vec::new();
    for spelling in [format!("#{id}"), format!("#{upper}"), lower, upper] {
        if spelling != id && !spellings.contains(&spelling) {
            spellings.push(spelling);
        }
    }
    spellings
}

fn is_plain_id(text: &str) -> bool {
    text.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}

/// The words of a text that a provider may be asked about. Other words of a customer's message are never sent anywhere.
pub fn provider_ids_in(text: &str) -> Vec<ProviderRef> {
    const MOST: usize = 3;
    let text = text.trim();
    // Not every provider's ids have a prefix, so a single word is taken as it is.
    if !text.is_empty() && is_plain_id(text) {
        return vec![ProviderRef::new(text)];
    }
    let terms = words(&tidy(text), "")
        .into_iter()
        .map(|word| SearchTerm::Id(word.text));
    terms
        .filter_map(|term| term.provider_id())
        .take(MOST)
        .collect()
}

/// An amount and the time at which it was paid, as the customer gives them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Paid {
    /// The amounts that the text may mean.
    pub amounts: Vec<AskedAmount>,
    /// The periods to search. An ambiguous date gives more than one.
    pub spans: Vec<Span>,
}

impl Paid {
    /// Whether the text may mean this amount.
    pub fn means(&self, money: &Money) -> bool {
        self.amounts.iter().any(|asked| asked.means(money))
    }
}

/// The search terms of a text that have not been tried yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SearchTerms {
    whole: Option<SearchTerm>,
    more: VecDeque<SearchTerm>,
    /// The number of words that were tried.
    tried: usize,
    /// The amount and day that the text gives. Results are checked against them.
    given: Option<Paid>,
    /// Whether a day was given.
    dated: bool,
    /// The words that are looked for as ids.
    words: Vec<Word>,
    /// The word that is being looked for.
    current: Option<Word>,
    /// The id whose other spellings are being looked for.
    respelling: Option<String>,
    /// An id whose other spellings could not be looked for in time.
    skipped: Option<String>,
    /// The id or hint that is being looked for.
    searched: Option<String>,
    /// The numbers, ids and hints of the text that have found nothing so far.
    unused: Vec<String>,
    /// Whether the text is more than one word.
    is_sentence: bool,
}

impl SearchTerms {
    /// Extracts the search terms of a text. `now` is needed for words such as "yesterday".
    pub fn from_text(text: &str, now: Instant) -> Self {
        let text = text.trim();
        let (mut hints, plain) = hint::hints(&tidy(text));
        let (spans, rest) = day::spans(&plain, now);
        let dated = rest != plain;
        let (amounts, rest) = amount::amounts(&rest);
        let given = Paid { amounts, spans };
        let paid = (!given.amounts.is_empty()).then(|| SearchTerm::Paid(given.clone()));
        // A day or an amount is not an id. An order with that number would be somebody else's.
        let words = words(&rest, &tidy(text));
        let mut ignored = numbers(&rest);
        ignored.retain(|number| words.iter().all(|word| word.text != *number));
        // Beside an amount, four digits may be those of a card.
        if paid.is_some() && hints.is_empty() {
            hints.extend(
                ignored
                    .iter()
                    .find(|number| number.len() == 4)
                    .map(|&digits| digits.to_owned()),
            );
        }
        let with_digit = words.iter().map(|word| word.text.as_str());
        let with_digit = with_digit.filter(|word| word.contains(char::is_numeric));
        let mut unused: Vec<String> = Vec::new();
        for term in hints
            .iter()
            .map(String::as_str)
            .chain(with_digit)
            .chain(ignored)
        {
            if unused.len() < MOST_UNUSED && unused.iter().all(|known| known != term) {
                unused.push(term.to_owned());
            }
        }
        let new = words.iter().filter(|word| word.text != text);
        let ids = new.map(|word| SearchTerm::Id(word.text.clone()));
        // Of a message's words, those with a digit are the likelier ids.
        let has_digit = |word: &&Word| words.len() == 1 || word.text.contains(char::is_numeric);
        let respelled = words.iter().filter(has_digit).take(MOST_RESPELLED);
        let more = ids
            .chain(respelled.map(|word| SearchTerm::Respelled(word.text.clone())))
            .chain(hints.into_iter().map(SearchTerm::Hint))
            .chain(paid)
            .collect();
        Self {
            whole: Some(SearchTerm::Id(text.to_owned())),
            more,
            tried: 0,
            dated,
            words,
            current: None,
            respelling: None,
            skipped: None,
            searched: Some(text.to_owned()),
            unused,
            is_sentence: text.contains(char::is_whitespace),
            given: Some(given),
        }
    }

    /// Judges the results of the current term. An order's number wins over equal row ids.
    pub fn check(&mut self, mut found: Vec<Candidate>) -> Vec<Candidate> {
        if let Some(term) = &self.searched
            && found.iter().any(|one| one.is_order_numbered(term))
        {
            found.retain(|one| !one.is_found_by_row_id(term));
        }
        let found = self.mark_uncertain(found);
        if !found.is_empty() {
            let (is_whole, searched) = (self.tried == 0, self.searched.as_ref());
            self.unused
                .retain(|term| !is_whole && Some(term) != searched);
        }
        found
    }

    /// The numbers, ids, card digits and addresses of the text on which no result rests.
    pub fn unused(&self) -> &[String] {
        &self.unused
    }

    /// Marks a result as uncertain if a word found it that may mean something else, or if its amount
    /// or day differs from the text's.
    fn mark_uncertain(&self, found: Vec<Candidate>) -> Vec<Candidate> {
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
        let is_named_by = |word: &Word, one: &Candidate| {
            let is_number = self.is_sentence && word.text.bytes().all(|byte| byte.is_ascii_digit());
            word.names(&one.why) && !(is_number && one.is_found_by_row_id(&word.text))
        };
        let mark = |one: Candidate| match one.matched {
            Matched::Id
                if !fits(&one)
                    || self
                        .current
                        .as_ref()
                        .is_some_and(|word| !is_named_by(word, &one)) =>
            {
                Candidate {
                    matched: Matched::Word,
                    ..one
                }
            }
            Matched::Id | Matched::Word | Matched::Amount | Matched::Hint => one,
        };
        found
            .into_iter()
            .filter(|one| one.matched != Matched::Hint || fits(one))
            .map(mark)
            .collect()
    }

    /// Returns the next term, given the number of results so far, or `None` when the search is
    /// over.
    pub fn next(&mut self, found: usize) -> Option<SearchTerm> {
        if let Some(whole) = self.whole.take() {
            return Some(whole);
        }
        let whole_was_it = self.tried == 0 && found > 0;
        let no_id_is_left = matches!(
            self.more.front(),
            Some(SearchTerm::Respelled(_) | SearchTerm::Hint(_) | SearchTerm::Paid(_))
        );
        if whole_was_it || found >= MOST_CANDIDATES || (no_id_is_left && found > 0) {
            self.more.clear();
        }
        self.tried = self.tried.saturating_add(1);
        let term = self.more.pop_front()?;
        let word = |id: &str| self.words.iter().find(|word| word.text == id);
        self.current = match &term {
            SearchTerm::Id(id) => word(id).cloned(),
            SearchTerm::Respelled(id) => word(id).map(Word::respelled),
            SearchTerm::Hint(_) | SearchTerm::Paid(_) => None,
        };
        self.searched = match &term {
            SearchTerm::Id(text) | SearchTerm::Respelled(text) | SearchTerm::Hint(text) => {
                Some(text.clone())
            }
            SearchTerm::Paid(_) => None,
        };
        self.respelling = match &term {
            SearchTerm::Respelled(id) => Some(id.clone()),
            SearchTerm::Id(_) | SearchTerm::Hint(_) | SearchTerm::Paid(_) => None,
        };
        Some(term)
    }

    /// Records that the current term has timed out, and returns whether the search can go on. It
    /// can after a search in any letter case, which may have to read a whole table.
    pub fn skip_after_timeout(&mut self) -> bool {
        let Some(id) = self.respelling.take() else {
            return false;
        };
        self.skipped = Some(id);
        true
    }

    /// Explains why a search without results may have missed something.
    pub fn gap(&self) -> Option<String> {
        let id = self.skipped.as_ref()?;
        Some(format!(
            "nothing matches exactly, and the search for {id:?} in another letter case timed out. \
             Type it as it is stored, or create the indexes that unstuck doctor suggests."
        ))
    }
}

/// Says which terms the results do not rest on, if there are any.
pub fn unused_sentence(terms: &[String]) -> Option<String> {
    (!terms.is_empty()).then(|| format!("Not used to find this: {}.", terms.join(", ")))
}

/// Returns the ids that a text may contain. A single word counts as an id.
pub fn ids_in(text: &str) -> Vec<String> {
    let text = text.trim();
    if text.contains(char::is_whitespace) {
        words(&tidy(text), "")
            .into_iter()
            .map(|word| word.text)
            .collect()
    } else {
        vec![text.to_owned()]
    }
}
