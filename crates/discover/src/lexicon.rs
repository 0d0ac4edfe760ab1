//! The meanings of words in table and column names, in several languages.
//!
//! To add a word, put it in `lexicon.txt`. A word that ends in `*` matches every word with that
//! prefix.

use std::collections::HashMap;
use std::sync::LazyLock;

/// What a word of a name can mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum Sense {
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

/// A sense and its words, a line each. Of a word that stands twice the first line counts.
const WORDS: &str = include_str!("lexicon.txt");

fn senses() -> impl Iterator<Item = (Sense, &'static str)> {
    let read = |line: &'static str| {
        let (sense, words) = line.split_once(": ")?;
        Some((sense.parse().ok()?, words))
    };
    WORDS.lines().filter_map(read)
}

struct Lexicon {
    whole: HashMap<&'static str, Sense>,
    stems: Vec<(&'static str, Sense)>,
}

static LEXICON: LazyLock<Lexicon> = LazyLock::new(|| {
    let mut lexicon = Lexicon {
        whole: HashMap::new(),
        stems: Vec::new(),
    };
    for (sense, words) in senses() {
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

/// The meaning of one word in lower case, without accents; of one written together from several, of each.
/// `None`: a word that is not known.
pub fn meaning(word: &str) -> Vec<Option<Sense>> {
    one(word)
        .map(|sense| vec![Some(sense)])
        .or_else(|| together(word))
        .unwrap_or_else(|| vec![None])
}

fn one(word: &str) -> Option<Sense> {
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

/// `orderid`, `paymentstatus`, `zahlungsanbieter`: known words from end to end, the first at least three letters long.
fn together(word: &str) -> Option<Vec<Option<Sense>>> {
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
                None => senses.extend(together(rest)?),
            }
            Some(senses)
        })
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_line_of_the_lexicon_is_read() {
        assert_eq!(super::senses().count(), super::WORDS.lines().count());
    }
}
