//! Turns a customer's message into search terms: ids, hints, and an amount with a day.
//!
//! The whole text is tried first, since it may be an id with spaces in it. Its words come next.
//! Other spellings, e-mail address, card digits and amount are tried only if nothing was found,
//! because they may match somebody else's purchase.
//!
//! If a number is both an order's number and a row's id, the order is answered. A match by amount, card digits or an
//! ambiguous word is weak, and gets no reply until a person has confirmed the customer.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::candidates::{MAX_SEARCH_CANDIDATES, MatchedField, PaymentSearchMatch, SearchMatchKind};
use payments::ids::ProviderRef;
use payments::money::Money;
use payments::time::Instant;

mod amount;
mod day;
mod hint;
mod order_number;
mod tidy;
mod words;

pub use amount::SearchedAmount;
pub use day::SearchPeriod;
pub use order_number::TypedOrderNumber;
use tidy::normalise_pasted_text;
use words::{CandidateIdInMessage, extract_id_words, extract_long_numbers, extract_order_numbers};

/// The maximum number of words of a message that are also searched for in other spellings.
const MAX_WORDS_WITH_SPELLING_VARIANTS: usize = 3;

/// The maximum number of search terms that are reported as unused.
const MAX_REPORTED_UNUSED_TERMS: usize = 8;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SearchTerm {
    /// The id of an order, payment, key, charge or customer.
    Id(String),
    /// The search term is an id that the database may store in another letter case, or with a leading `#`.
    Respelled(String),
    /// An order number that the database may store with a prefix, or with other separators.
    OrderNumber(TypedOrderNumber),
    /// An e-mail address, or the last four digits of a card.
    Hint(String),
    /// The last four digits of a card with an amount, which together are rare enough to be searched for at a provider.
    Card(String, AmountAndDateTerm),
    Paid(AmountAndDateTerm),
}

impl SearchTerm {
    fn of_hint(hint: String, given: &AmountAndDateTerm) -> Self {
        if hint.contains('@') || given.amounts.is_empty() {
            return Self::Hint(hint);
        }
        Self::Card(hint, given.clone())
    }

    /// Returns the e-mail address, if the term is one.
    pub fn address(&self) -> Option<&str> {
        let Self::Hint(hint) = self else { return None };
        hint.contains('@').then_some(hint)
    }

    /// Returns the search term as a provider's id, if it has that form: a short prefix, an underscore and a long
    /// suffix.
    pub fn provider_id(&self) -> Option<ProviderRef> {
        let Self::Id(id) = self else { return None };
        let (prefix, rest) = id.split_once('_')?;
        let has_prefix =
            (2..=4).contains(&prefix.len()) && prefix.bytes().all(|byte| byte.is_ascii_lowercase());
        (has_prefix && rest.len() >= 4 && is_plain_id(rest)).then(|| ProviderRef::new(id.as_str()))
    }
}

/// Returns the usual other spellings of an id, each of which an index can find.
pub fn alternative_id_spellings(id: &str) -> Vec<String> {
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
pub fn extract_provider_ids(text: &str) -> Vec<ProviderRef> {
    const MAX_PROVIDER_IDS: usize = 3;
    let text = text.trim();
    // Not every provider's ids have a prefix, so a single word is taken as it is.
    if !text.is_empty() && is_plain_id(text) {
        return vec![ProviderRef::new(text)];
    }
    let terms = extract_id_words(&normalise_pasted_text(text), "")
        .into_iter()
        .map(|word| SearchTerm::Id(word.text));
    terms
        .filter_map(|term| term.provider_id())
        .take(MAX_PROVIDER_IDS)
        .collect()
}

/// An amount and the time at which it was paid, as the customer gives them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AmountAndDateTerm {
    /// The possible interpretations of the amount in the customer's message.
    pub amounts: Vec<SearchedAmount>,
    /// The periods to search. An ambiguous date gives more than one.
    pub spans: Vec<SearchPeriod>,
}

impl AmountAndDateTerm {
    /// Whether a charge has one of the amounts, and was made on one of the days.
    pub fn fits(&self, money: Option<&Money>, at: Instant) -> bool {
        self.includes(at) && money.is_some_and(|money| self.matches_amount(money))
    }

