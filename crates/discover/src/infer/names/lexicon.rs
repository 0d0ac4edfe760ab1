//! The meanings of words in table and column names, in several languages.
//!
//! To add a word, put it in `lexicon.txt`. A word that ends in `*` matches every word with that
//! prefix.

use std::collections::HashMap;
use std::sync::LazyLock;

/// The meaning of one word in a table or column name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum WordMeaning {
    Account,
    Amount,
    /// The word only joins two other words, as "and" does, and has no meaning of its own.
    And,
    Api,
    ApiKey,
    At,
    Attempt,
    Balance,
    /// The word names the goods being bought, such as a shopping basket, which exists before or beside an order.
    Basket,
    Body,
    Card,
    Code,
    Count,
    Created,
    Currency,
    Customer,
    Event,
    External,
    Fee,
    Fingerprint,
    Hash,
    Id,
    Idempotency,
    Inbox,
    Item,
    Key,
    Lock,
    Log,
    Method,
    /// The smallest unit of a currency.
    Minor,
    /// The word names a movement of money but is no synonym of payment, such as `transaction`, `transfer` or `payout`.
    Movement,
    Name,
    Net,
    Order,
    Outbox,
    Payment,
    Plan,
    Price,
    Processed,
    Provider,
    /// The word refers to an id of the payment provider itself, or to the provider's id for a payment.
    ProviderId,
    /// The word names a value that only a provider issues, such as a transaction hash or a retrieval reference number.
    ProviderRef,
    Reason,
    Received,
    Reference,
    Refund,
    Request,
    RequestId,
    Response,
    /// The word refers to an HTTP status code.
    ResponseCode,
    Sent,
    Status,
    Step,
    Subscription,
    Tenant,
    Total,
    Type,
    Until,
    Updated,
    Version,
    Webhook,
    Worker,
}

/// The word list by which table and column names are interpreted. Each line has a meaning and the words for it, and if
/// a word appears twice, the first line counts.
const LEXICON_TEXT: &str = include_str!("lexicon.txt");

fn parse_lexicon_lines() -> impl Iterator<Item = (WordMeaning, &'static str)> {
    let read = |line: &'static str| {
        let (sense, words) = line.split_once(": ")?;
        Some((sense.parse().ok()?, words))
    };
    LEXICON_TEXT.lines().filter_map(read)
}

struct WordMeaningDictionary {
    whole: HashMap<&'static str, WordMeaning>,
    stems: Vec<(&'static str, WordMeaning)>,
}

static LEXICON: LazyLock<WordMeaningDictionary> = LazyLock::new(|| {
    let mut lexicon = WordMeaningDictionary {
        whole: HashMap::new(),
        stems: Vec::new(),
    };
    for (sense, words) in parse_lexicon_lines() {
        for word in words.split(' ') {
            match word.strip_suffix('*') {
                Some(stem) => lexicon.stems.push((stem, sense)),
                None => {
                    lexicon.whole.entry(word).or_insert(sense);
                }
            }
        }
    }
    lexicon
});

/// Returns the meaning of a word in lower case and without accents, or of each part of a compound word. `None` stands
/// for an unknown word.
pub fn word_meanings(word: &str) -> Vec<Option<WordMeaning>> {
    look_up_word_in_lexicon(word)
        .map(|sense| vec![Some(sense)])
        .or_else(|| compound_word_meanings(word))
        .unwrap_or_else(|| vec![None])
}

fn look_up_word_in_lexicon(word: &str) -> Option<WordMeaning> {
    let whole = |word: &str| LEXICON.whole.get(word).copied();
    let stem = || {
        LEXICON
            .stems
            .iter()
            .find(|(stem, _)| word.starts_with(stem))
            .map(|(_, sense)| *sense)
    };
    whole(word)
        .or_else(|| whole(word.strip_suffix('s').filter(|one| one.len() > 3)?))
        .or_else(stem)
}

/// Splits a compound such as `orderid`, `paymentstatus` or `zahlungsanbieter` into meanings. Every part must be a known
/// word, and the first must have at least three letters.
fn compound_word_meanings(word: &str) -> Option<Vec<Option<WordMeaning>>> {
    let cuts = (3..word.len().saturating_sub(1)).rev();
    cuts.filter_map(|cut| word.split_at_checked(cut))
        .find_map(|(head, rest)| {
            let first = LEXICON.whole.get(head).copied().or_else(|| {
                let linked = head.strip_suffix('s').filter(|head| head.len() > 4)?;
                LEXICON.whole.get(linked).copied()
            })?;
            let mut senses = vec![Some(first)];
            match LEXICON.whole.get(rest).copied() {
                Some(sense) => senses.push(Some(sense)),
                None => senses.extend(compound_word_meanings(rest)?),
            }
            Some(senses)
        })
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_lexicon_line_is_parsed() {
        assert_eq!(
            super::parse_lexicon_lines().count(),
            super::LEXICON_TEXT.lines().count()
        );
    }
}
