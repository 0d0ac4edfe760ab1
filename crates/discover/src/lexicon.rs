//! The meanings of words in table and column names, in several languages.
//!
//! To add a word, put it in `lexicon.txt`. A word that ends in `*` matches every word with that
//! prefix.

use std::collections::HashMap;
use std::sync::LazyLock;

/// What a word of a name can mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum WordMeaning {
    Account,
    Amount,
    /// Links two words and says nothing.
    And,
    Api,
    ApiKey,
    At,
    Attempt,
    Balance,
    /// What is bought, before or beside an order.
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
    /// Money that goes somewhere, without being called a payment.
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
    /// Of the provider itself, or of the payment at the provider.
    ProviderId,
    /// What only a provider gives: a transaction's hash, a retrieval reference number.
    ProviderRef,
    Reason,
    Received,
    Reference,
    Refund,
    Request,
    RequestId,
    Response,
    /// An HTTP status.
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

/// The text of the lexicon: each line has a meaning and its words. If a word appears twice, the first line counts.
const LEXICON_TEXT: &str = include_str!("lexicon.txt");

fn parse_lexicon_lines() -> impl Iterator<Item = (WordMeaning, &'static str)> {
    let read = |line: &'static str| {
        let (sense, words) = line.split_once(": ")?;
        Some((sense.parse().ok()?, words))
    };
    LEXICON_TEXT.lines().filter_map(read)
}

struct Lexicon {
    whole: HashMap<&'static str, WordMeaning>,
    stems: Vec<(&'static str, WordMeaning)>,
}

static LEXICON: LazyLock<Lexicon> = LazyLock::new(|| {
    let mut lexicon = Lexicon {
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
    single_word_meaning(word)
        .map(|sense| vec![Some(sense)])
        .or_else(|| compound_word_meanings(word))
        .unwrap_or_else(|| vec![None])
}

fn single_word_meaning(word: &str) -> Option<WordMeaning> {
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
    fn every_line_of_the_lexicon_is_read() {
        assert_eq!(
            super::parse_lexicon_lines().count(),
            super::LEXICON_TEXT.lines().count()
        );
    }
}