    /// Whether `money` equals one of the amounts that the customer's text may mean.
    pub fn matches_amount(&self, money: &Money) -> bool {
        self.amounts.iter().any(|asked| asked.matches_money(money))
    }

    pub fn includes(&self, at: Instant) -> bool {
        self.spans
            .iter()
            .any(|span| span.from <= at && at < span.to)
    }
}

/// The search terms of a text that have not been tried yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SearchTermQueue {
    whole: Option<SearchTerm>,
    more: VecDeque<SearchTerm>,
    /// The number of search terms that have been tried after the whole text.
    tried: usize,
    /// The amount and date that the customer's message gives. Search results are checked against them.
    given: Option<AmountAndDateTerm>,
    /// Whether the customer's message names a date.
    dated: bool,
    /// The words of the customer's message that are searched for as ids.
    words: Vec<CandidateIdInMessage>,
    /// The word of the customer's message that is currently being searched for.
    current: Option<CandidateIdInMessage>,
    /// The current search term, unless it is the whole text.
    term: Option<SearchTerm>,
    /// The id whose search for spelling variants timed out, if there is one.
    skipped: Option<String>,
    /// The id, e-mail address or card digits that are currently being searched for.
    searched: Option<String>,
    /// The numbers, ids, e-mail addresses and card digits of the message that have found nothing so far.
    unused: Vec<String>,
    /// The rows whose internal id equals an order number of the message. They count only if no order has that number.
    row_id_matches: Vec<PaymentSearchMatch>,
    /// The search for a card's digits, if the whole text may be those and has found only internal ids.
    card_digits: Option<SearchTerm>,
    /// Whether the text is more than one word.
    is_sentence: bool,
}

