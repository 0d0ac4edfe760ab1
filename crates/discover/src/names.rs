//! Splits a name into the meanings of its words: `providerTransactionId` → provider, movement, id.

use super::lexicon::{Sense, meaning};

/// Words that mean something else together.
const PHRASES: &[(&[Sense], Sense)] = &[
    (&[Sense::Idempotency, Sense::Key], Sense::Idempotency),
    (&[Sense::Api, Sense::Key], Sense::ApiKey),
    (
        &[Sense::Response, Sense::Status, Sense::Code],
        Sense::ResponseCode,
    ),
    (&[Sense::Response, Sense::Status], Sense::ResponseCode),
    (&[Sense::Response, Sense::Code], Sense::ResponseCode),
    (&[Sense::Status, Sense::Code], Sense::ResponseCode),
    (&[Sense::Code, Sense::Status], Sense::ResponseCode),
    (&[Sense::Provider, Sense::Id], Sense::ProviderId),
    (&[Sense::Payment, Sense::Provider], Sense::Provider),
    (&[Sense::Tenant, Sense::Reference], Sense::Order),
    (&[Sense::Request, Sense::Id], Sense::RequestId),
    (&[Sense::Customer, Sense::RequestId], Sense::RequestId),
    (&[Sense::Processed, Sense::Request], Sense::Inbox),
    (&[Sense::Processed, Sense::Event], Sense::Inbox),
    (&[Sense::Movement, Sense::Hash], Sense::ProviderRef),
    (&[Sense::Payment, Sense::Method], Sense::Method),
    (&[Sense::Status, Sense::Reason], Sense::Reason),
    (&[Sense::Status, Sense::Name], Sense::Reason),
];

/// What the words of a name mean; `None` is a word that is not known.
pub fn senses(name: &str) -> Vec<Option<Sense>> {
    let mut senses: Vec<Option<Sense>> =
        words(name).iter().flat_map(|word| meaning(word)).collect();
    senses.retain(|sense| *sense != Some(Sense::And));
    for (phrase, sense) in PHRASES {
        let phrase: Vec<Option<Sense>> = phrase.iter().copied().map(Some).collect();
        if let Some(at) = senses
            .windows(phrase.len())
            .position(|window| *window == phrase)
        {
            senses.splice(at..at.saturating_add(phrase.len()), [Some(*sense)]);
        }
    }
    senses
}

/// What the listed senses weigh that a name has, each once.
pub fn weigh(weights: &[(Sense, i32)], senses: &[Option<Sense>]) -> i32 {
    weights
        .iter()
        .filter(|(sense, _)| senses.contains(&Some(*sense)))
        .map(|(_, weight)| *weight)
        .sum()
}

/// What the beginning of a comment means: its first words, up to the first mark.
pub fn comment_senses(comment: &str) -> Vec<Option<Sense>> {
    let sentence = comment
        .split([',', ':', ';', '.', '(', '=', '\n'])
        .next()
        .unwrap_or(comment);
    let first: Vec<&str> = sentence.split_whitespace().take(7).collect();
    let mut senses = senses(&first.join(" "));
    senses.retain(Option::is_some);
    senses
}

/// The words of a name in lower case and without accents, however they are put together.
pub fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut before = ' ';
    let mut chars = name.chars().peekable();
    while let Some(c) = chars.next() {
        let hump = c.is_uppercase()
            && (before.is_lowercase() || chars.peek().is_some_and(|next| next.is_lowercase()));
        if !c.is_alphanumeric() || hump && before.is_alphanumeric() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| c.is_alphanumeric()) {
            word.extend(c.to_lowercase().filter_map(plain));
        }
        before = c;
    }
    words.retain(|word| !word.is_empty() && !word.chars().all(|c| c.is_ascii_digit()));
    words
}

const ACCENTS: &[(&str, char)] = &[
    ("áàâäãåą", 'a'),
    ("çćč", 'c'),
    ("éèêëęě", 'e'),
    ("íìîïı", 'i'),
    ("ñńň", 'n'),
    ("óòôöõøő", 'o'),
    ("śşšß", 's'),
    ("úùûüůű", 'u'),
    ("źżž", 'z'),
    ("ğ", 'g'),
    ("ł", 'l'),
];

fn plain(c: char) -> Option<char> {
    if c.is_ascii() {
        return Some(c);
    }
    let found = ACCENTS
        .iter()
        .find(|(accented, _)| accented.contains(c))
        .map(|(_, letter)| *letter);
    // A dot that lower case put on its own.
    found.or_else(|| c.is_alphanumeric().then_some(c))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lexicon::Sense as S;

    #[test]
    fn a_name_is_split_however_it_is_put_together() {
        for name in [
            "provider_transaction_id",
            "providerTransactionId",
            "ProviderTransactionID",
        ] {
            assert_eq!(words(name), ["provider", "transaction", "id"], "{name}");
        }
        assert_eq!(words("Währung_2"), ["wahrung"]);
    }

    #[test]
    fn words_mean_the_same_in_any_form_and_language() {
        let known = |name: &str| {
            senses(name)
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
        assert_eq!(senses("zt_xq"), [None, None]);
    }
}
