//! Splits a name into the meanings of its words: `providerTransactionId` → provider, movement, id.

pub(crate) mod identity;
pub(crate) mod lexicon;
pub(crate) mod roles;
pub(crate) mod scoring;

use lexicon::{WordMeaning, word_meanings};
pub use vocabulary::split_name_into_words;

/// Sequences of words in a table or column name that have one meaning together, such as "idempotency key".
const PHRASE_MEANINGS: &[(&[WordMeaning], WordMeaning)] = &[
    (
        &[WordMeaning::Idempotency, WordMeaning::Key],
        WordMeaning::Idempotency,
    ),
    (&[WordMeaning::Api, WordMeaning::Key], WordMeaning::ApiKey),
    (
        &[
            WordMeaning::Response,
            WordMeaning::Status,
            WordMeaning::Code,
        ],
        WordMeaning::ResponseCode,
    ),
    (
        &[WordMeaning::Response, WordMeaning::Status],
        WordMeaning::ResponseCode,
    ),
    (
        &[WordMeaning::Response, WordMeaning::Code],
        WordMeaning::ResponseCode,
    ),
    (
        &[WordMeaning::Status, WordMeaning::Code],
        WordMeaning::ResponseCode,
    ),
    (
        &[WordMeaning::Code, WordMeaning::Status],
        WordMeaning::ResponseCode,
    ),
    (
        &[WordMeaning::Provider, WordMeaning::Id],
        WordMeaning::ProviderId,
    ),
    (
        &[WordMeaning::Payment, WordMeaning::Provider],
        WordMeaning::Provider,
    ),
    (
        &[WordMeaning::Tenant, WordMeaning::Reference],
        WordMeaning::Order,
    ),
    (
        &[WordMeaning::Request, WordMeaning::Id],
        WordMeaning::RequestId,
    ),
    (
        &[WordMeaning::Customer, WordMeaning::RequestId],
        WordMeaning::RequestId,
    ),
    (
        &[WordMeaning::Processed, WordMeaning::Request],
        WordMeaning::Inbox,
    ),
    (
        &[WordMeaning::Processed, WordMeaning::Event],
        WordMeaning::Inbox,
    ),
    (
        &[WordMeaning::Movement, WordMeaning::Hash],
        WordMeaning::ProviderRef,
    ),
    (
        &[WordMeaning::Payment, WordMeaning::Method],
        WordMeaning::Method,
    ),
    (
        &[WordMeaning::Status, WordMeaning::Reason],
        WordMeaning::Reason,
    ),
    (
        &[WordMeaning::Status, WordMeaning::Name],
        WordMeaning::Reason,
    ),
];

/// Returns the meaning of each word in a table or column name, with `None` for a word that is not in the lexicon.
pub fn name_meanings(name: &str) -> Vec<Option<WordMeaning>> {
    let mut senses: Vec<Option<WordMeaning>> = split_name_into_words(name)
        .iter()
        .flat_map(|word| word_meanings(word))
        .collect();
    senses.retain(|sense| *sense != Some(WordMeaning::And));
    for (phrase, sense) in PHRASE_MEANINGS {
        let phrase: Vec<Option<WordMeaning>> = phrase.iter().copied().map(Some).collect();
        if let Some(at) = senses
            .windows(phrase.len())
            .position(|window| *window == phrase)
        {
            senses.splice(at..at.saturating_add(phrase.len()), [Some(*sense)]);
        }
    }
    senses
}

/// Whether any word of a name has one of these meanings.
pub fn means_any(name: &str, meanings: &[WordMeaning]) -> bool {
    let mut senses = name_meanings(name).into_iter().flatten();
    senses.any(|sense| meanings.contains(&sense))
}

/// Sums the weights of the listed word meanings that occur in a table or column name, counting each once.
pub fn score_name_by_word_meanings(
    weights: &[(WordMeaning, i32)],
    senses: &[Option<WordMeaning>],
) -> i32 {
    weights
        .iter()
        .filter(|(sense, _)| senses.contains(&Some(*sense)))
        .map(|(_, weight)| *weight)
        .sum()
}

/// Returns the meanings of the first words of a comment in the database catalogue, up to the first punctuation mark.
pub fn meanings_of_first_comment_words(comment: &str) -> Vec<Option<WordMeaning>> {
    let sentence = comment
        .split([',', ':', ';', '.', '(', '=', '\n'])
        .next()
        .unwrap_or(comment);
    let first: Vec<&str> = sentence.split_whitespace().take(7).collect();
    let mut senses = name_meanings(&first.join(" "));
    senses.retain(Option::is_some);
    senses
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::infer::names::lexicon::WordMeaning as S;

    #[test]
    fn snake_and_camel_case_names_split_into_the_same_words() {
        for name in [
            "provider_transaction_id",
            "providerTransactionId",
            "ProviderTransactionID",
        ] {
            assert_eq!(
                split_name_into_words(name),
                ["provider", "transaction", "id"],
                "{name}"
            );
        }
        assert_eq!(split_name_into_words("Währung_2"), ["wahrung"]);
    }

    #[test]
    fn compound_and_foreign_column_names_are_recognised() {
        let known = |name: &str| {
            name_meanings(name)
                .into_iter()
                .map(Option::unwrap)
                .collect::<Vec<_>>()
        };
        for name in [
            "payment_status",
            "paymentstatus",
            "statut_paiement",
            "zahlungsstatus",
        ] {
            let mut found = known(name);
            found.sort_by_key(|sense| *sense == S::Status);
            assert_eq!(found, [S::Payment, S::Status], "{name}");
        }
        assert_eq!(known("payment_provider_id"), [S::Payment, S::ProviderId]);
        assert_eq!(
            known("provider_payment_id"),
            [S::Provider, S::Payment, S::Id]
        );
        assert_eq!(name_meanings("zt_xq"), [None, None]);
    }
}