impl SearchTermQueue {
    /// Extracts the search terms of a text. `now` is needed for words such as "yesterday".
    pub fn from_text(text: &str, now: Instant) -> Self {
        let text = text.trim();
        let (mut hints, plain) = hint::extract_emails_and_card_digits(&normalise_pasted_text(text));
        let (spans, rest) = day::extract_search_periods(&plain, now);
        let dated = rest != plain;
        let (amounts, rest) = amount::extract_amounts(&rest);
        let given = AmountAndDateTerm { amounts, spans };
        let paid = (!given.amounts.is_empty()).then(|| SearchTerm::Paid(given.clone()));
        // A day or an amount is not an id. An order with that number would be somebody else's.
        let words = extract_id_words(&rest, &normalise_pasted_text(text));
        let mut ignored = extract_long_numbers(&rest);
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
            if unused.len() < MAX_REPORTED_UNUSED_TERMS && unused.iter().all(|known| known != term)
            {
                unused.push(term.to_owned());
            }
        }
        let new = words.iter().filter(|word| word.text != text);
        let ids = new.map(|word| SearchTerm::Id(word.text.clone()));
        // Of a message's words, those with a digit are the likelier ids.
        let has_digit =
            |word: &&CandidateIdInMessage| words.len() == 1 || word.text.contains(char::is_numeric);
        let respelled = words
            .iter()
            .filter(has_digit)
            .take(MAX_WORDS_WITH_SPELLING_VARIANTS);
        let numbers = extract_order_numbers(&rest, &words).into_iter();
        let numbers = numbers
            .filter_map(|number| TypedOrderNumber::parse(&number, now))
            .take(MAX_WORDS_WITH_SPELLING_VARIANTS);
        let more = ids
            .chain(respelled.map(|word| SearchTerm::Respelled(word.text.clone())))
            .chain(numbers.map(SearchTerm::OrderNumber))
            .chain(
                hints
                    .into_iter()
                    .map(|hint| SearchTerm::of_hint(hint, &given)),
            )
            .chain(paid)
            .collect();
        Self {
            whole: Some(SearchTerm::Id(text.to_owned())),
            more,
            tried: 0,
            dated,
            words,
            current: None,
            term: None,
            skipped: None,
            searched: Some(text.to_owned()),
            unused,
            row_id_matches: Vec::new(),
            card_digits: None,
            is_sentence: text.contains(char::is_whitespace),
            given: Some(given),
        }
    }

    /// Filters the results of the current search term and marks the uncertain ones. A match on an order number takes
    /// precedence over equal row ids.
    pub fn filter_and_flag_uncertain_matches(
        &mut self,
        mut found: Vec<PaymentSearchMatch>,
    ) -> Vec<PaymentSearchMatch> {
        if let Some(term) = &self.searched
            && found.iter().any(|one| one.is_found_by_order_number(term))
        {
            found.retain(|one| !one.is_found_by_row_id(term));
        }
        if let Some(term) = &self.searched {
            let card_digits = SearchTerm::Hint(term.clone());
            if self.tried == 0
                && self.more.contains(&card_digits)
                && !found.is_empty()
                && found.iter().all(|row| row.is_found_by_row_id(term))
            {
                self.card_digits = Some(card_digits);
            }
            doubt_number_of_orderless_payments(term, &mut found);
        }
        let found = self.mark_uncertain_matches(found);
        let found = self.defer_row_id_matches(found);
        if !found.is_empty() {
            let (is_whole, searched) = (self.tried == 0, self.searched.as_deref());
            let used = || searched.into_iter().flat_map(|text| text.split(' '));
            // The order's own address needs no warning, although another term has found the order.
            let addresses = || found.iter().filter_map(|row| row.names.email.as_deref());
            self.unused.retain(|term| {
                let mut known = used().chain(addresses());
                !is_whole && known.all(|part| part.to_lowercase() != term.to_lowercase())
            });
        }
        found
    }

    /// Holds back the rows that an order number has found only by their internal ids, until its other spellings have
    /// found nothing. In a large shop, the digits of most order numbers are also the id of somebody else's row.
    fn defer_row_id_matches(&mut self, found: Vec<PaymentSearchMatch>) -> Vec<PaymentSearchMatch> {
        let mut waiting = self.more.iter().filter_map(|term| {
            let SearchTerm::OrderNumber(number) = term else {
                return None;
            };
            Some(&number.text)
        });
        match &self.term {
            Some(SearchTerm::Id(id))
                if waiting.any(|number| number == id)
                    && id.bytes().all(|byte| byte.is_ascii_digit())
                    && found.iter().all(|one| one.is_found_by_row_id(id)) =>
            {
                self.row_id_matches.extend(found);
                Vec::new()
            }
            Some(SearchTerm::OrderNumber(_)) if found.is_empty() && waiting.next().is_none() => {
                std::mem::take(&mut self.row_id_matches)
            }
            Some(_) | None => found,
        }
    }

    /// Whether the whole text has found internal ids, and is now tried as the digits of a card.
    pub fn tries_card_digits_next(&self) -> bool {
        self.card_digits.is_some()
    }

    /// Returns the numbers, ids, card digits and addresses in the text that contributed to no result.
    pub fn unused_terms(&self) -> &[String] {
        &self.unused
    }

    /// Marks a search result as uncertain if the word that found it may mean something else, or if its amount or date
    /// differs from the message's.
    fn mark_uncertain_matches(
        &self,
        mut found: Vec<PaymentSearchMatch>,
    ) -> Vec<PaymentSearchMatch> {
        let Some(given) = &self.given else {
            return found;
        };
        let fits = |one: &PaymentSearchMatch| {
            let amount = given.amounts.is_empty()
                || one
                    .money
                    .as_ref()
                    .is_none_or(|money| given.matches_amount(money));
            amount && (!self.dated || one.at.is_none_or(|at| given.includes(at)))
        };
        let is_named_by = |word: &CandidateIdInMessage, one: &PaymentSearchMatch| {
            let is_number = self.is_sentence && word.text.bytes().all(|byte| byte.is_ascii_digit());
            word.is_reliable_match_in(&one.field)
                && !(is_number && one.is_found_by_row_id(&word.text))
        };
        let mark = |one: PaymentSearchMatch| match one.matched {
            SearchMatchKind::Id
                if !fits(&one)
                    || self
                        .current
                        .as_ref()
                        .is_some_and(|word| !is_named_by(word, &one)) =>
            {
                PaymentSearchMatch {
                    matched: SearchMatchKind::Word,
                    ..one
                }
            }
            SearchMatchKind::Id
            | SearchMatchKind::Word
            | SearchMatchKind::Amount
            | SearchMatchKind::Hint => one,
        };
        let is_address = self.term.as_ref().and_then(SearchTerm::address).is_some();
        if is_address && !found.iter().any(fits) {
            // The customer's own orders are likelier than those of strangers who paid that amount.
            for row in &mut found {
                row.matched = SearchMatchKind::Word;
            }
        }
        found.retain(|row| row.matched != SearchMatchKind::Hint || fits(row));
        found.into_iter().map(mark).collect()
    }

    /// Returns the next search term to try, or `None` when the search is over. `found` is the number of results that
    /// the earlier terms gave.
    pub fn next(&mut self, found: usize) -> Option<SearchTerm> {
        if let Some(whole) = self.whole.take() {
            return Some(whole);
        }
        let whole_was_it = self.tried == 0 && found > 0;
        let no_id_is_left = matches!(
            self.more.front(),
            Some(
                SearchTerm::Respelled(_)
                    | SearchTerm::OrderNumber(_)
                    | SearchTerm::Hint(_)
                    | SearchTerm::Card(..)
                    | SearchTerm::Paid(_)
            )
        );
        if whole_was_it || found >= MAX_SEARCH_CANDIDATES || (no_id_is_left && found > 0) {
            self.more.clear();
        }
        self.tried = self.tried.saturating_add(1);
        let term = self.card_digits.take().or_else(|| self.more.pop_front())?;
        let word = |id: &str| self.words.iter().find(|word| word.text == id);
        self.current = match &term {
            SearchTerm::Id(id) => word(id).cloned(),
            SearchTerm::Respelled(id) => {
                word(id).map(CandidateIdInMessage::restrict_to_order_match)
            }
            SearchTerm::OrderNumber(_)
            | SearchTerm::Hint(_)
            | SearchTerm::Card(..)
            | SearchTerm::Paid(_) => None,
        };
        self.searched = match &term {
            SearchTerm::Id(text)
            | SearchTerm::Respelled(text)
            | SearchTerm::Hint(text)
            | SearchTerm::Card(text, _) => Some(text.clone()),
            SearchTerm::OrderNumber(number) => Some(number.text.clone()),
            SearchTerm::Paid(_) => None,
        };
        self.term = Some(term.clone());
        Some(term)
    }

    /// Records that the search for the current term has timed out, and returns whether to go on with the next term.
    /// That is the case only after a search in other spellings, which may have to read a whole table.
    pub fn skip_after_timeout(&mut self) -> bool {
        let is_respelled = matches!(
            self.term.take(),
            Some(SearchTerm::Respelled(_) | SearchTerm::OrderNumber(_))
        );
        if is_respelled {
            self.skipped.clone_from(&self.searched);
        }
        is_respelled
    }

    /// Explains why a search without results may have missed something.
    pub fn incomplete_search_warning(&self) -> Option<String> {
        let id = self.skipped.as_ref()?;
        Some(format!(
            "nothing matches exactly, and the search for {id:?} in other spellings timed out. \
             Type it as it is stored, or create the indexes that unstuck doctor suggests."
        ))
    }
}

/// Where payments have no order, a customer's number is that of a table that we do not see.
fn doubt_number_of_orderless_payments(term: &str, found: &mut [PaymentSearchMatch]) {
    let digits = term.trim_start_matches('#');
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return;
    }
    for row in found {
        if row.matched == SearchMatchKind::Id
            && row.field == MatchedField::Payment
            && row.order.is_none()
        {
            row.matched = SearchMatchKind::Word;
        }
    }
}

/// Returns a sentence that lists the search terms which contributed to no result, if there are any.
pub fn unused_terms_message(terms: &[String]) -> Option<String> {
    (!terms.is_empty()).then(|| format!("Not used to find this: {}.", terms.join(", ")))
}

/// Returns the ids that a text may contain. A single word counts as an id.
pub fn extract_possible_ids(text: &str) -> Vec<String> {
    let text = text.trim();
    if text.contains(char::is_whitespace) {
        extract_id_words(&normalise_pasted_text(text), "")
            .into_iter()
            .map(|word| word.text)
            .collect()
    } else {
        vec![text.to_owned()]
    }
}
